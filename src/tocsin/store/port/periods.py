"""The store contract for the state of periods, their marks, and the list of undone work."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple, Protocol, TypeAlias

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.components.problem import Problem
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.period_report.model import ReportQuery, Rows
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marks import Mark
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.tracking import Entry, OwedRange

EntryPosition: TypeAlias = tuple[Millis, str, str, str]
"""An entry's time, job id, trigger id and variant."""


@dataclass(frozen=True, kw_only=True, slots=True)
class UndoneQuery:
    """Selects entries of the list of undone work."""

    namespace: str
    any_tags: Sequence[str] | None = None
    all_tags: Sequence[str] = ()
    job_id: str | None = None
    """A job that matches the other fields."""
    before: EntryPosition | None = None
    limit: int = 50
    ranges: bool = False
    """Whether a page has only the last of the times that a job owes from one pause."""


class UndoneCount(NamedTuple):
    """The number of entries, and of those that have expired since the last dismissal."""

    listed: int
    expired: int


class UndonePage(NamedTuple):
    """Some entries, newest first, and the numbers of all pages."""

    items: Sequence[Entry]
    next: EntryPosition | None
    total: UndoneCount
    ranges: Mapping[str, Mapping[PeriodKey, OwedRange]]
    """If the query asks for them, the ranges that entries stand for, by job id and period."""
    held: Mapping[str, Collection[PeriodKey]]
    """By job id, the entries that a pause has stopped, and that will run by themselves."""
    complete_since: Millis = 0
    """Work that ended earlier may be missing, because versions before 0.6.0 listed less."""


class MarkResult(NamedTuple):
    """The runs that a mark has ended, and the jobs whose next run it skips."""

    ended: list[Execution]
    changed_jobs: list[Job]


class PeriodReaderStore(Protocol):
    """Reading periods."""

    async def read_periods[T](self, read: Callable[[PeriodReader], T], *, now: Millis) -> T:
        """Call a function with a reader of one snapshot, which it must not keep."""


class PeriodStore(PeriodReaderStore, Protocol):
    """Access to periods, whose state follows from executions, reports and marks.

    Every transaction that changes a period also updates the list of undone work.
    """

    async def mark_periods(
        self,
        keys: Mapping[str, Sequence[PeriodKey]],
        mark: Mark,
        *,
        monitor: Monitor | None = None,
        audit: Sequence[AuditEntry] = (),
    ) -> MarkResult:
        """Mark periods, given by the id of their job or of ``monitor``, and end their waiting runs.

        A period that is marked as done counts as a success for its job's health and children.
        Raises the errors of ``domain.periods.marking``, and then changes nothing.
        """

    async def read_report_rows(self, query: ReportQuery, *, now: Millis) -> Rows:
        """Count the periods of a past range from one snapshot, as ``period_report`` describes."""

    async def list_undone(self, query: UndoneQuery, *, now: Millis) -> UndonePage:
        """Return a page of the list. A period stays on it while a run repeats it."""

    async def list_undone_jobs(
        self, query: UndoneQuery, *, after: str | None
    ) -> Sequence[tuple[str, str]]:
        """Return the ids and names of the next ``limit`` jobs that have entries, by id."""

    async def count_undone(self, query: UndoneQuery) -> UndoneCount:
        """Count the entries of all pages."""

    async def count_undone_by_namespace(self) -> Mapping[str, int]:
        """Count the entries of each namespace that has any."""

    async def dismiss_expired(self, query: UndoneQuery, *, audit: Sequence[AuditEntry] = ()) -> int:
        """Forget the count of expired entries, and return it."""

    async def review_undone(self, *, now: Millis) -> bool:
        """List the times that paused jobs owe, and expire some old entries.

        Returns whether further pauses may be due for this review.
        """

    async def list_jobs_with_held_work(self) -> Sequence[str]:
        """Return the ids of the jobs with an ended pause whose work is still to be run."""

    async def release_held_work(self, job_ids: Collection[str], *, now: Millis) -> None:
        """Record that the repair of some jobs' held work is stored, and warn of what it leaves.

        A job that is paused again keeps its held work.
        """

    async def list_undone_warnings(self) -> Sequence[Problem]:
        """Return the latest warning of each kind and subject."""

    async def delete_undone_warnings(self, reported: Sequence[Problem]) -> None:
        """Delete warnings, unless newer ones have replaced them."""
