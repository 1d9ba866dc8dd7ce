"""``tocsin jobs``: the commands on jobs that are already there."""

import sys
import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Annotated, Any

import typer

from tocsin.cli.apply.file import apply
from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.common.groups import Group
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server, one_of
from tocsin.cli.jobs.create import create
from tocsin.cli.jobs.parameters import JobRef, JobRefs
from tocsin.cli.jobs.preview import preview
from tocsin.cli.jobs.stream import import_jobs
from tocsin.cli.jobs.update import update

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

app = typer.Typer(
    cls=Group,
    help="Create, inspect and change jobs.",
    no_args_is_help=True,
    rich_markup_mode="rich",
    context_settings={"help_option_names": ["-h", "--help"]},
)

_READING = "Look"
_WRITING = "Define"
_STEERING = "Steer"


@app.command("list", rich_help_panel=_READING)
def list_jobs(
    *,
    text: Annotated[
        str | None,
        typer.Argument(
            metavar="TEXT",
            help="Search name, description and target.",
            show_default=False,
        ),
    ] = None,
    status: Annotated[
        list[str] | None,
        typer.Option(
            "--status",
            "-s",
            metavar="STATUS",
            help="active, paused, completed or cancelled; repeatable.",
            autocompletion=one_of("active", "paused", "completed", "cancelled"),
        ),
    ] = None,
    tag: Annotated[
        list[str] | None, typer.Option("--tag", "-t", metavar="TAG", help="Filter by tag.")
    ] = None,
    kind: Annotated[
        str | None,
        typer.Option(
            metavar="cron|every|at",
            help="Filter by kind of schedule.",
            autocompletion=one_of("cron", "every", "at"),
        ),
    ] = None,
    last_result: Annotated[
        str | None,
        typer.Option(
            metavar="succeeded|failed",
            help="Filter by last result.",
            autocompletion=one_of("succeeded", "failed"),
        ),
    ] = None,
    sort: Annotated[
        str | None,
        typer.Option(
            metavar="FIELD",
            help="name, created_at, updated_at, next_fire_at or last_result; prefix - for "
            "descending.",
        ),
    ] = None,
    limit: Annotated[
        int, typer.Option("--limit", "-n", min=1, help="Maximum number of rows.")
    ] = 100,
    everything: Annotated[bool, typer.Option("--all", "-a", help="Show all rows.")] = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List jobs."""
    from tocsin.cli.common.times import now_ms, relative
    from tocsin.cli.display.output import (
        Listing,
        note,
        outcome,
        print_json_lines,
        schedule_words,
        state,
        target_words,
    )
    from tocsin.cli.remote.client import Client

    params = {
        "text": text,
        "status": status,
        "tag": tag,
        "kind": kind,
        "last_result": last_result,
        "sort": sort,
    }
    with Client(server) as client:
        jobs = client.pages("/jobs", limit=None if everything else limit, **params)
        if as_json:
            print_json_lines(jobs)
            return
        now = now_ms()
        table = Listing(
            "NAME", "STATUS", "SCHEDULE", "TARGET", "NEXT", "LAST",
            flexible=("TARGET", "SCHEDULE", "NAME"), spare=("TARGET",),
        )  # fmt: skip
        shown = 0
        for job in jobs:
            shown += 1
            table.add(
                job["name"],
                state(job["status"]),
                schedule_words(job["schedule"]),
                target_words(job["target"]),
                relative(job.get("next_fire_at"), now),
                outcome(job["last_execution"], now) if job.get("last_execution") else "",
            )
    table.print("there are no such jobs")
    if shown == limit and not everything:
        note(f"the first {limit}; --all shows all")


@app.command(rich_help_panel=_READING)
def show(job: JobRef, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Show a job with its schedule, policies and last result."""
    from tocsin.cli.display.output import print_json
    from tocsin.cli.remote.client import Client, job_path

    with Client(server) as client:
        found = client.get(job_path(job))
    if as_json:
        print_json(found)
    else:
        from tocsin.cli.jobs.sheets import print_job

        print_job(found)


app.command(rich_help_panel=_READING)(preview)
app.command(rich_help_panel=_WRITING)(create)
app.command("update", rich_help_panel=_WRITING)(update)
app.command(rich_help_panel=_WRITING)(apply)
app.command("import", rich_help_panel=_WRITING)(import_jobs)


@app.command(rich_help_panel=_STEERING)
def pause(jobs: JobRefs, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Pause jobs and cancel their pending executions."""
    _on_each(server, jobs, "pause", "paused", as_json)


@app.command(rich_help_panel=_STEERING)
def resume(jobs: JobRefs, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Resume paused jobs. Fires missed during the pause do not run."""
    _on_each(server, jobs, "resume", "resumed", as_json)


@app.command(rich_help_panel=_STEERING)
def cancel(jobs: JobRefs, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Cancel jobs and their pending executions. Definitions and history are kept."""
    _on_each(server, jobs, "cancel", "cancelled", as_json)


@app.command(rich_help_panel=_STEERING)
def delete(
    jobs: JobRefs,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Skip confirmation.")] = False,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Delete jobs. Asks for confirmation on a terminal."""
    from tocsin.cli.display.output import say
    from tocsin.cli.remote.client import Client, job_path

    if not yes and sys.stdin.isatty() and sys.stdout.isatty():
        what = jobs[0] if len(jobs) == 1 else f"{len(jobs)} jobs"
        if not typer.confirm(f"Delete {what}?"):
            raise CommandFailed("nothing was deleted")
    with Client(server) as client:

        def delete_one(ref: str) -> None:
            client.call("DELETE", job_path(ref))
            say(f"deleted {ref}")

        for_each(jobs, delete_one)


@app.command(rich_help_panel=_STEERING)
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
    """Run a job now, without changing its schedule. Alias: jobs run."""
    from tocsin.cli.jobs.definition import read_json
    from tocsin.cli.remote.client import Client, job_path

    sent = {} if body is None else {"body": read_json("--body", body)}
    headers = {} if idempotency_key is None else {"Idempotency-Key": idempotency_key}
    with Client(server) as client:
        path = f"{job_path(job)}/trigger"
        execution = client.call("POST", path, body=sent, headers=headers)
        report_new(client, execution, wait=wait, as_json=as_json)


def report_new(client: "Client", execution: dict[str, Any], *, wait: bool, as_json: bool) -> None:
    """Tell about an execution that was just asked for, or about its end where ``wait`` says so.

    Raises ``CommandFailed`` where it was waited for and did not succeed.
    """
    from tocsin.cli.display.output import print_json, say
    from tocsin.cli.jobs.sheets import print_execution

    if wait:
        execution = wait_for_end(client, execution)
    if as_json:
        print_json(execution)
    elif wait:
        print_execution(execution)
    else:
        say(f"triggered {execution.get('job_name')}: execution {execution.get('id')}")
    if wait and execution.get("state") != "succeeded":
        raise typer.Exit(int(ExitCode.FAILED))


def wait_for_end(client: "Client", execution: dict[str, Any]) -> dict[str, Any]:
    """The same execution once it has ended."""
    from tocsin.cli.remote.client import execution_path

    pause_s = 0.05
    while execution.get("finished_at") is None:
        time.sleep(pause_s)
        pause_s = min(pause_s * 1.5, 1.0)
        execution = client.get(execution_path(execution["id"]))
    return execution


def for_each(refs: Sequence[str], act: Callable[[str], None]) -> None:
    """Do it to each, going on where one is refused.

    Raises ``CommandFailed`` at the end where any was refused; with the code of all if it is one.
    """
    failures: list[tuple[str, CommandFailed]] = []
    for ref in refs:
        try:
            act(ref)
        except CommandFailed as failure:
            if failure.exit_code is ExitCode.UNREACHABLE or len(refs) == 1:
                raise
            failures.append((ref, failure))
    if failures:
        codes = {failure.exit_code for _, failure in failures}
        raise CommandFailed(
            f"{len(failures)} of {len(refs)} failed",
            exit_code=codes.pop() if len(codes) == 1 else ExitCode.FAILED,
            details=[f"{ref}: {failure.message}" for ref, failure in failures],
        )


def _on_each(server: str, refs: list[str], action: str, done: str, as_json: bool) -> None:
    from tocsin.cli.display.output import print_json
    from tocsin.cli.jobs.sheets import print_saved
    from tocsin.cli.remote.client import Client, ServerRefused, job_path

    with Client(server) as client:

        def act(ref: str) -> None:
            try:
                job = client.call("POST", f"{job_path(ref)}/{action}")
            except ServerRefused as refused:
                if action == "resume" and refused.problem.get("code") == "wrong_status":
                    refused.hint = (
                        f"'tocsin jobs update {ref} --every 1h' gives it a new schedule, "
                        "--cron and --at do as well."
                    )
                raise
            if as_json:
                print_json(job)
            else:
                print_saved(done, job)

        for_each(refs, act)
