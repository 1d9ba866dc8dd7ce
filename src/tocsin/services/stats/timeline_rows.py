"""The rows of the timeline: those of the period report, and jobs that only have upcoming runs."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Protocol, TypeAlias

from tocsin.domain.executions.model import State, fire_time_from_id
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.period_report.model import Mark, Row
from tocsin.domain.periods.state import Status
from tocsin.domain.stats.timeline_spans import Span, group_fires_into_spans, merge_spans
from tocsin.pacing import cooperatively
from tocsin.store.port import BucketCount, ExecutionStore, MaintenanceStore, ScheduledJobList

INITIAL_STEP_LIMIT = 100
"""Executions that are counted in each step of each lane."""

COUNT_BUDGET = 500_000
"""The total budget for counting further executions of frequent jobs."""


_OTHERS = (State.FAILED, State.SKIPPED, State.CANCELLED, State.CLAIMED, State.PENDING)
"""All states but success, which is derived by subtraction."""

_STATES = {
    Status.DONE: State.SUCCEEDED,
    Status.NOT_DONE: State.FAILED,
    Status.CHECK: State.FAILED,
    Status.SKIPPED: State.SKIPPED,
    Status.IN_PROGRESS: State.CLAIMED,
}


class _Store(ExecutionStore, MaintenanceStore, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class TimeAxis:
    """A time range divided into equal steps."""

    since: Millis
    until: Millis
    now: Millis
    step: Millis

    @property
    def past_step_starts(self) -> Sequence[Millis]:
        """The start time of each interval on the axis that has already begun."""
        return range(self.since, min(self.until, self.now + 1), self.step)

    @property
    def future_start(self) -> Millis:
        """The earliest time on the axis that is after ``now``."""
        return max(self.since, self.now + 1)


@dataclass(frozen=True, kw_only=True, slots=True)
class TimelineRow:
    """The timeline of one job, or of the one-off jobs that share a row of the report."""

    job: Job | None
    row: Row | None
    past: Sequence[Span]
    ahead: Sequence[Span] = ()
    successes_since: Millis | None = None
    """Set if successes before this time, which is on the axis or later, were deleted."""


@dataclass(frozen=True, kw_only=True, slots=True)
class TimelineRows:
    """The timeline rows of jobs: in the order of the report, and then by name."""

    axis: TimeAxis
    items: Sequence[TimelineRow]
    total: int
    """The number of lanes before the limit."""
    left_out: int
    """The number of jobs whose upcoming runs were not examined."""


_Counts: TypeAlias = dict[tuple[str, Millis], tuple[BucketCount, bool]]
"""By job and step; with each whether there may be more than were counted."""


async def read_timeline_rows(
    store: _Store, rows: Sequence[Row], scheduled: ScheduledJobList, axis: TimeAxis, limit: int
) -> TimelineRows:
    """Build up to ``limit`` lanes: for the report's ``rows``, then for jobs that will fire."""
    found: list[tuple[Job | None, Row | None]] = [
        (row.subject, row) for row in rows if not isinstance(row.subject, Monitor)
    ]
    upcoming = await _upcoming_job_ids(scheduled, axis) - {job.id for job, _ in found if job}
    others = (job for job, _ in scheduled.jobs if job.id in upcoming)
    found += ((job, None) for job in sorted(others, key=lambda job: (job.name, job.id)))
    shown = {job.id: row for job, row in found[:limit] if job}
    ran = {job_id: row for job_id, row in shown.items() if row}
    past = await _past_spans(store, ran, axis, min(axis.until, axis.now + 1)) if ran else {}
    deleted = await store.find_deleted_successes(list(shown), axis.since)
    with_timer = {job.id for job, fire_at in scheduled.jobs if fire_at is not None}
    lanes = []
    async for job, row in cooperatively(found[:limit]):
        if job is None:
            lanes.append(TimelineRow(job=None, row=row, past=_draw_marks(row, axis)))
            continue
        ahead = _future_spans(job, axis) if job.id in with_timer else ()
        own, since = past.get(job.id, ()), deleted.get(job.id)
        lanes.append(TimelineRow(job=job, row=row, past=own, ahead=ahead, successes_since=since))
    return TimelineRows(
        axis=axis, items=lanes, total=len(found), left_out=scheduled.total - len(scheduled.jobs)
    )


def _group_by_step(marks: Iterable[Mark], axis: TimeAxis) -> dict[Millis, list[Mark]]:
    steps: dict[Millis, list[Mark]] = {}
    for mark in sorted(marks, key=lambda mark: mark.time):
        steps.setdefault(mark.time - (mark.time - axis.since) % axis.step, []).append(mark)
    return steps


def _add_late_starts(span: Span, marks: Sequence[Mark]) -> Span:
    starts = [mark.verdict.started_at for mark in marks if mark.verdict.started_at]
    return replace(span, late=len(starts), started_at=starts[0]) if starts else span


