"""The CLI's exit codes, and the exception that ends a command with one of them."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from enum import IntEnum
from typing import Any

from tocsin.domain.errors import InvalidInput


class ExitCode(IntEnum):
    """The exit codes of all commands."""

    OK = 0
    FAILED = 1
    """The server or part of the operation failed."""
    USAGE = 2
    """The options are invalid, a file is unreadable, or the server rejected a definition."""
    UNREACHABLE = 3
    """The server cannot be reached, or is not a Tocsin server."""
    NOT_FOUND = 4
    """There is no such job or execution."""
    CONFLICT = 5
    """The name is taken, the version has changed, or the resource has already ended."""
    DENIED = 6
    """The key is missing, invalid or lacks permission."""
    DIFFERS = 7
    """``apply --check`` found that the server's resources differ from the files."""
    INTERRUPTED = 130
    """The user pressed Ctrl-C."""


class CommandFailed(Exception):
    """A user-facing command error, with optional ``details`` lines and a ``hint``."""

    def __init__(
        self,
        message: str,
        *,
        exit_code: ExitCode = ExitCode.FAILED,
        details: Sequence[str] = (),
        hint: str | None = None,
        compute_hint: Callable[[], str | None] | None = None,
    ) -> None:
        super().__init__(message)
        self.message = message
        self.exit_code = exit_code
        self.details = tuple(details)
        self.hint = hint
        self.compute_hint = compute_hint
        """Computes the hint when the error is printed, for a hint that needs a request."""
        self.problem: Mapping[str, Any] = {"detail": message}
        """The error as an RFC 9457 object, which ``--json`` prints."""

    @property
    def reasons(self) -> Sequence[str]:
        """The detail lines, or the message if there are none."""
        return self.details or [self.message]

    @property
    def error_codes(self) -> set[str]:
        """The codes of the server's field errors, such as ``name_taken``."""
        return {str(error.get("code")) for error in self.problem.get("errors") or ()}


def usage_error(
    message: str, *, details: Sequence[str] = (), hint: str | None = None
) -> CommandFailed:
    """Build the error for invalid options or input, which exits with status 2."""
    return CommandFailed(message, exit_code=ExitCode.USAGE, details=details, hint=hint)


def validation_error(message: str, error: InvalidInput) -> CommandFailed:
    """Build a usage error with a detail line for each invalid field."""
    return usage_error(message, details=[f"{p.field}: {p.message}" for p in error.problems])


def combine_exit_codes(codes: Iterable[ExitCode]) -> ExitCode:
    """Return the exit code that several failures share, or ``FAILED`` if they differ."""
    distinct = set(codes)
    return distinct.pop() if len(distinct) == 1 else ExitCode.FAILED
