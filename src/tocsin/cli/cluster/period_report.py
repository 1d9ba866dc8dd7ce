"""The period report, as ``tocsin status --since`` prints it."""

from collections.abc import Sequence
from datetime import datetime

from rich.text import Text

from tocsin.cli.common.times import format_time_span, load_zone, now_ms, to_datetime
from tocsin.cli.display.output import Item, ListTable, console, single_line
from tocsin.domain.instant import DAY
from tocsin.domain.wording.phrases import count_noun

_COLUMNS = {
    "due": ("DUE", ""),
    "done": ("DONE", ""),
    "late": ("LATE", "yellow"),
    "not_done": ("NOT DONE", "red"),
    "check": ("CHECK", "yellow"),
    "skipped": ("SKIPPED", ""),
    "in_progress": ("IN PROGRESS", ""),
}
"""Each count's heading, and its style unless it is 0."""

_ALWAYS_SHOWN = ("due", "done", "late", "not_done")


def print_report(report: Item, *, everything: bool) -> None:
    """Print the outages and pauses, the rows, and a line for those that are folded."""
    rows: Sequence[Item] = report["items"]
    for event in report["events"]:
        _print(_describe_event(event, everything=everything))
    if rows:
        _build_table(rows).print()
    for row in (row for row in rows if row["outgrows_interval"]):
        _print(describe_skipping(row, "times"), "yellow")
    if report["next_cursor"]:
        _print(f"These are the first {len(rows):,} rows; --all lists the others")
    clean = report["clean"]
    if clean["rows"] and not everything:
        who = f"{clean['rows']:,} jobs and monitors" if clean["rows"] > 1 else "1 job or monitor"
        if rows or report["events"]:
            who = count_noun(clean["rows"], "other")
        runs = (
            f"all {clean['done']:,} runs" if clean["done"] > 1 else count_noun(clean["done"], "run")
        )
        starting = f", with {clean['in_progress']:,} just due" if clean["in_progress"] else ""
        _print(f"{who} did {runs} on time{starting}", "green")
    if report["at_least"]:
        _print("There was too much to read, so some counts are at least these; narrow the range")
    elif not (report["totals"]["due"] or rows):
        first, last = (to_datetime(report[bound], None) for bound in ("since", "until"))
        _print(f"Nothing was due from {_format(first)} to {_format(last, after=first)}")
    if any(row["listed"] for row in rows):
        _print("`tocsin undone` lists the work to repair or mark", "dim")


def describe_skipping(row: Item, times: str) -> str:
    """Say that a poll has outgrown its interval; ``times`` names those of the range."""
    return (
        f"{row['name']} skipped {row['why']['periods']:,} of its {row['due']:,} {times}, because "
        "its runs outlast its interval; lengthen that, or state `overlap: skip`"
    )


def _print(text: str, style: str = "") -> None:
    console().print(Text(single_line(text), style=style))


def _build_table(rows: Sequence[Item]) -> ListTable:
    names = [name for name in _COLUMNS if name in _ALWAYS_SHOWN or any(own[name] for own in rows)]
    headings = [_COLUMNS[name][0] for name in names]
    table = ListTable("NAME", *headings, "WHY", right=headings, below="WHY", is_last_optional=True)
    for row in rows:
        more = "+" if row["at_least"] else ""
        counts = (
            Text(
                f"{row[name]:,}{more * bool(row[name])}", _COLUMNS[name][1] if row[name] else "dim"
            )
            for name in names
        )
        table.add(row["name"], *counts, single_line(_describe_why(row)))
    return table


def _describe_why(row: Item) -> str:
    parts = []
    if why := row["why"]:
        zone = load_zone(why["timezone"])
        due, own = to_datetime(why["fire_time"], zone), to_datetime(why["fire_time"], None)
        named = "" if due.utcoffset() == own.utcoffset() else f" {why['timezone']}"
        when = f"{_format(due)}{named}"
        parts.append(when if why["periods"] == 1 else f"{why['periods']:,} from {when}")
        if why["started_at"]:
            parts.append(f"started {_format(to_datetime(why['started_at'], zone), after=due)}")
        if row["kind"] == "one_off_jobs":
            parts.append(why["name"])
        if not (why["started_at"] and why["reason"] == "late"):
            parts.append(why["text"])
    if row["down_ms"]:
        parts.append(f"down for {format_time_span(row['down_ms'])}")
    return ", ".join(parts)


def _describe_event(event: Item, *, everything: bool) -> str:
    began = to_datetime(event["since"], None)
    when = f"since {_format(began)}"
    if event["until"]:
        when = f"{_format(began)} to {_format(to_datetime(event['until'], None), after=began)}"
    text = f"Tocsin was down {when}"
    if event["kind"] == "restore":
        text = f"Tocsin was restored, and has no record from {when}"
    elif event["kind"] == "pause":
        by = " by an alert rule" if event["by_rule"] else ""
        note = f' ("{event["note"]}")' if event["note"] else ""
        text = f"Paused{by} {when}{note}, {event['names']}"
    text += f": {event['effect'] or 'no run was affected'}"
    if event["folded"] and not everything:
        text += f"; --all lists its {event['folded']:,} rows"
    return text


def _format(moment: datetime, after: datetime | None = None) -> str:
    """Format a day and an hour. The date is left out within a week, and a repeated day too."""
    if after is not None and after.date() == moment.date():
        return f"{moment:%H:%M}"
    is_recent = now_ms() - moment.timestamp() * 1_000 < 6 * DAY
    return f"{moment:%a %H:%M}" if is_recent else f"{moment:%a} {moment.day} {moment:%b %H:%M}"
