"""Tocsin's exception hierarchy.

All errors derive from ``TocsinError``, and storage errors from ``StoreError``. Each has a stable
``code`` for programs, and a message that names the problem and the remedy.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Self


@dataclass(frozen=True, kw_only=True, slots=True)
class FieldProblem:
    """A validation error for one field: its dotted path, a message and an error code."""

    field: str
    message: str
    code: str = "invalid"


class TocsinError(Exception):
    """The base class of Tocsin's errors."""

    code = "error"

    def without_frames(self) -> Self:
        """Drop the stack frames, which would keep a request's body in memory, often in a cycle."""
        self.__context__ = self.__cause__ = None
        return self.with_traceback(None)

    def __reduce__(self) -> tuple[object, ...]:
        """Pickle the error for another process."""
        return reduce_error(self)


def reduce_error(error: Exception) -> tuple[object, ...]:
    """Implement ``__reduce__`` for an error whose constructor takes more than its message."""
    return Exception.__new__, (type(error), *error.args), vars(error)


class InvalidInput(TocsinError):
    """Input was rejected; nothing was changed."""

    code = "invalid_input"

    def __init__(self, problems: Sequence[FieldProblem], message: str | None = None) -> None:
        self.problems = tuple(problems)
        super().__init__(message or "; ".join(f"{p.field}: {p.message}" for p in self.problems))

    @classmethod
    def of(cls, field: str, message: str, code: str = "invalid") -> InvalidInput:
        """Build an error for one field."""
        return cls([FieldProblem(field=field, message=message, code=code)])

    @property
    def is_name_taken(self) -> bool:
        """Whether the only problem is a duplicate name."""
        return all(problem.code == "name_taken" for problem in self.problems)

    def with_prefix(self, prefix: str) -> InvalidInput:
        """Return a copy with ``prefix`` added to each field path."""
        return InvalidInput(
            [replace(p, field=f"{prefix}.{p.field}" if p.field else prefix) for p in self.problems]
        )


class NotFound(TocsinError):
    """The requested resource does not exist."""

    code = "not_found"


class Forbidden(TocsinError):
    """Permission denied; the message names the missing permission."""

    code = "forbidden"


class Conflict(TocsinError):
    """The resource's current state does not allow the change; nothing was changed."""

    code = "conflict"

    def __init__(self, message: str, *, code: str = "conflict") -> None:
        super().__init__(message)
        self.code = code


class CapacityExceeded(TocsinError):
    """A configured limit is reached; the message says which one and what to do."""

    code = "capacity_exceeded"

    def __init__(self, message: str, *, limit: str) -> None:
        super().__init__(message)
        self.limit = limit


REFUSALS = (InvalidInput, NotFound, Forbidden, Conflict, CapacityExceeded)
"""The errors that concern one item of a request, and must not affect the others."""


class RateLimitExceeded(TocsinError):
    """A rate limit was exceeded; ``wait`` is in seconds."""

    code = "rate_limited"

    def __init__(self, message: str, *, wait: int) -> None:
        super().__init__(message)
        self.wait = wait


class QueueFull(RateLimitExceeded):
    """A job's queue has no room for a delivery."""

    code = "queue_full"


class WorkerFailed(TocsinError):
    """A worker process ended unexpectedly; a retry may succeed."""

    code = "worker_failed"


class StoreError(TocsinError):
    """A store operation failed."""

    code = "store_error"


class StoreUnavailable(StoreError):
    """The store is locked or unreachable; a retry may succeed.

    The outcome of a commit in progress is unknown.
    """

    code = "store_unavailable"


class StoreLocked(StoreUnavailable):
    """Another program has the database locked; nothing was changed."""


class StoreLost(StoreUnavailable):
    """A file of the open database was deleted or replaced; nothing was changed."""


NO_LEADER = "the cluster has no leader; a majority of the nodes must run and reach each other"


class NotLeader(StoreUnavailable):
    """A write has not reached the leader of a replicated cluster; nothing was changed."""


class NodeStopping(StoreUnavailable):
    """This node is shutting down; another node, or this one after its restart, can respond."""


class StoreFull(StoreError):
    """No space left to write to; reads still work, nothing was changed."""

    code = "store_full"


class StoreCorrupt(StoreError):
    """The data on disk cannot be read as a Tocsin database."""

    code = "store_corrupt"


class SchemaMismatch(StoreError):
    """The tables are of another version than this program expects."""

    code = "schema_mismatch"


class NoTables(SchemaMismatch):
    """The database has no tables of Tocsin yet."""


class TablesNotVisible(SchemaMismatch):
    """The database has tables of Tocsin, but the session finds none."""


class OtherSchema(TablesNotVisible):
    """The tables of Tocsin are in another schema, and may be those of another installation."""


class LeaseRevoked(StoreError):
    """Another node revoked this process's lease, so the process lost its claimed executions."""

    code = "revoked"

    def __init__(self, incarnation: str) -> None:
        super().__init__(f"the lease of incarnation {incarnation} was ended by another node")
        self.incarnation = incarnation
