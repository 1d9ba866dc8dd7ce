"""The command ``tocsin jobs backfill``."""

import time
from functools import partial
from typing import TYPE_CHECKING, Annotated

import typer
from rich.text import Text

from tocsin.cli.common.failure import ExitCode, usage_error
from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    AllowRepeat,
    AsJson,
    Note,
    RepeatUncertain,
    Server,
    note_body,
)
from tocsin.cli.common.times import format_in_zone, format_relative_time, load_zone, now_ms
from tocsin.cli.display.output import (
    DetailView,
    Item,
    console,
    error_console,
    format_run_id,
    format_state,
    print_json,
    print_line,
    print_note,
)
from tocsin.cli.jobs.definition import parse_pairs
from tocsin.cli.jobs.parameters import JobRef
from tocsin.cli.jobs.periods import (
    RangeEnd,
    RangeStart,
    count_periods,
    describe_uncertain,
    print_periods,
)
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.errors import errors_with_option_names
from tocsin.cli.remote.repeats import send_after_asking
from tocsin.cli.remote.waiting import outlast_outage

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

MAX_FAILURES_SHOWN = 5
MAX_PERIODS_SHOWN = 10

_OPTIONS = {
    "from": "--from",
    "to": "--to",
    "params": "--param",
    "downstream": "--downstream",
    "repeat_uncertain": "--repeat-uncertain",
}


