"""Executions, as users see and change them."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Protocol, TypeAlias

from tocsin.domain.audit import AuditEntry
from tocsin.domain.execution import ErrorKind, Execution, Reason, State
from tocsin.domain.instant import Millis
from tocsin.domain.job import Job
from tocsin.domain.planning import Admission, Live
from tocsin.store.port.page import Cursor, Page
from tocsin.store.port.requests import Request

Admitter: TypeAlias = Callable[[Job, Live], Admission]


@dataclass(frozen=True, kw_only=True, slots=True)
class ExecutionQuery:
    """Which executions, newest first (by id) unless ``ascending``."""

    namespace: str = "default"
    job_id: str | None = None
    tags: tuple[str, ...] = ()
    """The job must carry each of them now, or have carried it when it was deleted."""
    any_tags: tuple[str, ...] | None = None
    """The same of one of them; ``None``: no matter."""
    states: tuple[State, ...] = ()
    error_kind: ErrorKind | None = None
    """Of the last attempt."""
    since: Millis | None = None
    """The earliest fire time, inclusive."""
    until: Millis | None = None
    """The latest fire time, exclusive."""
    ascending: bool = False
    limit: int = 100
    cursor: Cursor | None = None


@dataclass(frozen=True, kw_only=True, slots=True)
class StepCount:
    """How many executions a job has within a step of time."""

    job_id: str
    start: Millis
    count: int
    first_id: str
    """The oldest of them, by id."""


class ExecutionStore(Protocol):
    """Executions."""

    async def add_execution(
        self,
        execution: Execution,
        *,
        admit: Admitter,
        now: Millis,
        request: Request | None = None,
        audit: Sequence[AuditEntry] = (),
    ) -> tuple[Execution, Sequence[Execution]] | Request:
        """Store an execution that a person asked for, as ``admit`` decides.

        ``admit`` sees the job and what is live of it under a lock on the job; the execution is
        stored with the admission's state, reason and ``queued`` (``skipped`` ones finish at
        ``now``), and with ``replaces`` whatever is live of the job is cancelled/replaced. Returns
        the execution as stored and what was replaced; or the stored request where its key is
        taken, or the execution that already has this id (with nothing replaced). Raises
        ``NotFound`` where the job is gone or deleted, ``Conflict`` where it is cancelled.
        """

    async def get_execution(self, execution_id: str) -> Execution | None:
        """One execution with its attempts."""

    async def list_executions(self, query: ExecutionQuery) -> Page[Execution]:
        """A page of executions with their attempts; the cursor is ``(id,)``."""

    async def ran(
        self, job_ids: Sequence[str], *, since: Millis, until: Millis, state: State | None = None
    ) -> set[str]:
        """The jobs that have an execution with ``since <= fire time < until``.

        With ``state``, only executions currently in that state count.
        """

    async def count_steps(
        self,
        job_ids: Sequence[str],
        starts: Sequence[Millis],
        *,
        until: Millis,
        most: int,
        state: State | None = None,
    ) -> Sequence[StepCount]:
        """The executions of some jobs by fire time, in steps that begin at ``starts``.

        Each step ends where the next one begins, the last one at ``until``; those without any are
        left out. In each no more than ``most`` are counted, so that the cost is bounded by jobs
        and steps. With ``state``: of those that are in it now.
        """

    async def cancel_executions(
        self,
        *,
        reason: Reason,
        now: Millis,
        execution_id: str | None = None,
        job_id: str | None = None,
        audit: Sequence[AuditEntry] = (),
    ) -> Sequence[Execution]:
        """End one execution, or all live ones of a job, as cancelled.

        Returns those that ended by this call, each with the owner it had: a claimed one is ended
        in the store, and its owner aborts the call when it hears of it.
        """
