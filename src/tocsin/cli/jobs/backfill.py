"""The command ``tocsin jobs backfill``."""

import time
from typing import TYPE_CHECKING, Annotated

import typer
from rich.text import Text

from tocsin.cli.common.failure import ExitCode, usage_error
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Note, Server, note_body
from tocsin.cli.common.times import format_in_zone, format_relative_time, load_zone, now_ms
from tocsin.cli.display.output import (
    DetailView,
    Item,
    console,
    error_console,
    format_state,
    print_json,
    print_line,
    print_note,
)
from tocsin.cli.jobs.definition import parse_pairs
from tocsin.cli.jobs.parameters import JobRef
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.errors import errors_with_option_names

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

MAX_FAILURES_SHOWN = 5

_OPTIONS = {"from": "--from", "to": "--to", "params": "--param", "downstream": "--downstream"}


def backfill(
    *,
    job: JobRef,
    start: Annotated[
        str | None,
        typer.Option(
            "--from",
            metavar="DATE",
            help="The first day or time, in the job's time zone: 2026-12-01 or '2026-12-01 08:30'.",
        ),
    ] = None,
    end: Annotated[
        str | None,
        typer.Option("--to", metavar="DATE", help="The last day or time.", show_default="now"),
    ] = None,
    everything: Annotated[
        bool, typer.Option("--all", help="Run all periods, even those that have succeeded.")
    ] = False,
    param: Annotated[
        list[str] | None,
        typer.Option("--param", "-p", metavar="NAME=VALUE", help="Set a parameter; repeatable."),
    ] = None,
    downstream: Annotated[
        bool, typer.Option("--downstream", help="Also run the jobs that wait for these periods.")
    ] = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only list the periods.")] = False,
    wait: Annotated[
        bool, typer.Option("--wait", "-w", help="Wait for the end, and fail unless it succeeds.")
    ] = False,
    cancel: Annotated[
        bool, typer.Option("--cancel", help="Stop the backfill, or give up its failed periods.")
    ] = False,
    note: Note = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Run past periods that have no success. Without --from, show the progress."""
    if start is None and (end is not None or everything or param or downstream or dry_run):
        raise usage_error("--from: is required to start or preview a backfill")
    if cancel and (start is not None or wait):
        raise usage_error("--cancel: cannot be combined with --from or --wait")
    if note is not None and not cancel:
        raise usage_error("--note: goes with --cancel")
    path, params = resource_path("jobs", job, "backfills"), parse_pairs("--param", param, "=")
    request = {
        "from": start,
        "to": end,
        "all": everything,
        "params": params,
        "downstream": downstream,
    }
    followers: dict[str, Item] = {}
    with connect(server) as client, errors_with_option_names(_OPTIONS):
        if dry_run:
            (print_json if as_json else _print_preview)(
                client.call("POST", f"{path}:preview", body=request)
            )
            return
        if cancel:
            found = client.call("POST", f"{path}:cancel", body=note_body(note))
        elif start is not None:
            found = client.call("POST", path, body=request)
        elif (found := next(iter(client.get(path)["items"]), None)) is None:
            print_note(f"{job} has no backfill; start one with --from")
            return
        if wait:
            found = _wait_for_end(client, path, found)
            for name in found["downstream"]:
                path = resource_path("jobs", name, "backfills")
                followers[name] = _wait_for_end(client, path, client.get(path)["items"][0])
    if as_json:
        print_json(found)
    else:
        _print_backfill(job, found)
        for name, one in followers.items():
            print_line(f"{name}: {_describe_progress(one)}")
        if start is not None and found["state"] == "running":
            print_note(f"'tocsin jobs backfill {job}' shows the progress")
    if wait and any(one["state"] != "succeeded" for one in (found, *followers.values())):
        raise typer.Exit(int(ExitCode.FAILED))


def _wait_for_end(client: "Client", path: str, found: Item) -> Item:
    with error_console().status(_describe_progress(found)) as status:
        while found["state"] == "running":
            time.sleep(0.5)
            found = next(one for one in client.get(path)["items"] if one["id"] == found["id"])
            waiting = f"; waiting for {found['waiting_for']}" if found["waiting_for"] else ""
            status.update(_describe_progress(found) + waiting)
    return found


def _print_preview(preview: Item) -> None:
    zone, periods = load_zone(preview["timezone"]), preview["periods"]
    for period in periods:
        print_line(format_in_zone(period, zone))
    if more := preview["total"] - len(periods):
        print_line(f"and {more:,} more")
    reasons = {"succeeded": preview["succeeded"], "unfinished": preview["unfinished"]}
    left_out = ", ".join(f"{count:,} {word}" for word, count in reasons.items() if count)
    summary = f"would run {preview['total']:,} of {_count_periods(preview['scheduled'])}"
    print_line(f"{summary}; left out: {left_out}" if left_out else summary)
    for name, count in preview["downstream"].items():
        print_line(f"and then {_count_periods(count)} of {name}")


def _print_backfill(job: str, found: Item) -> None:
    zone, table = load_zone(found["timezone"]), DetailView()
    out = console()
    out.print(Text(f"Backfill of {job}  ", style="bold").append_text(format_state(found["state"])))
    out.print()
    table.add("From", format_in_zone(found["first"], zone))
    table.add("To", format_in_zone(found["last"], zone))
    if found["params"]:
        table.add("Parameters", ", ".join(map("=".join, found["params"].items())))
    if found["downstream"]:
        table.add("Downstream", ", ".join(found["downstream"]))
    table.add("Progress", _describe_progress(found))
    if found["left_out"]:
        table.add("Left out", f"{_count_periods(found['left_out'])} that other runs cover")
    if period := found["next_period"]:
        label = "Next" if found["state"] == "running" else "Stopped at"
        table.add("Running" if found["execution_id"] else label, format_in_zone(period, zone))
    if found["execution_id"]:
        table.add("", f"execution {found['execution_id']}")
    if found["waiting_for"]:
        table.add("Waiting for", found["waiting_for"])
    failures = found["failures"]
    for index, one in enumerate(failures[:MAX_FAILURES_SHOWN]):
        table.add(
            "" if index else "Failed", f"{format_in_zone(one['fire_time'], zone)}  {one['error']}"
        )
    if len(failures) > MAX_FAILURES_SHOWN:
        table.add("", f"and {len(failures) - MAX_FAILURES_SHOWN} more")
    started = format_relative_time(found["created_at"], now_ms())
    table.add("Started", f"{started} by {found['created_by']}")
    table.print()


def _describe_progress(found: Item) -> str:
    if not found["total"]:
        return "nothing to run"
    text = f"{found['succeeded']:,} of {_count_periods(found['total'])} succeeded"
    others = {"failed": found["failed"], "blocked by a parent": found["blocked"]}
    return ", ".join([text, *(f"{count:,} {words}" for words, count in others.items() if count)])


def _count_periods(count: int) -> str:
    return f"{count:,} period{'' if count == 1 else 's'}"