def _draw_marks(row: Row | None, axis: TimeAxis) -> Sequence[Span]:
    """Return the spans of one-off jobs, whose runs the report has listed."""
    spans = []
    for start, marks in _group_by_step(row.marks if row else (), axis).items():
        states = [_STATES[mark.verdict.status] for mark in marks]
        first, end = marks[0].time, min(start + axis.step, axis.until, axis.now + 1)
        until = first if len(marks) == 1 else end
        span = Span(since=first, until=until, count=len(marks), states=Counter(states))
        worst = marks[states.index(span.worst_state or states[0])]
        spans.append(_add_late_starts(replace(span, execution_id=worst.run_id), marks))
    return merge_spans(spans, origin=axis.since, step=axis.step)


async def _upcoming_job_ids(scheduled: ScheduledJobList, axis: TimeAxis) -> set[str]:
    found: set[str] = set()
    if axis.future_start >= axis.until:
        return found
    async for job, fire_at in cooperatively(scheduled.jobs):
        if fire_at is None:
            break
        if fire_at < axis.until:
            following = job.spec.schedule.next_after(axis.future_start - 1)
            if following is not None and following < axis.until:
                found.add(job.id)
    return found


def _future_spans(job: Job, axis: TimeAxis) -> Sequence[Span]:
    since, skipped = axis.future_start, job.skipped_fire_at or 0
    parts = [(since, min(skipped, axis.until)), (max(since, skipped + 1), axis.until)]
    fires = (
        span
        for first, end in parts
        for span in group_fires_into_spans(
            job.spec.schedule, since=first, until=end, origin=axis.since, step=axis.step
        )
    )
    return merge_spans(fires, origin=axis.since, step=axis.step)


async def _past_spans(
    store: ExecutionStore, rows: Mapping[str, Row], axis: TimeAxis, end: Millis
) -> dict[str, Sequence[Span]]:
    """Return each job's past executions, grouped into the bars that the timeline draws."""
    counter, job_ids = _ExecutionCounter(store, axis.past_step_starts, end), list(rows)
    late = {job_id: _group_by_step(row.marks, axis) for job_id, row in rows.items()}
    totals = await counter.count(job_ids)
    others: dict[State, _Counts] = {}
    for state in _OTHERS:
        having = await store.jobs_with_executions(job_ids, since=axis.since, until=end, state=state)
        others[state] = await counter.count(
            [job_id for job_id in job_ids if job_id in having], state
        )
    steps: dict[str, list[Span]] = {}
    for (job_id, start), (total, more) in sorted(totals.items(), key=lambda pair: pair[0]):
        of_step = {
            state: counts[job_id, start]
            for state, counts in others.items()
            if (job_id, start) in counts
        }
        span = _build_span(total, more, of_step, min(end, start + axis.step))
        steps.setdefault(job_id, []).append(_add_late_starts(span, late[job_id].get(start, ())))
    return {
        job_id: merge_spans(spans, origin=axis.since, step=axis.step)
        for job_id, spans in steps.items()
    }


def _build_span(
    total: BucketCount, more: bool, others: dict[State, tuple[BucketCount, bool]], end: Millis
) -> Span:
    """Build one bar of the timeline from a job's execution counts in one time interval."""
    states = {state: found.count for state, (found, _) in others.items()}
    more = more or any(cut for _, cut in others.values())
    # Successes can be derived only if the other counts are complete.
    good = 0 if any(cut for _, cut in others.values()) else total.count - sum(states.values())
    if good > 0:
        states[State.SUCCEEDED] = good
    first = fire_time_from_id(total.first_id)
    span = Span(
        since=first,
        until=first if total.count == 1 else end,
        count=total.count,
        states=states,
        at_least=more,
    )
    worst = span.worst_state
    shown = others[worst][0] if worst in others else total
    return replace(span, execution_id=shown.first_id)


class _ExecutionCounter:
    """Counts executions per job and time step, limiting the total number of rows scanned."""

    def __init__(self, store: ExecutionStore, starts: Sequence[Millis], until: Millis) -> None:
        self._store = store
        self._starts = starts
        self._until = until
        self._left = COUNT_BUDGET

    async def count(self, job_ids: Sequence[str], state: State | None = None) -> _Counts:
        """Count each job's executions per time interval, optionally only those in one state."""
        found = await self._query_counts(job_ids, INITIAL_STEP_LIMIT, state)
        for job_id in dict.fromkeys(job_id for (job_id, _), (_, more) in found.items() if more):
            most = self._left // len(self._starts)
            if most <= INITIAL_STEP_LIMIT:
                break
            again = await self._query_counts([job_id], most, state)
            self._left -= sum(bucket.count for bucket, _ in again.values())
            found |= again
        return found

    async def _query_counts(
        self, job_ids: Sequence[str], most: int, state: State | None
    ) -> _Counts:
        if not job_ids:
            return {}
        counts = await self._store.count_by_bucket(
            job_ids, self._starts, until=self._until, limit=most, state=state
        )
        return {(count.job_id, count.start): (count, count.count >= most) for count in counts}
