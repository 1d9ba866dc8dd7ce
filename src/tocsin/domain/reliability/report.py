"""Builds a reliability report from daily counts and incidents."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import TypeAlias, assert_never

from msgspec import Struct, field

from tocsin.domain.instant import DAY, Millis
from tocsin.domain.reliability.counts import Counts
from tocsin.domain.reliability.period import Day, Period
from tocsin.domain.reliability.subjects import LabelKind, RowLabel
from tocsin.domain.reliability.table import CountTable, WeeklyCounts, all_keys, sum_tables
from tocsin.domain.value import Value

LISTED = 10
"""The length of the lists of worst offenders and of slower jobs."""

SLOWER_BY = 1.25
SLOWER_BY_AT_LEAST: Millis = 100
SLOWER_MIN_RUNS = 3
"""A job is slower if its mean duration grew by both amounts, with enough runs in both periods."""


class GroupBy(StrEnum):
    """What a reliability report groups its rows by."""

    NAMESPACE = "namespace"
    TAG = "tag"
    JOB = "job"
    MONITOR = "monitor"


@dataclass(frozen=True, kw_only=True, slots=True)
class ReliabilityQuery:
    """The period and filters of a reliability report."""

    period: Period
    namespace: str | None
    """The namespace to report on; ``None`` selects all."""
    by: GroupBy = GroupBy.JOB
    tags: frozenset[str] = frozenset()
    """Selects the jobs and monitors that have all of these tags."""
    any_tags: frozenset[str] | None = None
    """Selects those that have one of these tags, to which the caller's API key is limited."""
    subject: str | None = None
    """Selects only the job or monitor with this id."""

    @property
    def needs_each_day(self) -> bool:
        """Whether filters or grouping force the report to read daily counts, not weekly sums."""
        filtered = bool(self.tags) or self.any_tags is not None or self.subject is not None
        return filtered or self.by is GroupBy.MONITOR

    def includes(self, label: RowLabel) -> bool:
        """Whether a job, monitor or group of one-off jobs belongs in the report."""
        return (
            (self.subject is None or self.subject == label.id)
            and (not self.tags or self.tags.issubset(label.tags))
            and (self.any_tags is None or not self.any_tags.isdisjoint(label.tags))
        )


