"""The schedule and text of reliability digests: weekly or monthly reports sent to a channel."""

from collections.abc import Iterator
from enum import StrEnum
from urllib.parse import urlencode

from tocsin.domain.alerts.notification import ReportSummary
from tocsin.domain.duration import format_duration
from tocsin.domain.instant import DAY, HOUR, MINUTE, SECOND, Millis
from tocsin.domain.reliability.codec import comparison_json, period_json, row_json
from tocsin.domain.reliability.counts import format_rate
from tocsin.domain.reliability.period import Period, format_day
from tocsin.domain.reliability.report import ReliabilityReport, ReportRow, ReportStats

SEND_AFTER: Millis = 8 * HOUR
"""How long after its period a digest is sent, so that the last runs of the period have ended."""

LISTED = 5
_MAX_NAME = 60


class Frequency(StrEnum):
    """How often a reliability report is sent to a channel."""

    WEEK = "week"
    MONTH = "month"

    def next_period(self, now: Millis) -> Period:
        """Return the week or month whose report will be sent next."""
        day = (now - SEND_AFTER) // DAY
        return Period.week_of(day) if self is Frequency.WEEK else Period.month_of(day)


def send_time(period: Period) -> Millis:
    """Return when the reliability report of a period is due to be sent."""
    return period.end * DAY + SEND_AFTER


def build_digest(
    report: ReliabilityReport, name: str, title: str, tags: list[str], undone: int = 0
) -> ReportSummary:
    """Build the weekly or monthly message that summarizes a reliability report for a channel."""
    period = report.period
    dates = {"from": format_day(period.start), "to": format_day(period.end - 1)}
    query = {"month": str(period)} if period.is_month else dates
    owed = [f"Undone work: {undone:,} {'run' if undone == 1 else 'runs'}"] if undone else []
    return ReportSummary(
        title=f"{title}, {period}" + (f" ({', '.join(tags)})" if tags else ""),
        lines=(*owed, *_digest_lines(report)),
        path=f"/reliability?{urlencode({**query, 'tag': tags}, doseq=True)}",
        data={
            "digest": name,
            "tags": [*tags],
            "period": period_json(period),
            **comparison_json(report.current, report.previous),
            "undone": undone,
            "worst": [row_json(row, period) for row in report.worst[:LISTED]],
            "slower": [row_json(row, period) for row in report.slower[:LISTED]],
        },
    )


def _digest_lines(report: ReliabilityReport) -> Iterator[str]:
    if not report.current.has_data:
        yield "No data for these days."
        return
    before = _format_stats(report.previous) if report.previous.has_data else {}
    for name, value in _format_stats(report.current).items():
        yield f"{name}: {value}" + (f" (was {before[name]})" if name in before else "")
    if empty := sum(not day.has_data for day in report.days.values()):
        yield f"Days without data: {empty} of {len(report.days)}"
    if report.worst:
        yield "Worst offenders:"
    for row in report.worst[:LISTED]:
        yield f"• {_short_name(row)}: {_describe_problem(row.current)}"
    if report.slower:
        yield "Getting slower:"
    for row in report.slower[:LISTED]:
        old, new = (stats.counts.mean_duration or 0 for stats in (row.previous, row.current))
        yield f"• {_short_name(row)}: {_format_time(new)} (was {_format_time(old)})"


def _format_stats(stats: ReportStats) -> dict[str, str]:
    times = {
        "Mean time to acknowledge": stats.time_to_acknowledge,
        "Mean time to recover": stats.time_to_recover,
    }
    return {
        **{name: format_rate(rate) for name, rate in _rates_by_label(stats).items()},
        "Incidents": f"{len(stats.incidents):,}",
        **{name: _format_time(time) for name, time in times.items() if time is not None},
    }


def _rates_by_label(stats: ReportStats) -> dict[str, float]:
    counts = stats.counts
    rates = {
        "Success rate": counts.success_rate,
        "On-time rate": counts.on_time_rate,
        "Uptime": counts.uptime,
    }
    return {name: rate for name, rate in rates.items() if rate is not None}


def _describe_problem(stats: ReportStats) -> str:
    rates = _rates_by_label(stats).items()
    parts = [f"{name.lower()} {format_rate(rate)}" for name, rate in rates if rate < 1]
    if count := len(stats.incidents):
        parts.append(f"{count:,} incident{'s' if count > 1 else ''}")
    return ", ".join(parts)


def _short_name(row: ReportRow) -> str:
    name = row.label.name
    return name if len(name) <= _MAX_NAME else f"{name[: _MAX_NAME - 1]}…"


def _format_time(time: float) -> str:
    unit = MINUTE if time >= HOUR else SECOND if time >= SECOND * 10 else 1
    return format_duration(round(time / unit) * unit)
