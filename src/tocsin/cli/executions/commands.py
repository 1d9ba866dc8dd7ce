"""``tocsin executions``."""

from typing import Annotated

import typer

from tocsin.cli.common.groups import Group
from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    AsJson,
    ExecutionRef,
    ExecutionRefs,
    Server,
    one_of,
)
from tocsin.cli.executions.tail import tail
from tocsin.cli.jobs.commands import for_each, report_new
from tocsin.cli.jobs.parameters import JobOption, OfJob, one_job

app = typer.Typer(
    cls=Group,
    help="Inspect, cancel and retry executions.",
    no_args_is_help=True,
    rich_markup_mode="rich",
    context_settings={"help_option_names": ["-h", "--help"]},
)

_READING = "Look"
_STEERING = "Steer"


@app.command("list", rich_help_panel=_READING)
def list_executions(
    *,
    job: OfJob = None,
    job_option: JobOption = None,
    tag: Annotated[
        list[str] | None,
        typer.Option("--tag", "-t", metavar="TAG", help="Filter by job tag."),
    ] = None,
    state: Annotated[
        list[str] | None,
        typer.Option(
            "--state",
            "-s",
            metavar="STATE",
            help="pending, claimed, succeeded, failed, cancelled or skipped; repeatable.",
            autocompletion=one_of(
                "pending", "claimed", "succeeded", "failed", "cancelled", "skipped"
            ),
        ),
    ] = None,
    error_kind: Annotated[
        str | None,
        typer.Option(
            metavar="KIND", help="Filter by the last attempt's error: timeout, http_status …"
        ),
    ] = None,
    since: Annotated[
        str | None,
        typer.Option(
            metavar="INSTANT|DURATION",
            help="Earliest fire time: an instant, or 1h for the last hour.",
        ),
    ] = None,
    until: Annotated[
        str | None,
        typer.Option(metavar="INSTANT|DURATION", help="Latest fire time, exclusive."),
    ] = None,
    limit: Annotated[
        int, typer.Option("--limit", "-n", min=1, help="Maximum number of rows.")
    ] = 25,
    everything: Annotated[bool, typer.Option("--all", "-a", help="Show all rows.")] = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List executions, newest first."""
    from tocsin.cli.common.times import now_ms, relative
    from tocsin.cli.display.output import Listing, note, outcome, print_json_lines, took
    from tocsin.cli.jobs.definition import past_instant
    from tocsin.cli.remote.client import Client

    params = {
        "job": one_job(job, job_option),
        "tag": tag,
        "state": state,
        "error_kind": error_kind,
        "since": past_instant("--since", since),
        "until": past_instant("--until", until),
    }
    with Client(server) as client:
        found = client.pages("/executions", limit=None if everything else limit, **params)
        if as_json:
            print_json_lines(found)
            return
        now = now_ms()
        table = Listing(
            "ID", "JOB", "FIRE TIME", "RESULT", "TRIES", "TOOK",
            flexible=("JOB", "RESULT"), spare=("TRIES", "TOOK"), right=("TRIES", "TOOK"),
        )  # fmt: skip
        shown = 0
        for execution in found:
            shown += 1
            table.add(
                execution["id"],
                execution["job_name"],
                relative(execution["fire_time"], now),
                outcome(execution, now),
                str(execution.get("attempt_count") or ""),
                took(execution),
            )
    table.print("there are no such executions")
    if shown == limit and not everything:
        note(f"the newest {limit}; -n or --all show more")


@app.command(rich_help_panel=_READING)
def show(execution: ExecutionRef, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Show an execution with its attempts, timings and last response."""
    from tocsin.cli.display.output import print_json
    from tocsin.cli.remote.client import Client, execution_path

    with Client(server) as client:
        found = client.get(execution_path(execution))
    if as_json:
        print_json(found)
    else:
        from tocsin.cli.jobs.sheets import print_execution

        print_execution(found)


app.command(rich_help_panel=_READING)(tail)


@app.command(rich_help_panel=_STEERING)
def cancel(
    executions: ExecutionRefs, server: Server = DEFAULT_SERVER, as_json: AsJson = False
) -> None:
    """Cancel unfinished executions and abort their calls."""
    from tocsin.cli.display.output import print_json, say
    from tocsin.cli.remote.client import Client, execution_path

    with Client(server) as client:

        def cancel_one(ref: str) -> None:
            ended = client.call("POST", f"{execution_path(ref)}/cancel")
            if as_json:
                print_json(ended)
            else:
                say(f"cancelled {ended.get('job_name')}: execution {ref}")

        for_each(executions, cancel_one)


@app.command(rich_help_panel=_STEERING)
def retry(
    execution: ExecutionRef,
    wait: Annotated[
        bool,
        typer.Option("--wait", "-w", help="Wait for the result, and fail if the execution fails."),
    ] = False,
    idempotency_key: Annotated[
        str | None,
        typer.Option(
            metavar="KEY", help="Repeating the command with this key returns the same execution."
        ),
    ] = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Retry a finished execution as a new one."""
    from tocsin.cli.remote.client import Client, execution_path

    headers = {} if idempotency_key is None else {"Idempotency-Key": idempotency_key}
    with Client(server) as client:
        new = client.call("POST", f"{execution_path(execution)}/retry", headers=headers)
        report_new(client, new, wait=wait, as_json=as_json)