class IncidentRecord(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The fields of an incident that reliability reports use."""

    namespace: str
    opened_at: Millis
    acknowledged_after: Millis | None = None
    recovered_after: Millis | None = None
    """The downtime; ``None`` unless the incident closed because everything recovered."""
    subjects: tuple[str, ...] = ()
    """The ids of its jobs and monitors, and the group keys of its one-off jobs."""


class ReportStats(Struct):
    """The counts and incidents of one row or day of a report."""

    counts: Counts = field(default_factory=Counts)
    incidents: list[IncidentRecord] = field(default_factory=list)

    @property
    def has_data(self) -> bool:
        """Whether anything was counted."""
        return bool(self.incidents) or self.counts != _NOTHING

    @property
    def time_to_acknowledge(self) -> float | None:
        """The mean time until an incident was acknowledged, in milliseconds."""
        return _mean(incident.acknowledged_after for incident in self.incidents)

    @property
    def time_to_recover(self) -> float | None:
        """The mean time until an incident recovered, in milliseconds."""
        return _mean(incident.recovered_after for incident in self.incidents)

    @property
    def lowest_rate(self) -> float:
        """The lowest of success rate, on-time rate and uptime; 1 without data."""
        counts = self.counts
        if not (counts.failed or counts.late or counts.skipped or counts.down):
            return 1.0
        rates = counts.success_rate, counts.on_time_rate, counts.uptime
        return min(rate for rate in rates if rate is not None)


_NOTHING = Counts()


def _mean(values: Iterable[Millis | None]) -> float | None:
    known = [value for value in values if value is not None]
    return sum(known) / len(known) if known else None


class ReportRow(Struct):
    """The statistics of one job, monitor, tag or namespace, for a period and the previous one."""

    label: RowLabel
    current: ReportStats = field(default_factory=ReportStats)
    previous: ReportStats = field(default_factory=ReportStats)
    history: dict[Day, Counts] | None = None
    """A monitor's counts by day, in a report by monitor."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ReliabilityReport:
    """A reliability report. Rows are ordered from the least reliable."""

    period: Period
    current: ReportStats
    previous: ReportStats
    days: Mapping[Day, ReportStats]
    rows: Sequence[ReportRow]
    worst: Sequence[ReportRow]
    slower: Sequence[ReportRow]
    complete: bool
    """False while executions from before an upgrade are still being counted."""


LabelLookup: TypeAlias = Callable[[str, Collection[str]], Mapping[str, RowLabel]]
"""Looks up the name and tags of each given job, monitor or group key in a namespace."""


class ReportBuilder:
    """Builds a report from daily counts and incidents, for a period and the one before it."""

    def __init__(self, query: ReliabilityQuery, lookup: LabelLookup) -> None:
        self._query = query
        self._lookup = lookup
        self._subjects: dict[str, ReportRow | None] = {}
        """The rows by job, monitor or group key; ``None`` for those that the report excludes."""
        self._days = {day: ReportStats() for day in query.period.days}
        self._incidents: list[IncidentRecord] = []

    def add_days(
        self, namespace: str, tables: Mapping[Day, CountTable], weeks: Iterable[WeeklyCounts] = ()
    ) -> None:
        """Add a namespace's daily and weekly counts to the report.

        No week may span both periods. If ``needs_each_day``, only the previous period may use
        weeks.
        """
        previous = [table for day, table in tables.items() if day not in self._days]
        current_weeks = []
        for week in weeks:
            if self._days.keys().isdisjoint(week.by_day):
                previous.append(week.by_key)
            else:
                current_weeks.append(week.by_key)
                for day, counts in week.by_day.items():
                    self._days[day].counts.add(counts)
        current = {day: table for day, table in tables.items() if day in self._days}
        keys, only = all_keys([*previous, *current_weeks, *current.values()]), self._query.subject
        subjects = self._load_rows(namespace, keys if only is None else [only])
        rows = {key: row for key in keys if (row := subjects.get(key)) is not None}
        keys = list(rows)
        current = {day: table.select(keys) for day, table in current.items()}
        for key, counts in sum_tables(keys, previous).rows():
            rows[key].previous.counts.add(counts)
        for key, counts in sum_tables(keys, [*current_weeks, *current.values()]).rows():
            rows[key].current.counts.add(counts)
        histories = {key: row.history for key, row in rows.items() if row.history is not None}
        monitors = list(histories)
        for day, table in current.items():
            self._days[day].counts.add(table.total())
            for key, counts in table.select(monitors).rows() if monitors else ():
                histories[key].setdefault(day, Counts()).add(counts)

    def add_incidents(self, incidents: Sequence[IncidentRecord]) -> None:
        """Add incidents, each to the day on which it opened."""
        keys: dict[str, set[str]] = defaultdict(set)
        for incident in incidents:
            keys[incident.namespace].update(incident.subjects)
        for namespace, of_namespace in keys.items():
            self._load_rows(namespace, of_namespace)
        for incident in incidents:
            rows = [row for key in incident.subjects if (row := self._subjects[key]) is not None]
            day = self._days.get(incident.opened_at // DAY)
            for row in rows:
                (row.previous if day is None else row.current).incidents.append(incident)
            if rows:
                (self._incidents if day is None else day.incidents).append(incident)

    def build(self, *, complete: bool) -> ReliabilityReport:
        """Return the report of everything that was added."""
        subjects = [row for row in self._subjects.values() if row is not None]
        previous = _sum_stats(row.previous for row in subjects)
        ranked = sorted((row for row in subjects if row.current.has_data), key=_worst_first_key)
        worst = [row for row in ranked[:LISTED] if _worst_first_key(row)[:2] != (1, 0)]
        return ReliabilityReport(
            period=self._query.period,
            current=_sum_stats(self._days.values()),
            previous=ReportStats(previous.counts, self._incidents),
            days=self._days,
            rows=_group_rows(subjects, ranked, self._query.by),
            worst=worst,
            slower=sorted(filter(_is_slower, ranked), key=_duration_ratio, reverse=True)[:LISTED],
            complete=complete,
        )

    def _load_rows(self, namespace: str, keys: Collection[str]) -> Mapping[str, ReportRow | None]:
        query, subjects = self._query, self._subjects
        if unknown := [key for key in keys if key not in subjects]:
            by_monitor = query.by is GroupBy.MONITOR
            for key, label in self._lookup(namespace, unknown).items():
                daily = by_monitor and label.kind is LabelKind.MONITOR
                row = ReportRow(label, history={} if daily else None)
                subjects[key] = row if query.includes(label) else None
        return subjects


def _worst_first_key(row: ReportRow) -> tuple[float, int, str, str]:
    stats, label = row.current, row.label
    return stats.lowest_rate, -len(stats.incidents), label.name, label.namespace or ""


def _duration_ratio(row: ReportRow) -> float:
    return (row.current.counts.mean_duration or 0) / max(1, row.previous.counts.mean_duration or 0)


def _is_slower(row: ReportRow) -> bool:
    now, before = row.current.counts, row.previous.counts
    return (
        now.succeeded >= SLOWER_MIN_RUNS
        and before.succeeded >= SLOWER_MIN_RUNS
        and now.duration / now.succeeded - before.duration / before.succeeded >= SLOWER_BY_AT_LEAST
        and row.label.kind is LabelKind.JOB
        and _duration_ratio(row) >= SLOWER_BY
    )


def _sum_stats(parts: Iterable[ReportStats]) -> ReportStats:
    """Sum statistics, counting an incident once even if it appears in several."""
    counts, incidents = Counts(), {}
    for part in parts:
        counts.add(part.counts)
        for incident in part.incidents:
            incidents[id(incident)] = incident
    return ReportStats(counts, list(incidents.values()))


def _group_rows(
    subjects: Sequence[ReportRow], ranked: Sequence[ReportRow], by: GroupBy
) -> list[ReportRow]:
    members: dict[str, list[ReportRow]] = defaultdict(list)
    match by:
        case GroupBy.JOB:
            return [row for row in ranked if row.label.kind is not LabelKind.MONITOR]
        case GroupBy.MONITOR:
            return [row for row in ranked if row.label.kind is LabelKind.MONITOR]
        case GroupBy.NAMESPACE:
            for row in subjects:
                members[row.label.namespace or ""].append(row)
        case GroupBy.TAG:
            for row in subjects:
                for tag in set(row.label.tags) or ("",):
                    members[tag].append(row)
        case _:
            assert_never(by)
    rows = (
        ReportRow(
            RowLabel(kind=LabelKind(by.value), name=name),
            _sum_stats(row.current for row in of_group),
            _sum_stats(row.previous for row in of_group),
        )
        for name, of_group in members.items()
    )
    return sorted((row for row in rows if row.current.has_data), key=_worst_first_key)
