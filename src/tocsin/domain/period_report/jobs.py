"""A job's row of the report.

1. The periods of its unusual runs are derived one by one.
2. Each of its other runs has done a period on time.
3. The scheduled times without a run form *gaps*. A skipped range, a pause, the timer or retention
   usually says where they are. If the number of runs disagrees with that, their times are read.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import NamedTuple

from tocsin.domain.executions.model import Execution, Reason
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.jobs.model import DeliveryMode, Job, JobStatus
from tocsin.domain.monitors.state import OUTAGE_MARGIN, Outage
from tocsin.domain.period_report.model import LATE_AFTER, Mark, Row, Verdict
from tocsin.domain.period_report.times import Stretch, list_stretches, merge_ranges
from tocsin.domain.period_report.verdicts import Circumstances, judge_period
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marks import Pause
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Cause, Period
from tocsin.domain.schedule.previous_time import newest_at_or_before

_DERIVED_SINGLY = 16
"""A longer gap is halved, until its first and last period agree."""

_ENDED = frozenset({JobStatus.DELETED, JobStatus.CANCELLED, JobStatus.RETIRED})


class UnusualRun(NamedTuple):
    """A run that is unfinished, unsuccessful, late, or a repeat."""

    id: str
    time: Millis
    """The time in its id."""
    is_scheduled: bool
    """Whether it is the first run of a scheduled time."""
    reason: str | None = None
    skipped_until: Millis | None = None
    late_start: tuple[Millis, Millis] | None = None
    """When a late success was due, and when it started."""


@dataclass(slots=True, kw_only=True)
class JobFacts:
    """What the indexes say about a job's runs in a range."""

    since: Millis
    runs: int = 0
    """How many runs have an id in the range."""
    timer: Millis | None = None
    kept_since: Millis = 0
    """Earlier successes may have been deleted."""
    triggered: int = 0
    """How many of ``runs`` are punctual successes of triggers."""
    has_triggers: bool = False
    """Whether anybody has triggered it since the range began."""
    has_marks: bool = False
    listed: int = 0
    pauses: list[Pause] = field(default_factory=list)
    unusual: list[UnusualRun] = field(default_factory=list)
    others: list[Execution] = field(default_factory=list)
    """Those of the unusual runs that are not ``is_scheduled``."""


class _Cover(NamedTuple):
    """A range in which a job is expected to have no runs, and the kind of its cause."""

    since: Millis
    until: Millis
    kind: tuple[object, ...]


