"""Descriptions of the problems that ``GET /alerting`` and ``GET /attention`` report."""

from collections.abc import Mapping
from itertools import groupby
from typing import Any

from rich.text import Text

from tocsin.cli.common.times import format_relative_time, now_ms
from tocsin.cli.display.output import DetailView, ListTable, console, print_note, single_line
from tocsin.domain.alerts.wording import label_alert_type

LISTED_PER_KIND = 3
LISTED_ITEMS = 20

_STYLES = {"critical": "red", "warning": "yellow"}


def describe_delivery_problems(alerting: Mapping[str, Any]) -> list[str]:
    """Return a message for each alert delivery problem in a ``GET /alerting`` response."""
    problems = []
    if count := alerting["undeliverable_count"]:
        numbers = alerting["undeliverable_incidents"]
        noun = "incident" if count == 1 else "incidents"
        more = f" and {count - len(numbers):,} more" if count > len(numbers) else ""
        problems.append(f"no working channel for {noun} {', '.join(map(str, numbers))}{more}")
    if not alerting["enabled_channels"]:
        problems.append("no channel is enabled, so nobody is notified of failures")
    problems += [
        f"channel {channel['name']} is failing: {channel['error']}"
        for channel in alerting["failing_channels"]
    ]
    return problems


def _remedy_group(problem: Mapping[str, Any]) -> tuple[str, bool, bool]:
    """A part of a component, such as ``NODE/NAMESPACE``, has another remedy than the whole."""
    return problem["kind"], problem["critical"], "/" in problem["name"]


def add_problem_rows(table: DetailView, alerting: Mapping[str, Any]) -> None:
    """Add the first problems of components of each kind, and the remedy for the last of them."""
    label, shown = "Problems", 0
    for _, group in groupby(alerting.get("problems", ()), _remedy_group):
        listed = list(group)[:LISTED_PER_KIND]
        for problem in listed:
            line = single_line(f"{problem['component']} {problem['name']}: {problem['cause']}")
            table.add(label, Text(line, style="red" if problem["critical"] else "yellow"))
            label = ""
        table.add("", Text(single_line(f"Remedy: {listed[-1]['remedy']}"), style="dim"))
        shown += len(listed)
    if more := alerting.get("problem_count", 0) - shown:
        table.add("", f"and {more:,} more; see `tocsin incidents list`")


def print_attention(attention: Mapping[str, Any]) -> None:
    """Print the items of a ``GET /attention`` response, if it has any."""
    if not (items := attention.get("items")):
        return
    columns = "NEEDS ATTENTION", "PROBLEM", "SINCE", "INCIDENT", "ERROR"
    table = ListTable(*columns, flexible=columns[:1], right=("INCIDENT",), below="ERROR")
    now = now_ms()
    for item in items:
        others = len(item["names"]) + item["more"] - 1
        name = "channel " * (item["kind"] == "channel") + "".join(item["names"][:1])
        problem = label_alert_type(item["problem"])
        if item["kind"] == "undone" or (item["count"] > 1 and not others):
            problem += f" ({item['count']:,})"
        if item.get("missed_since"):
            problem = f"missed, before that {problem}"
        if item["kind"] == "incident" and (titles := item.get("titles")):
            name, problem = titles[0], item["severity"]
        handled = [state for state in ("acknowledged", "silenced", "muted") if item[state]]
        style = "dim" if handled else _STYLES.get(item["severity"], "")
        table.add(
            single_line(name + f" and {others:,} more" * (others > 0)),
            Text(", ".join([problem, *handled[:1]]), style=style),
            format_relative_time(item["since"], now),
            str(item["incident"] or ""),
            single_line(item["error"] or ""),
        )
    console().print()
    table.print()
    if more := attention["total"] - len(items):
        print_note(f"and {more:,} more; see `tocsin incidents list` and `tocsin undone`")
