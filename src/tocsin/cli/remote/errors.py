"""The server's error responses, as errors that end a command."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from tocsin.cli.common.failure import CommandFailed, ExitCode

_BY_STATUS = {
    400: ExitCode.USAGE,
    401: ExitCode.DENIED,
    403: ExitCode.DENIED,
    404: ExitCode.NOT_FOUND,
    409: ExitCode.CONFLICT,
    412: ExitCode.CONFLICT,
    413: ExitCode.USAGE,
    415: ExitCode.USAGE,
    422: ExitCode.USAGE,
    428: ExitCode.CONFLICT,
}


class ApiError(CommandFailed):
    """An error response from the server, with its RFC 9457 problem details."""

    def __init__(
        self,
        status: int,
        problem: Mapping[str, Any],
        *,
        hint: str | None = None,
        compute_hint: Callable[[], str | None] | None = None,
        options: Mapping[str, str] = {},
    ) -> None:
        message = problem.get("detail") or problem.get("title") or f"the server returned {status}"
        if details := _format_field_errors(problem, options):
            # The detail repeats the fields in one long line.
            message = problem.get("title") or "the definition was refused"
        exit_code = _BY_STATUS.get(status, ExitCode.FAILED)
        if problem.get("code") == "idempotency_key_reused":
            exit_code = ExitCode.CONFLICT
        super().__init__(
            str(message), exit_code=exit_code, details=details, hint=hint, compute_hint=compute_hint
        )
        self.status = status
        self.problem = problem

    @property
    def is_name_taken(self) -> bool:
        """Whether the only error is a duplicate name."""
        return self.error_codes == {"name_taken"}


@contextmanager
def errors_with_option_names(options: Mapping[str, str]) -> Iterator[None]:
    """Replace API field names with command-line option names in errors raised in the block."""
    try:
        yield
    except ApiError as error:
        error.details = _format_field_errors(error.problem, options)
        raise


def _format_field_errors(problem: Mapping[str, Any], options: Mapping[str, str]) -> tuple[str, ...]:
    details = []
    for item in problem.get("errors") or ():
        field, text = str(item.get("field") or ""), str(item.get("message") or "")
        parents = (path for path in options if field.startswith((f"{path}.", f"{path}[")))
        name = options.get(field) or next((f"{options[p]} ({field})" for p in parents), field)
        details.append(f"{name}: {text}" if name else text)
    return tuple(details)
