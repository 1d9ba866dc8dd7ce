"""Daily counts of the runs and uptime of jobs and monitors, and the rates derived from them."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import IntEnum
from typing import TypeAlias

from msgspec import Struct

from tocsin.domain.executions.missed_runs import ON_TIME, count_missed, success_rate
from tocsin.domain.executions.model import Execution, State, TriggerKind
from tocsin.domain.instant import DAY, SECOND, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import Outage, Transition
from tocsin.domain.reliability.period import Day
from tocsin.domain.reliability.subjects import group_key


class Counts(Struct, gc=False):
    """Execution counts and uptime totals. They are stored by position, so new fields go last."""

    succeeded: int = 0
    on_time: int = 0
    duration: Millis = 0
    """The total duration of the attempts that succeeded."""
    failed: int = 0
    late: int = 0
    skipped: int = 0
    """The missed runs: skipped or cancelled ones that count against their job."""
    up: Millis = 0
    down: Millis = 0

    def add(self, other: Counts) -> None:
        """Add other counts to these."""
        self.succeeded += other.succeeded
        self.on_time += other.on_time
        self.duration += other.duration
        if other.failed or other.late or other.skipped or other.up or other.down:
            self.failed += other.failed
            self.late += other.late
            self.skipped += other.skipped
            self.up += other.up
            self.down += other.down

    @property
    def success_rate(self) -> float | None:
        """The share of the runs that neither failed nor were missed."""
        return success_rate(self.succeeded, self.failed, self.skipped)

    @property
    def on_time_rate(self) -> float | None:
        """The share of the scheduled runs that were neither late nor missed."""
        return _success_ratio(self.on_time, self.late + self.skipped)

    @property
    def uptime(self) -> float | None:
        """The share of the monitored time in which a monitor was not down."""
        return _success_ratio(self.up, self.down)

    @property
    def mean_duration(self) -> float | None:
        """The mean duration of successful attempts, in milliseconds."""
        return self.duration / self.succeeded if self.succeeded else None


def _success_ratio(good: int, bad: int) -> float | None:
    return good / (good + bad) if good or bad else None


def format_rate(rate: float | None) -> str:
    """Format a rate as a percentage, rounded down so that ``100%`` means no failure at all."""
    return "no data" if rate is None else f"{int(rate * 10_000 + 1e-9) / 100:g}%"


# --- executions ---------------------------------------------------------------------------------


class Punctuality(IntEnum):
    """Whether an execution started on time. The values are stored."""

    UNSCHEDULED = 0
    ON_TIME = 1
    LATE = 2


class ResultGroup(Struct, array_like=True, gc=False):
    """Executions of one namespace and day with the same outcome that ended in the same second."""

    namespace: str
    day: Day
    second: int
    state: State
    punctuality: Punctuality
    resolved: bool
    """Whether the ids of one-off jobs were already replaced with the keys of their tag groups."""
    jobs: list[str]
    amounts: list[int]
    """For each job: the duration of the last attempt, or the number of missed runs."""


JobLookup: TypeAlias = Callable[[str], Job | None]
CountsBySubject: TypeAlias = dict[str, Counts]
DailyCounts: TypeAlias = dict[tuple[str, Day], CountsBySubject]
"""Counts by namespace and day, then by the id of a job or monitor."""

# Enum members bound to module names for speed: see domain/value.py.
_SUCCEEDED, _FAILED, _SKIPPED = State.SUCCEEDED, State.FAILED, State.SKIPPED
_SCHEDULE = TriggerKind.SCHEDULE
_UNSCHEDULED, _ON_TIME, _LATE = Punctuality.UNSCHEDULED, Punctuality.ON_TIME, Punctuality.LATE


def group_results(
    executions: Iterable[Execution], known: JobLookup | None = None
) -> list[ResultGroup]:
    """Group finished executions by outcome for reports. This runs for every fire, so keep it fast.

    Missed runs are grouped as skipped, and other skipped or cancelled ones are left out.
    ``known`` looks up jobs that are already in memory, which saves a database query later.
    """
    groups: dict[tuple[str, Day, int, State, Punctuality, bool], ResultGroup] = {}
    for execution in executions:
        state, attempts = execution.state, execution.attempts
        if state is _SUCCEEDED or state is _FAILED:
            amount = int(attempts[-1].duration_ms + 0.5) if attempts else 0
        elif amount := count_missed(execution):
            state = _SKIPPED
        else:
            continue
        if execution.trigger is not _SCHEDULE:  # A trigger, a manual retry or a backfill.
            punctuality = _UNSCHEDULED
        elif state is _SKIPPED or (first := execution.first_started_attempt) is None:
            punctuality = _LATE
        elif first.started_at - execution.due <= ON_TIME:
            punctuality = _ON_TIME
        else:
            punctuality = _LATE
        subject, namespace = execution.job_id, execution.namespace
        job = None if known is None else known(subject)
        if job is not None and job.spec.schedule.is_once:
            subject = group_key(namespace, job.spec.tags)
        second = (execution.finished_at or 0) // SECOND
        key = (namespace, execution.fire_time // DAY, second, state, punctuality, job is not None)
        group = groups.get(key)
        if group is None:
            group = groups[key] = ResultGroup(*key, [], [])
        group.jobs.append(subject)
        group.amounts.append(amount)
    return list(groups.values())


def count_results(groups: Iterable[ResultGroup]) -> DailyCounts:
    """Sum groups of results by namespace, day and job."""
    counts: DailyCounts = {}
    for group in groups:
        jobs = counts.setdefault((group.namespace, group.day), {})
        state = group.state
        on_time, late = int(group.punctuality is _ON_TIME), int(group.punctuality is _LATE)
        for job_id, amount in zip(group.jobs, group.amounts, strict=True):
            if state is _SUCCEEDED:
                new = Counts(1, on_time, amount, 0, late)
            elif state is _FAILED:
                new = Counts(0, on_time, 0, 1, late)
            else:
                new = Counts(skipped=amount * late)
            if (known := jobs.setdefault(job_id, new)) is not new:
                known.add(new)
    return counts


# --- monitors -----------------------------------------------------------------------------------


def count_uptime(
    health: Health,
    changes: Sequence[Transition],
    outages: Sequence[Outage],
    *,
    start: Millis,
    end: Millis,
) -> Iterator[tuple[Day, Counts]]:
    """Yield a monitor's time up and down between two instants, in parts of at most a day.

    ``health`` is its health at ``start``. Time counts as neither while the monitor is new, paused
    or unknown, and during outages of Tocsin.
    """
    for until, following in (*((change.at, change.health) for change in changes), (end, health)):
        stop = min(until, end)
        while start < stop:
            day = start // DAY
            edge = min(stop, (day + 1) * DAY)
            blind = sum(
                max(0, min(edge, outage.end) - max(start, outage.start)) for outage in outages
            )
            if (length := edge - start - blind) > 0:
                if health is Health.DOWN:
                    yield day, Counts(down=length)
                elif health in {Health.UP, Health.LATE}:
                    yield day, Counts(up=length)
            start = edge
        health = following
