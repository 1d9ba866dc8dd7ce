"""A reliability report as JSON and as CSV."""

import csv
import io
from collections.abc import Iterator
from functools import lru_cache

from tocsin.api.http.csv_cells import escape_csv_cell
from tocsin.domain.reliability.codec import (
    COMPARED,
    StatValues,
    comparison_json,
    period_json,
    row_json,
    stat_deltas,
    stats_by_name,
)
from tocsin.domain.reliability.period import format_day
from tocsin.domain.reliability.report import ReliabilityReport, ReportStats

_FIGURES = tuple(stats_by_name(ReportStats()))
_escape_name = lru_cache(maxsize=1_024)(escape_csv_cell)


def report_json(report: ReliabilityReport, limit: int) -> dict[str, object]:
    """Render a report in the ``ReliabilityOut`` schema."""
    period = report.period
    return {
        "period": period_json(period),
        "previous_period": period_json(period.previous),
        "complete": report.complete,
        **comparison_json(report.current, report.previous),
        "days": [
            {"date": format_day(day), "figures": stats_by_name(stats) if stats.has_data else None}
            for day, stats in report.days.items()
        ],
        "rows": [row_json(row, period) for row in report.rows[:limit]],
        "row_count": len(report.rows),
        "worst": [row_json(row, period) for row in report.worst],
        "slower": [row_json(row, period) for row in report.slower],
    }


def report_csv(report: ReliabilityReport, *, by_day: bool) -> bytes:
    """Render a report as CSV, with a byte order mark so that Excel reads it as UTF-8."""
    text = io.StringIO()
    csv.writer(text).writerows(_csv_lines_by_day(report) if by_day else _csv_lines_by_row(report))
    return text.getvalue().encode("utf-8-sig", "replace")


def _csv_lines_by_day(report: ReliabilityReport) -> Iterator[list[object]]:
    yield ["date", *_FIGURES]
    for day, stats in report.days.items():
        values = stats_by_name(stats) if stats.has_data else dict.fromkeys(_FIGURES)
        yield [format_day(day), *_format_numbers(values)]


def _csv_lines_by_row(report: ReliabilityReport) -> Iterator[list[object]]:
    changes = [f"change_{name}" for name in COMPARED]
    yield ["from", "to", "kind", "namespace", "name", "tags", "deleted", *_FIGURES, *changes]
    dates = format_day(report.period.start), format_day(report.period.end - 1)
    for row in report.rows:
        label, current = row.label, stats_by_name(row.current)
        change = stat_deltas(
            current, stats_by_name(row.previous) if row.previous.has_data else None
        )
        names = label.namespace or "", label.name, " ".join(label.tags)
        yield [
            *dates,
            label.kind.value,
            *map(_escape_name, names),
            "true" if label.deleted else "false",
            *_format_numbers(current),
            *_format_numbers(change),
        ]


def _format_numbers(figures: StatValues) -> tuple[object, ...]:
    success_rate, on_time_rate, uptime, *integers = figures.values()
    return _format_rate(success_rate), _format_rate(on_time_rate), _format_rate(uptime), *integers


@lru_cache(maxsize=1_024)
def _format_rate(rate: float | None) -> str:
    """Format a rate with six decimals, never rounding up to 1, which would hide a failure."""
    return "" if rate is None else f"{0.999999 if 0.999999 < rate < 1 else rate:.6f}"