class JobCounter:
    """Builds the rows of jobs from one snapshot."""

    def __init__(
        self,
        reader: PeriodReader,
        until: Millis,
        outages: Sequence[Outage],
        list_run_times: Callable[[Job, Millis], Sequence[Millis]],
    ) -> None:
        """``list_run_times`` reads the ascending times of a job's scheduled runs."""
        self._reader, self._until, self._outages = reader, until, outages
        self._list_run_times = list_run_times
        self._shared: dict[frozenset[object], Period] = {}
        """A period of a gap, by the kinds of its causes. It stands for those of all simple jobs."""

    def list_keys(self, job: Job, facts: JobFacts) -> set[PeriodKey]:
        """Return the periods in the range that have an unusual run."""
        keys = {PeriodKey(run.time) for run in facts.unusual if run.is_scheduled}
        if facts.others:
            keys.update(self._reader.find_periods_of(job, facts.others).values())
        return {key for key in keys if facts.since <= key.time < self._until}

    def count(self, job: Job, facts: JobFacts, keys: set[PeriodKey]) -> Row:
        """Return a job's row. Raises ``ValueError`` if this node does not know its zone."""
        reader, row = self._reader, Row(name=job.name, subject=job, listed=facts.listed)
        past = reader.list_past_schedules(job) if job.updated_at >= facts.since else ()
        end = min(self._until, job.updated_at) if job.status in _ENDED else self._until
        due = list_stretches(job.spec.schedule, past, max(facts.since, job.created_at + 1), end)
        unusual = {run.id for run in facts.unusual if facts.since <= run.time < self._until}
        row.counts.done = facts.runs - len(unusual)
        usual = row.counts.done - facts.triggered
        is_eventful = facts.unusual or facts.has_marks or facts.pauses
        is_planned = facts.timer is None or facts.timer >= end
        if not is_eventful and is_planned and usual == sum(part.size for part in due):
            return row

        covers = list(self._list_covers(job, facts))
        recorded = [run.time for run in facts.unusual if run.is_scheduled and run.id in unusual]
        gaps = self._find_gaps(job, due, covers, usual, sorted(recorded))
        keys = keys | self._list_decided(job, facts, gaps)
        late = {run.id: run.late_start for run in facts.unusual if run.late_start}
        around = Circumstances(job, reader.now, self._outages, facts.pauses, late)
        for key, period in reader.load_periods(job, keys).items():
            row.counts.done -= sum(
                facts.since <= run.fire_time < self._until and run.id not in unusual
                for run in period.runs
            )
            verdict = _count_period(row, around, period, key.time)
            if period.runs and (verdict.started_at or job.spec.schedule.is_once):
                row.marks.append(Mark(key.time, verdict, (period.decided_by or period.runs[0]).id))

        singles = {key.time for key in keys if key.is_regular}
        edges = sorted({*self._list_edges(job, covers), *singles, *(at + 1 for at in singles)})
        is_simple = not past and self._is_simple(job, facts)
        for gap in gaps:
            inner = edges[bisect_left(edges, gap.since) : bisect_left(edges, gap.until)]
            for part in gap.cut(inner):
                if part.since not in singles:
                    kinds = [own.kind for own in covers if own.since <= part.since < own.until]
                    self._count_gap(row, around, part, frozenset(kinds if is_simple else ()))
        return row

    def _list_covers(self, job: Job, facts: JobFacts) -> Iterator[_Cover]:
        for run in facts.unusual:
            if run.skipped_until:
                # The status of other skips depends on the job.
                own = () if run.reason in {Reason.MISFIRE, Reason.RESTORED} else (run.id,)
                yield _Cover(run.time + 1, run.skipped_until + 1, (run.reason, *own))
        for pause in facts.pauses:
            until = (pause.ended_at or MAX_INSTANT) + 1
            yield _Cover(pause.began_at + 1, until, ("pause", pause.owed, pause.by_rule))
        if facts.timer is not None:
            yield _Cover(facts.timer, MAX_INSTANT, ("unplanned",))
        if facts.kept_since > job.created_at:
            yield _Cover(0, facts.kept_since, ("expired",))

    def _find_gaps(
        self,
        job: Job,
        due: Sequence[Stretch],
        covers: Sequence[_Cover],
        usual: int,
        recorded: Sequence[Millis],
    ) -> list[Stretch]:
        """Return stretches with the times that have no run, and at most those of ``recorded``."""
        ranges = merge_ranges(cover[:2] for cover in covers)
        gaps = [gap for part in due for pair in ranges if (gap := part.within(*pair)).size]
        starts = [gap.since for gap in gaps]
        outside = sum(
            not ((at := bisect_left(starts, time + 1)) and gaps[at - 1].has(time))
            for time in recorded
        )
        if not due or usual + outside == sum(own.size for own in due) - sum(g.size for g in gaps):
            return gaps
        times = self._list_run_times(job, due[0].since)
        return [
            part.within(before + 1, after)
            for part in due
            for before, after in pairwise([part.since - 1, *_between(times, part), part.until])
            if (part.schedule.next_after(before) or after) < after
        ]

    def _list_decided(self, job: Job, facts: JobFacts, gaps: Sequence[Stretch]) -> set[PeriodKey]:
        """Return the periods without a run about which a person or an edit has decided."""
        keys = {PeriodKey(job.skipped_fire_at)} if job.skipped_fire_at else set()
        listed: Sequence[PeriodKey] = ()
        if facts.has_marks:
            keys.update(self._reader.load_marks(job.id, facts.since, self._until - 1))
            listed = self._reader.list_entries(job)
        return {
            key
            for key in keys
            if facts.since <= key.time < self._until
            and (key in listed or (key.is_regular and any(gap.has(key.time) for gap in gaps)))
        }

    def _list_edges(self, job: Job, covers: Sequence[_Cover]) -> Iterator[Millis]:
        """Yield the instants at which the verdict on a time without a run can change."""
        yield self._reader.now - LATE_AFTER - job.spec.schedule.jitter
        for cover in covers:
            yield from cover[:2]
        for outage in self._outages:
            yield from (outage.start - OUTAGE_MARGIN, outage.end + 1)

    def _is_simple(self, job: Job, facts: JobFacts) -> bool:
        """Whether the status of a job's times without a run follows from their ``_Cover`` alone."""
        spec = job.spec
        return not (
            facts.has_triggers
            or spec.after
            or spec.schedule.is_once
            or spec.schedule.days
            or spec.delivery is DeliveryMode.AT_MOST_ONCE
            or facts.since < self._reader.upgraded_at()
            or self._reader.may_have_windows(job)
        )

    def _count_gap(
        self, row: Row, around: Circumstances, gap: Stretch, kinds: frozenset[object]
    ) -> None:
        schedule, job = gap.schedule, around.job
        first = schedule.next_after(gap.since - 1) or 0
        if shared := self._shared.get(kinds):
            _count_period(row, around, shared, first, gap.size)
            return
        if gap.size <= _DERIVED_SINGLY:
            keys = [PeriodKey(time) for time in schedule.between(first, gap.until)]
        else:
            keys = [PeriodKey(first), PeriodKey(newest_at_or_before(schedule, gap.until - 1) or 0)]
        periods: Mapping[PeriodKey, Period] = self._reader.load_periods(job, keys)
        is_uniform = len({(period.status, period.reason) for period in periods.values()}) == 1
        if is_uniform:
            _count_period(row, around, periods[keys[0]], first, gap.size)
            if kinds:
                self._shared[kinds] = periods[keys[0]]
        elif gap.size <= _DERIVED_SINGLY:
            for key, period in periods.items():
                _count_period(row, around, period, key.time)
        else:
            for half in gap.cut([(first + keys[1].time) // 2 + 1]):
                self._count_gap(row, around, half, frozenset())


def _between(times: Sequence[Millis], stretch: Stretch) -> Sequence[Millis]:
    return times[bisect_left(times, stretch.since) : bisect_left(times, stretch.until)]


def _count_period(
    row: Row, around: Circumstances, period: Period, time: Millis, size: int = 1
) -> Verdict:
    """Count a period, or ``size`` like it from ``time`` on, unless the job was never due then."""
    verdict = judge_period(period, time, around)
    if period.reason is not Cause.SCHEDULE_CHANGED:
        row.count(around.job, time, verdict, size)
    return verdict
