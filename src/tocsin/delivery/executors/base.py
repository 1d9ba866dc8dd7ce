"""The interface that the executor of each target kind implements."""

from collections.abc import Mapping
from typing import Protocol

from tocsin.domain.executions.model import ErrorKind, ResponseExcerpt
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json
from tocsin.domain.value import Value
from tocsin.store.port import Claim


class Outcome(Value, frozen=True, kw_only=True):
    """The result of an attempt; a success unless ``error_kind`` is set."""

    error_kind: ErrorKind | None = None
    error: str | None = None
    details: dict[str, Json] | None = None
    """Results that are stored with the attempt; the executor must limit their size."""
    http_status: int | None = None
    response: ResponseExcerpt | None = None
    """The start of the response, in which the executor must mask secrets."""
    retry_after: Millis | None = None
    """The minimum delay before a retry, if the target asked for one."""
    started: bool = True
    """False if the attempt certainly had no effect, so that an at-most-once job may retry."""


class Executor(Protocol):
    """Executes the targets of one kind."""

    kind: str
    capabilities: frozenset[str]
    """The ``Target.required_capability`` values that it supports. Read once, at startup."""

    async def execute(self, claim: Claim, secrets: Mapping[str, str]) -> Outcome:
        """Make one attempt. The execution stays claimed until this returns; no timeout applies.

        ``secrets`` maps ``secret.NAME`` to its value; the caller masks these in the outcome. The
        task is cancelled when the execution is cancelled, when the node loses its lease, and when
        the shutdown grace period ends.
        """
