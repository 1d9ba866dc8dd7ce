"""The client's exceptions.

All derive from ``TocsinError``. ``verify`` raises ``BadSignature`` and ``Repeated``. Requests raise
``Unreachable``, or ``Refused`` and its subclasses for error responses. The methods that end in
``_many`` also raise ``JobsRefused``.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any


class TocsinError(Exception):
    """The base class of this package's exceptions."""


class BadSignature(TocsinError):
    """The call's signature is missing or invalid; respond with 401."""


class Repeated(TocsinError):
    """The call is a duplicate; respond with 200 and do nothing."""


class Unreachable(TocsinError):
    """The server did not respond. The request may or may not have taken effect."""


@dataclass(frozen=True)
class FieldError:
    """A validation error in one field of a request."""

    field: str
    """Dotted path; empty for the whole request."""
    message: str
    code: str


class Refused(TocsinError):
    """An error response from the server (RFC 9457)."""

    def __init__(self, status: int, problem: Mapping[str, Any]) -> None:
        super().__init__(status, problem)  # so that it can be pickled, as task queues do
        self.status = status
        self.problem = problem
        self.code: str = str(problem.get("code") or "")
        """A stable, machine-readable code."""
        self.detail: str = str(problem.get("detail") or problem.get("title") or "")
        self.errors: Sequence[FieldError] = tuple(
            FieldError(
                str(error.get("field", "")),
                str(error.get("message", "")),
                str(error.get("code", "")),
            )
            for error in problem.get("errors") or ()
            if isinstance(error, Mapping)
        )

    def __str__(self) -> str:
        named = "; ".join(
            f"{error.field}: {error.message}".removeprefix(": ") for error in self.errors
        )
        return named or self.detail or f"the server returned {self.status}"


class Unauthorized(Refused):
    """The key is missing or invalid."""


class Forbidden(Refused):
    """The key lacks permission."""


class NotFound(Refused):
    """The resource does not exist."""


class Conflict(Refused):
    """A state conflict, such as a duplicate name or changed version."""


class Invalid(Refused):
    """The request is not valid; ``errors`` names each field."""


class TryLater(Refused):
    """The request was rate limited, or the server is unavailable."""


class JobsRefused(TocsinError):
    """The server refused some jobs or monitors of a list, and changed the others."""

    def __init__(
        self, refused: Mapping[str, Refused], saved: Mapping[str, str], noun: str = "jobs"
    ) -> None:
        super().__init__(refused, saved, noun)
        self._noun = noun
        self.refused = refused
        """The error of each refused job, by name."""
        self.saved = saved
        """The result of each other job, by name."""

    def __str__(self) -> str:
        count = len(self.refused)
        first = "; ".join(f"{name}: {error}" for name, error in list(self.refused.items())[:3])
        return f"{count:,} of {count + len(self.saved):,} {self._noun} were refused: {first}"


_KINDS: Mapping[int, type[Refused]] = {
    400: Invalid,
    401: Unauthorized,
    403: Forbidden,
    404: NotFound,
    409: Conflict,
    412: Conflict,
    413: Invalid,
    415: Invalid,
    422: Invalid,
    429: TryLater,
    502: TryLater,
    503: TryLater,
    504: TryLater,
}


def refusal(status: int, problem: Any) -> Refused:
    """Build the exception for an error response."""
    fields = problem if isinstance(problem, Mapping) else {}
    return _KINDS.get(status, Refused)(status, fields)
