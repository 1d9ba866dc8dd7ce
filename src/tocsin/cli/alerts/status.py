"""The problems that ``tocsin status`` prints."""

from collections.abc import Mapping
from itertools import groupby
from typing import Any

from rich.text import Text

from tocsin.cli.common.times import format_relative_time, now_ms
from tocsin.cli.display.output import (
    DetailView,
    ListTable,
    console,
    print_line,
    print_note,
    single_line,
)
from tocsin.domain.components.problem import owner_of_component
from tocsin.domain.wording.phrases import count_noun, list_names
from tocsin.domain.wording.subjects import describe_waiting

LISTED_PER_KIND = 3
LISTED_ITEMS = 20

LEVEL_STYLES = {"critical": "red", "warning": "yellow", "ok": "green"}
"""By an item's severity, or a headline's level."""


def add_headline_rows(table: DetailView, headline: Mapping[str, Any]) -> None:
    """Add the headline of a namespace."""
    style = f"bold {LEVEL_STYLES.get(headline['level'], '')}".strip()
    table.add("State", Text(single_line(headline["title"]), style=style))
    if headline["detail"]:
        table.add("", headline["detail"])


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
    """Add the first problems of components of each kind, and the remedy for the last of them.

    The warnings about a job or monitor are left to the list of what needs attention.
    """
    problems = alerting.get("problems", ())
    own = [item for item in problems if not owner_of_component(f"{item['component']}/")]
    label, shown = "Problems", len(problems) - len(own)
    for _, group in groupby(own, _remedy_group):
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
    """Print the items of a response about what needs attention, if it has any."""
    if not (items := attention.get("items")):
        return
    columns = "NEEDS ATTENTION", "PROBLEM", "SINCE", "INCIDENT", "ERROR"
    table = ListTable(*columns, flexible=columns[:1], right=("INCIDENT",), below="ERROR")
    now = now_ms()
    for item in filter(lambda item: item["kind"] != "paused", items):
        others = len(item["names"]) + item["more"] - 1
        name = list_names(item["names"] or [""], item["more"])
        if item["kind"] == "channel":
            name = f"channel {name}"
        problem = item["label"]
        if item["kind"] == "undone":
            problem += f" ({item.get('undone') or item['count']:,})"
        elif item["count"] > 1 and not others:
            problem += f" ({item['count']:,})"
        if item.get("missed_since"):
            problem = f"missed, before that {problem}"
        if item["kind"] == "incident" and (titles := item.get("titles")):
            name, problem = list_names(titles[:1], others), item["severity"]
        handled = [state for state in ("acknowledged", "silenced") if item[state]]
        if item["muted"]:
            handled.append("alerts off")
        style = "dim" if handled else LEVEL_STYLES.get(item["severity"], "")
        table.add(
            single_line(name),
            Text(", ".join([problem, *handled[:1]]), style=style),
            # A channel's time is that of its last attempt, which would make an outage look new.
            "" if item["kind"] == "channel" else format_relative_time(item["since"], now),
            str(item["incident"] or ""),
            single_line("; ".join(filter(None, [*_describe_effects(item), *_list_errors(item)]))),
        )
    console().print()
    if items[0]["kind"] != "paused":
        table.print()
    if items[-1]["kind"] == "paused":
        print_line(f"{single_line(items[-1]['title'])}; see `tocsin paused`")
    if more := attention["total"] - len(items):
        print_note(f"and {more:,} more; see `tocsin incidents list` and `tocsin undone`")
    elif any(item.get("undone") for item in items):
        print_line("`tocsin undone` lists the undone work.")


def _list_errors(item: Mapping[str, Any]) -> list[str]:
    """Return an item's error, or that of each named subject if they differ."""
    subjects = (item.get("details") or {}).get("subjects", ())
    named = [own for own in subjects if own["name"] in item["names"]]
    errors = {own["name"]: add_last_line(own["error"], own) for own in named}
    if len(set(errors.values())) > 1:
        return [f"{name}: {error}" for name, error in errors.items() if error]
    return [add_last_line(item["error"], named[0] if named else {})]


def add_last_line(error: str | None, subject: Mapping[str, Any]) -> str:
    """Add to an error the end of the output of a subject's command."""
    return ": ".join(filter(None, (error, subject.get("last_line"))))


def _describe_effects(item: Mapping[str, Any]) -> list[str]:
    """Say what a trouble leaves undone, and which jobs wait for it."""
    effects = [describe_waiting(item.get("waiting", ()), item.get("more_waiting", 0))]
    if item.get("undone") and item["kind"] != "undone":
        effects.insert(0, f"{count_noun(item['undone'], 'run')} undone")
    return effects
