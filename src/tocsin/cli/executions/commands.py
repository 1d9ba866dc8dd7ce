"""The ``tocsin runs`` commands, which list, show, cancel and retry runs."""

from datetime import tzinfo
from typing import Annotated

import typer

from tocsin.cli.common.groups import CONTROL_PANEL, READ_PANEL, create_command_group
from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    AllowRepeat,
    AsJson,
    ExecutionRef,
    ExecutionRefs,
    ForceEnd,
    IdempotencyKey,
    Limit,
    Note,
    Server,
    ShowAll,
    Wait,
    complete_choices,
    note_body,
)
from tocsin.cli.common.times import format_elapsed, format_relative_time, format_short_time
from tocsin.cli.display.empty_lists import describe_empty_list
from tocsin.cli.display.output import (
    Cells,
    Item,
    ListTable,
    format_outcome,
    format_run_id,
    print_json,
    print_line,
    print_note,
)
from tocsin.cli.executions.logs import logs
from tocsin.cli.executions.tail import tail
from tocsin.cli.jobs.definition import parse_past_time_option
from tocsin.cli.jobs.details import print_execution
from tocsin.cli.jobs.parameters import JobFilter, JobOption, resolve_job_argument
from tocsin.cli.jobs.trigger import print_new_execution
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.errors import errors_with_option_names
from tocsin.cli.remote.job_zones import find_period_zone
from tocsin.cli.remote.operations import NEWEST_NOTE, list_items, run_for_each_resource
from tocsin.cli.remote.repeats import send_after_asking
from tocsin.cli.runners.results import format_memory

app = create_command_group("Inspect, cancel and retry runs.")


@app.command("list", rich_help_panel=READ_PANEL)
def list_executions(
    *,
    job: JobFilter = None,
    job_option: JobOption = None,
    tag: Annotated[
        list[str] | None, typer.Option("--tag", "-t", metavar="TAG", help="Filter by job tag.")
    ] = None,
    state: Annotated[
        list[str] | None,
        typer.Option(
            "--state",
            "-s",
            metavar="STATE",
            help="waiting, running, succeeded, failed, cancelled or skipped. Repeatable.",
            autocompletion=complete_choices(
                "waiting", "running", "succeeded", "failed", "cancelled", "skipped"
            ),
        ),
    ] = None,
    error_kind: Annotated[
        str | None,
        typer.Option(
            metavar="KIND", help="Filter by the last attempt's error: exit, timeout, http_status …"
        ),
    ] = None,
    since: Annotated[
        str | None,
        typer.Option(
            metavar="INSTANT|DURATION",
            help="Earliest scheduled time: an instant, or 1h for the last hour.",
        ),
    ] = None,
    until: Annotated[
        str | None,
        typer.Option(metavar="INSTANT|DURATION", help="Latest scheduled time, exclusive."),
    ] = None,
    limit: Limit = 25,
    everything: ShowAll = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List runs, newest first."""
    params = {
        "job": resolve_job_argument(job, job_option),
        "tag": tag,
        "state": state,
        "error_kind": error_kind,
        "since": parse_past_time_option("--since", since),
        "until": parse_past_time_option("--until", until),
    }

    zones: dict[str, tzinfo | None] = {}

    def format_row(execution: Item, now: int) -> Cells:
        period = format_relative_time(execution["fire_time"], now)
        if past := execution.get("original_fire_time"):
            if (job_id := execution["job_id"]) not in zones:
                with connect(server) as client:
                    zones[job_id] = find_period_zone(client, execution)
            period = format_short_time(past, now, zones[job_id])
        return (
            execution["id"],
            execution["job_name"],
            period,
            format_outcome(execution, now),
            (execution.get("latest_attempt") or {}).get("host") or "",
            str(execution.get("attempt_count") or ""),
            format_elapsed(execution.get("duration_ms")),
            ", ".join(f"{name}={value}" for name, value in execution.get("params", {}).items()),
            format_memory(execution.get("peak_memory_bytes")),
        )

    table = ListTable(
        "ID", "JOB", "SCHEDULED", "RESULT", "HOST", "ATTEMPTS", "TOOK", "PARAMETERS", "MEMORY",
        flexible=("JOB", "RESULT"), spare=("HOST", "ATTEMPTS", "MEMORY", "TOOK"),
        right=("ATTEMPTS", "TOOK", "MEMORY"), below="PARAMETERS", is_last_optional=True,
    )  # fmt: skip
    list_items(
        server, "/executions", params, table, format_row,
        limit=None if everything else limit, as_json=as_json,
        empty_message=describe_empty_list("runs", params), limit_note=NEWEST_NOTE,
    )  # fmt: skip


@app.command(rich_help_panel=READ_PANEL)
def show(execution: ExecutionRef, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Show a run with its attempts, host and the end of its output."""
    with connect(server) as client:
        run = client.get(resource_path("executions", execution))
        if as_json:
            print_json(run)
        else:
            print_execution(run, find_period_zone(client, run))


app.command(rich_help_panel=READ_PANEL)(logs)
app.command(rich_help_panel=READ_PANEL)(tail)


@app.command(rich_help_panel=CONTROL_PANEL)
def cancel(
    executions: ExecutionRefs,
    force: ForceEnd = False,
    note: Note = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Cancel unfinished runs and abort their calls."""
    with connect(server) as client:

        def cancel_one(ref: str) -> None:
            path, params = resource_path("executions", ref, "cancel"), {"force": force or None}
            ended = client.call("POST", path, params=params, body=note_body(note))
            if as_json:
                print_json(ended)
            elif ended.get("state") == "claimed":
                print_line(f"cancelling {ended.get('job_name')}: {format_run_id(ref)}")
                print_note("it ends when its target confirms; --force ends it now")
            else:
                print_line(f"cancelled {ended.get('job_name')}: {format_run_id(ref)}")

        run_for_each_resource(executions, cancel_one)


@app.command(rich_help_panel=CONTROL_PANEL)
def retry(
    *,
    execution: ExecutionRef,
    runner: Annotated[
        list[str] | None,
        typer.Option(metavar="NAME", help="Run on this one of the job's runners; repeatable."),
    ] = None,
    repeat: AllowRepeat = False,
    wait: Wait = False,
    idempotency_key: IdempotencyKey = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Retry a finished run, or each run of a skipped range."""
    headers = {} if idempotency_key is None else {"Idempotency-Key": idempotency_key}
    path, body = resource_path("executions", execution, "retry"), runner and {"runners": runner}
    with connect(server) as client:
        with errors_with_option_names({"runners": "--runner"}):
            new = send_after_asking(client, path, repeat=repeat, body=body or None, headers=headers)
        print_new_execution(client, new, wait=wait, as_json=as_json)
