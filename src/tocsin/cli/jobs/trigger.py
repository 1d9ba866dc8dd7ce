"""The ``tocsin jobs trigger`` command, and the wait for the run that a command has started."""

import time
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any

import typer

from tocsin.cli.common.failure import ExitCode
from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    AllowRepeat,
    AsJson,
    IdempotencyKey,
    Server,
    Wait,
)
from tocsin.cli.display.output import (
    format_run_id,
    print_json,
    print_line,
    print_note,
)
from tocsin.cli.display.retries import print_failed_attempts
from tocsin.cli.jobs.definition import (
    parse_pairs,
    read_json_option,
    without_none,
)
from tocsin.cli.jobs.details import print_result
from tocsin.cli.jobs.downstream import print_chain
from tocsin.cli.jobs.parameters import JobRef
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.errors import errors_with_option_names
from tocsin.cli.remote.job_zones import find_period_zone
from tocsin.cli.remote.repeats import send_after_asking
from tocsin.cli.remote.waiting import outlast_outage

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client


def trigger(
    *,
    job: JobRef,
    body: Annotated[
        str | None,
        typer.Option(
            "--body",
            "-d",
            metavar="JSON|@FILE",
            help="JSON body for this run; @FILE reads a file, @- standard input.",
        ),
    ] = None,
    param: Annotated[
        list[str] | None,
        typer.Option("--param", "-p", metavar="NAME=VALUE", help="Set a parameter; repeatable."),
    ] = None,
    fire_time: Annotated[
        str | None,
        typer.Option(
            "--for", metavar="DATE", help="Run for a past date or time, in the job's time zone."
        ),
    ] = None,
    runner: Annotated[
        list[str] | None,
        typer.Option(metavar="NAME", help="Run only on this one of the job's runners; repeatable."),
    ] = None,
    downstream: Annotated[
        bool,
        typer.Option(
            "--downstream",
            help="Also run the jobs after it. A scheduled job then runs its latest period.",
        ),
    ] = False,
    repeat: AllowRepeat = False,
    wait: Wait = False,
    idempotency_key: IdempotencyKey = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Run a job now, or for a date. Alias: jobs run."""
    payload = {} if body is None else {"body": read_json_option("--body", body)}
    payload |= without_none({"params": parse_pairs("--param", param, "="), "fire_time": fire_time})
    payload |= {"runners": runner} if runner else {}
    headers = {} if idempotency_key is None else {"Idempotency-Key": idempotency_key}
    options = {"fire_time": "--for", "params": "--param", "runners": "--runner"}
    options |= {"body": "--body", "downstream": "--downstream"} if downstream else {}
    with connect(server) as client:
        path = resource_path("jobs", job, *(["chain"] if downstream else []), "trigger")
        with errors_with_option_names(options):
            started = send_after_asking(client, path, repeat=repeat, body=payload, headers=headers)
        show = print_chain if downstream else print_new_execution
        show(client, started, wait=wait, as_json=as_json)


def print_new_execution(
    client: Client, execution: dict[str, Any], *, wait: bool, as_json: bool
) -> None:
    """Print the id of a newly triggered execution.

    With ``wait``, wait for the result and print that instead. Exits with 1 if it was skipped, or
    if the result that was waited for is no success.
    """
    if counts := execution.get("retries"):
        print_note(f"retries scheduled: {counts['started']:,} of {counts['found']:,} runs")
        if counts["left_out"]:
            print_note("the job's queue is full; run this again when these have finished")
    if wait:
        execution = _wait_for_execution(client, execution, notes_end=as_json)
    name, state = execution.get("job_name"), execution.get("state")
    if as_json:
        print_json(execution)
    elif wait:
        print_result(execution, find_period_zone(client, execution))
    elif state == "skipped":
        full = execution.get("reason") == "queue_full"
        why = "its queue is full" if full else "its previous run has not finished"
        print_line(f"skipped {name}: {why}")
    else:
        verb = "queued" if execution.get("queued") else "triggered"
        print_line(f"{verb} {name}: {format_run_id(execution.get('id'))}")
    if state == "skipped" or (wait and state != "succeeded"):
        raise typer.Exit(int(ExitCode.FAILED))


def _wait_for_execution(
    client: Client, execution: dict[str, Any], *, notes_end: bool
) -> dict[str, Any]:
    """Poll an execution until it ends, and return it.

    Failed attempts go to standard error; the last one only with ``notes_end``.
    """
    read = partial(client.get, resource_path("executions", execution["id"]))
    pause_s, printed = 0.05, 0
    while execution.get("finished_at") is None:
        time.sleep(pause_s)
        pause_s = min(pause_s * 1.5, 1.0)
        execution = outlast_outage(read, shown_by=f"tocsin runs show {execution['id']}")
        is_left_out = execution.get("finished_at") and not notes_end
        print_failed_attempts(execution, slice(printed, -1 if is_left_out else None))
        printed = len(execution.get("attempts") or ())
    return execution
