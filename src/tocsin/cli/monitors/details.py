"""Detail and summary views of a monitor."""

import json

from rich.text import Text

from tocsin.cli.common.number_options import add_number_rows
from tocsin.cli.common.times import format_elapsed, format_in_zone, format_relative_time, now_ms
from tocsin.cli.display.condition import add_condition_rows, format_heading, read_condition
from tocsin.cli.display.health import format_health
from tocsin.cli.display.output import (
    DetailView,
    Item,
    console,
    format_schedule,
    format_timestamp,
    print_json,
    single_line,
)
from tocsin.cli.monitors.parameters import DURATIONS

_LABELS = {
    "post_only": "POST only",
    "resume_on_report": "Resume on report",
    "any_host": "Any host",
    "owner": "Owner",
    "mention": "Mention",
    "parent": "Parent",
}
"""The fields that get a row of their own while they are set."""


def print_confirmation(verb: str, monitor: Item, *, as_json: bool) -> None:
    """Print that a monitor was created or changed, with its due time and how to report to it."""
    if as_json:
        print_json(monitor)
        return
    line = Text(f"{verb} ", style="green").append(str(monitor.get("name")), style="bold")
    if description := (monitor.get("schedule") or {}).get("description"):
        line.append(f"  {description}", style="")
    out = console()
    out.print(line, soft_wrap=True)
    if due := monitor.get("due_at"):
        out.print(f"due {format_timestamp(due, now_ms())}", soft_wrap=True)
    if until := monitor.get("paused_until"):
        out.print(f"paused until {format_timestamp(until, now_ms())}", soft_wrap=True)
    if verb == "reported to":
        out.print(Text("health: ").append_text(format_health(monitor)))
    if verb == "created":
        command = f"tocsin exec --monitor {monitor.get('name')} -- COMMAND"
        out.print(f"report with   {command}", markup=False, soft_wrap=True)
        if address := monitor.get("ping_url"):
            request = "a POST to" if monitor.get("post_only") else "a GET of"
            out.print(f"or {request:11}{address}", markup=False, soft_wrap=True)


def print_monitor(monitor: Item) -> None:
    """Print a monitor's state and settings."""
    now = now_ms()
    out = console()
    table = DetailView()
    if condition := read_condition(monitor):
        out.print(format_heading(monitor["name"], condition, now), soft_wrap=True)
        add_condition_rows(table, monitor, condition, now)
        table.add_pause(monitor, now)
    else:
        out.print(_format_plain_heading(monitor, now), soft_wrap=True)
        table.add_pause(monitor, now)
        _add_failure_rows(table, monitor, now)
    for text in filter(None, (monitor.get("title"), monitor.get("description"))):
        out.print(str(text), markup=False)
    out.print()
    schedule = monitor.get("schedule")
    if schedule:
        table.add("Schedule", schedule.get("description") or format_schedule(schedule))
        table.add("", Text(format_schedule(schedule), style="dim"))
    else:
        table.add("Schedule", "none: a missed run cannot be noticed")
    if due := monitor.get("due_at"):
        table.add("Due", format_timestamp(due, now))
        if deadline := monitor.get("deadline_at"):
            table.add("", Text(f"at the latest {format_in_zone(deadline, None)}", style="dim"))
    if until := monitor.get("paused_until"):
        table.add("Paused until", format_timestamp(until, now))
    _add_limit_rows(table, monitor)
    _add_success_rule_rows(table, monitor)
    add_number_rows(table, monitor)
    for label, field in (("Lost", "lost_runs"), ("Running", "runs")):
        for run in monitor.get(field) or ():
            started = format_timestamp(run.get("started_at"), now)
            last_seen = format_relative_time(run.get("heard_at"), now)
            table.add(label, f"since {started}, heard {last_seen}")
            if run.get("run"):
                table.add("", Text(f"run {single_line(run['run'])}", style="dim"))
    if at := monitor.get("last_report_at"):
        duration_ms = monitor.get("last_duration_ms")
        spent = f", a run took {format_elapsed(duration_ms)}" if duration_ms is not None else ""
        table.add("Last report", f"{format_timestamp(at, now)}{spent}")
    _add_other_rows(table, monitor)
    if (slug := monitor.get("slug")) and slug != monitor.get("name"):
        table.add("Slug", single_line(slug))
    if address := monitor.get("ping_url"):
        table.add("Ping URL", str(address))
    table.add_identity(monitor, now)
    table.print()


def _format_plain_heading(monitor: Item, now: int) -> Text:
    title = Text(str(monitor.get("name")), style="bold").append("  ")
    title.append_text(format_health(monitor))
    if monitor.get("since"):
        title.append(f"  since {format_timestamp(monitor['since'], now)}", style="dim")
    return title


def _add_failure_rows(table: DetailView, monitor: Item, now: int) -> None:
    if reason := monitor.get("no_result"):
        table.add("No result", Text(str(reason), style="yellow"))
    if advice := monitor.get("advice"):
        table.add("Advice", Text(str(advice), style="yellow"))
    if missed := monitor.get("missed_since"):
        table.add("Missed", Text(f"every run since {format_timestamp(missed, now)}", style="red"))
    if error := monitor.get("error"):
        table.add("Error", Text(str(error), style="red"))
    if (failures := monitor.get("failures_in_a_row") or 0) > 1:
        table.add("Failures", f"{failures} in a row")


def _add_limit_rows(table: DetailView, monitor: Item) -> None:
    limits = [
        f"{name.replace('_', ' ')} {monitor[name]}"
        for name in (*DURATIONS, "max_reports")
        if monitor.get(name)
    ]
    limits += [
        f"down after {monitor[name]} {name}"
        for name in ("failures", "misses")
        if (monitor.get(name) or 1) > 1
    ]
    if limits:
        table.add("Limits", ", ".join(limits))


def _add_success_rule_rows(table: DetailView, monitor: Item) -> None:
    if monitor.get("accept_unproven"):
        table.add("Unproven runs", "accepted: only starts are checked; reported failures alert")
    if monitor.get("accept_status_1"):
        table.add("Status 1", "normal here: a guarded run that exits with 1 counts as skipped")
    if codes := monitor.get("success_codes"):
        table.add("Success codes", ", ".join(map(str, sorted({0, *codes}))))
    rules = [
        f"{kind}: {', '.join(map(repr, keywords))}"
        for kind in ("failure", "success", "start")
        if (keywords := monitor.get(f"{kind}_keywords"))
    ]
    if unmatched := monitor.get("unmatched"):
        rules.append(f"unmatched: {unmatched}")
    if rules:
        table.add(
            "Keywords (off)" if monitor.get("ignore_keywords") else "Keywords", "; ".join(rules)
        )


def _add_other_rows(table: DetailView, monitor: Item) -> None:
    if entry := monitor.get("entry"):
        table.add("Source", f"{monitor['source']}: {single_line(entry['key'])} ({entry['status']})")
    for name, label in _LABELS.items():
        if value := monitor.get(name):
            table.add(label, "yes" if value is True else str(value))
    if (channels := monitor.get("channels")) is not None:
        table.add("Channels", ", ".join(channels) or "none")
    table.add_links(monitor)
    if tags := monitor.get("tags"):
        table.add("Tags", ", ".join(tags))
    if metadata := monitor.get("metadata"):
        table.add("Metadata", json.dumps(metadata, ensure_ascii=False))
