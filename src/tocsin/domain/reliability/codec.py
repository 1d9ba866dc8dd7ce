"""The JSON form of a reliability report, shared by the API and by digests to webhooks."""

from collections.abc import Mapping
from typing import Final, TypeAlias

from tocsin.domain.reliability.period import Period, format_day
from tocsin.domain.reliability.report import ReportRow, ReportStats
from tocsin.domain.value import Json

StatValues: TypeAlias = dict[str, int | float | None]

COMPARED: Final = (
    "success_rate",
    "on_time_rate",
    "uptime",
    "incidents",
    "time_to_acknowledge_ms",
    "time_to_recover_ms",
    "mean_duration_ms",
)
"""The statistics whose change from the previous period is reported."""


def stats_by_name(stats: ReportStats) -> StatValues:
    """Return a report's statistics by name; a rate or mean without data is ``None``."""
    counts, incidents = stats.counts, len(stats.incidents)
    return {
        "success_rate": counts.success_rate,
        "on_time_rate": counts.on_time_rate,
        "uptime": counts.uptime,
        "incidents": incidents,
        "time_to_acknowledge_ms": _round(stats.time_to_acknowledge) if incidents else None,
        "time_to_recover_ms": _round(stats.time_to_recover) if incidents else None,
        "mean_duration_ms": _round(counts.mean_duration),
        "succeeded": counts.succeeded,
        "failed": counts.failed,
        "on_time": counts.on_time,
        "late": counts.late,
        "skipped": counts.skipped,
        "up_ms": counts.up,
        "down_ms": counts.down,
    }


def _round(value: float | None) -> int | None:
    return None if value is None else round(value)


def stat_deltas(current: StatValues | None, previous: StatValues | None) -> StatValues:
    """Return the change of each statistic since the previous period, where both are known."""
    change: StatValues = dict.fromkeys(COMPARED)
    if current and previous:
        for name in COMPARED:
            after, before = current[name], previous[name]
            if after is not None and before is not None:
                change[name] = after - before
    return change


def comparison_json(current: ReportStats, previous: ReportStats) -> dict[str, Json]:
    """Encode the statistics of a period and the previous one; a period without data is null."""
    after = stats_by_name(current) if current.has_data else None
    before = stats_by_name(previous) if previous.has_data else None
    change = stat_deltas(after, before)
    return {
        "current": _dict_or_none(after),
        "previous": _dict_or_none(before),
        "change": _dict_or_none(change),
    }


def _dict_or_none(values: Mapping[str, Json] | None) -> Json:
    return None if values is None else dict(values)


def period_json(period: Period) -> Json:
    """Encode a period as its first and last day."""
    return {"from": format_day(period.start), "to": format_day(period.end - 1)}


def row_json(row: ReportRow, period: Period) -> Json:
    """Encode a row of a report."""
    label, history = row.label, row.history
    return {
        "kind": label.kind.value,
        "name": label.name,
        "id": label.id,
        "namespace": label.namespace,
        "tags": [*label.tags],
        "deleted": label.deleted,
        **comparison_json(row.current, row.previous),
        "history": None
        if history is None
        else [history[day].uptime if day in history else None for day in period.days],
    }
