"""Terminal output for reliability reports."""

from collections.abc import Sequence

from rich.text import Text

from tocsin.cli.common.times import format_elapsed, format_time_span
from tocsin.cli.display.output import Item, ListTable, console, print_note
from tocsin.domain.instant import MINUTE
from tocsin.domain.reliability.counts import format_rate

_RATES = {"success_rate": "Success rate", "on_time_rate": "On-time rate", "uptime": "Uptime"}
_TOTALS = {
    **_RATES,
    "incidents": "Incidents",
    "time_to_acknowledge_ms": "Mean time to acknowledge",
    "time_to_recover_ms": "Mean time to recover",
}
_COLUMNS = {
    "success_rate": "SUCCESS",
    "on_time_rate": "ON TIME",
    "uptime": "UPTIME",
    "failed": "FAILED",
    "skipped": "MISSED",
    "incidents": "INCIDENTS",
    "time_to_recover_ms": "RECOVERY",
}
_MAX_HISTORY_DAYS = 31


def print_report(report: Item, *, by: str | None, all_namespaces: bool) -> None:
    """Print a reliability report: its totals, then a table grouped as ``by`` requests.

    Without ``by``, also list the least reliable jobs and monitors, and jobs that got slower.
    """
    _print_heading(f"Reliability, {_format_period(report['period'])} (UTC)", first=True)
    if not report["complete"]:
        print_note("Earlier history is still being counted, so these figures are incomplete.")
    if report["current"] is None:
        console().print("No data for these days.")
        return
    _print_totals(report)
    if by == "day":
        console().print()
        _print_days(report["days"])
        return
    if by is None and report["worst"]:
        _print_heading("Worst offenders")
        _print_report_table(report["worst"], "NAME", all_namespaces=all_namespaces)
    if by is None and report["slower"]:
        _print_heading("Getting slower")
        _print_slowing_jobs(report["slower"], all_namespaces=all_namespaces)
    rows = report["rows"]
    if rows or by is not None:
        kind = by or rows[0]["kind"].replace("one_off", "job")
        _print_heading(f"By {kind}")
        _print_report_table(rows, kind.upper(), all_namespaces=all_namespaces)
    if more := report["row_count"] - len(rows):
        print_note(f"and {more:,} more; use --limit or --csv")


def _print_heading(text: str, *, first: bool = False) -> None:
    console().print(Text(text if first else f"\n{text}", style="bold"))


def _format_period(period: Item) -> str:
    return f"{period['from']} to {period['to']}"


def _print_totals(report: Item) -> None:
    console().print(f"Compared with {_format_period(report['previous_period'])}\n", style="dim")
    columns = ("CURRENT", "PREVIOUS", "CHANGE")
    table = ListTable("FIGURE", *columns, right=columns)
    for name, title in _TOTALS.items():
        current, previous = (
            _format_metric(report[period], name) for period in ("current", "previous")
        )
        table.add(title, current, previous, _format_change(name, report["change"][name]))
    table.print()
    if empty := sum(day["figures"] is None for day in report["days"]):
        console().print(f"No data on {empty} of {len(report['days'])} days.", style="dim")


def _format_metric(figures: Item | None, name: str) -> str:
    value = None if figures is None else figures[name]
    if value is None:
        return "-"
    if name in _RATES:
        return format_rate(value)
    if name.endswith("_ms"):
        return format_time_span(value) if value >= MINUTE else format_elapsed(value)
    return f"{value:,}"


def _format_change(name: str, change: float | None) -> Text:
    if change is None:
        return Text("-")
    if not change:
        return Text("none")
    size = (
        f"{abs(change) * 100:.2f} pp"
        if name in _RATES
        else _format_metric({name: abs(change)}, name)
    )
    better = (change > 0) is (name in _RATES)
    return Text(f"{'+' if change > 0 else '-'}{size}", style="green" if better else "red")


def _columns_with_data(figures: Sequence[Item]) -> dict[str, str]:
    return {
        name: title
        for name, title in _COLUMNS.items()
        if any(figure[name] is not None if name in _RATES else figure[name] for figure in figures)
    }


def _print_days(days: Sequence[Item]) -> None:
    columns = _columns_with_data([day["figures"] for day in days if day["figures"]])
    table = ListTable("DAY", *columns.values(), right=[*columns.values()])
    for day in days:
        cells = [_format_metric(day["figures"], name) for name in columns]
        if day["figures"] is None:
            cells = ["no data", *[""] * (len(cells) - 1)]
        table.add(day["date"], *cells)
    table.print()


def _print_report_table(rows: Sequence[Item], title: str, *, all_namespaces: bool) -> None:
    columns = _columns_with_data([row["current"] for row in rows])
    strips = all(row["history"] and len(row["history"]) <= _MAX_HISTORY_DAYS for row in rows)
    table = ListTable(
        title,
        *columns.values(),
        *(["HISTORY"] if strips else []),
        flexible=(title,),
        spare=[
            heading for heading in ("RECOVERY", "MISSED", "FAILED") if heading in columns.values()
        ],
        right=[*columns.values()],
    )
    for row in rows:
        table.add(
            _format_name(row, all_namespaces=all_namespaces),
            *(_format_metric(row["current"], name) for name in columns),
            *([_format_daily_uptime(row["history"])] if strips else []),
        )
    table.print("no data")
    if strips and rows:
        print_note("One mark per day:  + up   ! some downtime   X down half or more   . no data")


def _format_daily_uptime(history: Sequence[float | None]) -> Text:
    strip = Text()
    for uptime in history:
        if uptime is None:
            strip.append(".", "dim")
        elif uptime == 1:
            strip.append("+", "green")
        else:
            strip.append(*(("!", "yellow") if uptime > 0.5 else ("X", "red")))
    return strip


def _print_slowing_jobs(rows: Sequence[Item], *, all_namespaces: bool) -> None:
    columns = ("MEAN DURATION", "PREVIOUS", "CHANGE")
    table = ListTable("JOB", *columns, flexible=("JOB",), right=columns)
    name = "mean_duration_ms"
    for row in rows:
        table.add(
            _format_name(row, all_namespaces=all_namespaces),
            _format_metric(row["current"], name),
            _format_metric(row["previous"], name),
            _format_change(name, row["change"][name]),
        )
    table.print()


def _format_name(row: Item, *, all_namespaces: bool) -> str:
    prefix = f"{row['namespace']}/" if all_namespaces and row["namespace"] else ""
    return f"{prefix}{row['name'] or '(no tag)'}{' (deleted)' if row['deleted'] else ''}"