def backfill(
    *,
    job: JobRef,
    start: RangeStart = None,
    end: RangeEnd = None,
    everything: Annotated[
        bool, typer.Option("--all", help="Also run done, uncertain, waived and unknown periods.")
    ] = False,
    repeat_uncertain: RepeatUncertain = False,
    repeat: AllowRepeat = False,
    param: Annotated[
        list[str] | None,
        typer.Option("--param", "-p", metavar="NAME=VALUE", help="Set a parameter; repeatable."),
    ] = None,
    downstream: Annotated[
        bool, typer.Option("--downstream", help="Also run the jobs that wait for these periods.")
    ] = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only list the periods.")] = False,
    wait: Annotated[
        bool, typer.Option("--wait", "-w", help="Wait, and fail unless it succeeds.")
    ] = False,
    cancel: Annotated[
        bool, typer.Option("--cancel", help="Stop the backfill, or give up its failed periods.")
    ] = False,
    resume: Annotated[bool, typer.Option("--resume", help="Go on after a restore.")] = False,
    note: Note = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Run past periods that are not done. Without --from, show the progress."""
    has_options = everything or repeat_uncertain or param or downstream or dry_run
    if start is None and (end is not None or has_options):
        raise usage_error("--from: is required to start or preview a backfill")
    if cancel and (start is not None or wait):
        raise usage_error("--cancel: cannot be combined with --from or --wait")
    if resume and (start is not None or cancel):
        raise usage_error("--resume: cannot be combined with --from or --cancel")
    if note is not None and not (cancel or resume):
        raise usage_error("--note: goes with --cancel or --resume")
    path, params = resource_path("jobs", job, "backfills"), parse_pairs("--param", param, "=")
    request = {
        "from": start,
        "to": end,
        "all": everything,
        "params": params,
        "downstream": downstream,
        "repeat_uncertain": repeat_uncertain,
    }
    with connect(server) as client, errors_with_option_names(_OPTIONS):
        if dry_run:
            (print_json if as_json else _print_preview)(
                client.call("POST", f"{path}:preview", body=request)
            )
            return
        if cancel or resume:
            action = "cancel" if cancel else "resume"
            found = client.call("POST", f"{path}:{action}", body=note_body(note))
        elif start is not None:
            found = send_after_asking(client, path, repeat=repeat, body=request)
        elif (found := next(iter(client.get(path)["items"]), None)) is None:
            print_note(f"{job} has no backfill; start one with --from")
            return
        if wait:
            found = wait_for_backfill(client, job, found["id"], job, with_children=True)
        children = found["children"]
        if as_json:
            print_json(found)
        else:
            read = partial(_list_periods, client, found)
            periods = outlast_outage(read, shown_by=_progress_command(job)) if wait else read()
            _print_backfill(job, found, children, periods)
            if start is not None and _combine_states(found, children) == "running":
                print_note(f"'{_progress_command(job)}' shows the progress")
    if wait and _combine_states(found, children) != "succeeded":
        raise typer.Exit(int(ExitCode.FAILED))


def wait_for_backfill(
    client: Client, job: str, backfill_id: str, name: str, *, with_children: bool = False
) -> Item:
    """Poll a job's backfill until it ends, and return it. The progress line shows ``name``."""
    path, pause_s = resource_path("jobs", job, "backfills"), 0.05
    with error_console().status(name) as status:
        while True:
            page = outlast_outage(partial(client.get, path), shown_by=_progress_command(name))
            found: Item = {item["id"]: item for item in page["items"]}[backfill_id]
            children = found["children"] if with_children else []
            parts = ({**found, "job_name": name}, *children)
            active = next((part for part in parts if part["state"] == "running"), None)
            if active is None:
                return found
            waiting = f"; waiting for {cause}" if (cause := active.get("waiting_for")) else ""
            status.update(Text(f"{active['job_name']}: {_describe_progress(active)}{waiting}"))
            time.sleep(pause_s)
            pause_s = min(pause_s * 1.5, 1.0)


def _progress_command(job: str) -> str:
    return f"tocsin jobs backfill {job}"


def _list_periods(client: Client, found: Item) -> Item:
    """Return the newest page of the periods in a backfill's range."""
    query = {"from": found["first"], "to": found["last"], "limit": MAX_PERIODS_SHOWN}
    page: Item = client.get(resource_path("jobs", found["job_id"], "periods"), **query)
    return page


def _combine_states(found: Item, children: list[Item]) -> str:
    """Return the state of a backfill as a whole. It succeeds only if its children do."""
    states = [part["state"] for part in (found, *children)]
    unsuccessful = (state for state in states if state != "succeeded")
    return "running" if "running" in states else next(unsuccessful, "succeeded")


def _print_preview(preview: Item) -> None:
    zone, periods = load_zone(preview["timezone"]), preview["periods"]
    for period in periods:
        print_line(format_in_zone(period, zone))
    if more := preview["total"] - len(periods):
        print_line(f"and {more:,} more")
    reasons = {"done or skipped": preview["succeeded"], "unfinished": preview["unfinished"]}
    left_out = ", ".join(f"{count:,} {word}" for word, count in reasons.items() if count)
    summary = f"would run {preview['total']:,} of {count_periods(preview['scheduled'])}"
    print_line(f"{summary}; left out: {left_out}" if left_out else summary)
    for name, count in preview["downstream"].items():
        if count or name not in {blocked["job_name"] for blocked in preview["blocked"]}:
            print_line(f"and then {count_periods(count)} of {name}")
    for blocked in preview["blocked"]:
        periods = count_periods(blocked["periods"])
        print_line(f"blocked: {periods} of {blocked['job_name']}, because {blocked['cause']}")
    if uncertain := preview.get("uncertain"):
        print_line(f"left out: {describe_uncertain(uncertain)}")


def _print_backfill(job: str, found: Item, children: list[Item], periods: Item) -> None:
    zone, table = load_zone(found["timezone"]), DetailView()
    out = console()
    title = Text(f"{'Repair' if found.get('repair') else 'Backfill'} of {job}  ", style="bold")
    out.print(title.append_text(format_state(_combine_states(found, children))))
    out.print()
    table.add("From", format_in_zone(found["first"], zone))
    table.add("To", format_in_zone(found["last"], zone))
    if found["params"]:
        table.add("Parameters", ", ".join(map("=".join, found["params"].items())))
    table.add("Progress", _describe_progress(found))
    if covered := found["left_out"] - found.get("uncertain", 0):
        table.add("Left out", f"{count_periods(covered)} already done, skipped or in progress")
    if uncertain := sum(part.get("uncertain", 0) for part in (found, *children)):
        table.add("" if covered else "Left out", describe_uncertain(uncertain))
    if period := found["next_period"]:
        label = "Next" if found["state"] == "running" else "Stopped at"
        table.add("Running" if found["execution_id"] else label, format_in_zone(period, zone))
    if found["execution_id"]:
        table.add("", format_run_id(found["execution_id"]))
    if found["waiting_for"]:
        table.add("Waiting for", found["waiting_for"])
    listed = {run["id"] for period in periods["items"] for run in period["executions"]}
    unlisted = [failure for failure in found["failures"] if failure["execution_id"] not in listed]
    add_failure_rows(table, {**found, "failures": unlisted}, label="Failed")
    for index, child in enumerate(children):
        result = Text(f"{child['job_name']}: ").append_text(format_result(child))
        table.add("" if index else "Downstream", result)
    started = format_relative_time(found["created_at"], now_ms())
    table.add("Started", f"{started} by {found['created_by']}")
    table.print()
    if periods["items"]:
        out.print()
        print_periods(periods["items"], zone, header=True)
    if periods["next_cursor"]:
        print_note(f"the newest {MAX_PERIODS_SHOWN}; 'tocsin jobs periods {job}' shows more")


def add_failure_rows(table: DetailView, found: Item, *, label: str) -> None:
    """Add a backfill's first failed periods, with their errors, to a detail view."""
    zone, failures = load_zone(found["timezone"]), found["failures"]
    for index, failure in enumerate(failures[:MAX_FAILURES_SHOWN]):
        period = format_in_zone(failure["fire_time"], zone)
        table.add("" if index else label, f"{period}  {failure['error']}")
    if len(failures) > MAX_FAILURES_SHOWN:
        table.add("", f"and {len(failures) - MAX_FAILURES_SHOWN} more")


def format_result(found: Item) -> Text:
    """Summarize a backfill's progress, in the colour of its state."""
    state = found["state"]
    suffix = f" ({state})" if state in {"running", "cancelled"} else ""
    return Text(_describe_progress(found) + suffix, style=format_state(state).style)


def _describe_progress(found: Item) -> str:
    if not found["total"]:
        return "no period ran" if found.get("uncertain") else "skipped: no run was needed"
    text = f"{found['succeeded']:,} of {count_periods(found['total'])} succeeded"
    others = {"failed": found["failed"], "skipped for a parent": found["blocked"]}
    return ", ".join([text, *(f"{count:,} {words}" for words, count in others.items() if count)])
