"""The ``tocsin jobs`` commands that list, show, pause and delete existing jobs."""

from typing import Annotated, Any

import typer
from rich.text import Text

from tocsin.cli.apply.file import apply
from tocsin.cli.common.groups import CONTROL_PANEL, READ_PANEL, WRITE_PANEL, create_command_group
from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    AsJson,
    Limit,
    Note,
    Server,
    ShowAll,
    TagFilter,
    Yes,
    complete_choices,
    note_body,
)
from tocsin.cli.common.times import format_relative_time
from tocsin.cli.display.empty_lists import describe_empty_list
from tocsin.cli.display.health import format_health
from tocsin.cli.display.output import (
    Cells,
    Item,
    ListTable,
    format_age,
    format_outcome,
    format_state,
    format_target,
)
from tocsin.cli.jobs.backfill import backfill
from tocsin.cli.jobs.create import create
from tocsin.cli.jobs.details import print_confirmation, print_job
from tocsin.cli.jobs.marks import mark_jobs
from tocsin.cli.jobs.ndjson_import import import_jobs
from tocsin.cli.jobs.parameters import JobRef, JobRefs, OptionalJobRefs
from tocsin.cli.jobs.parents import format_job_schedule
from tocsin.cli.jobs.pause import pause, resume
from tocsin.cli.jobs.periods import periods
from tocsin.cli.jobs.preview import preview
from tocsin.cli.jobs.repair import repair
from tocsin.cli.jobs.stop import confirm_end_of_schedules, stop
from tocsin.cli.jobs.trigger import trigger
from tocsin.cli.jobs.trigger_url import trigger_url
from tocsin.cli.jobs.update import update
from tocsin.cli.jobs.use_defaults import use_defaults
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.conditions import FIRST_NOTE, CellFormatter, list_by_health
from tocsin.cli.remote.lists import Force, OnlyList, Tags, delete_list
from tocsin.cli.remote.operations import (
    is_interactive,
    list_items,
    run_for_each_resource,
    show_with_pause,
)
from tocsin.domain.jobs.health import JobHealth

HEALTHS = tuple(health.value for health in JobHealth)

app = create_command_group("Create, inspect and change jobs.")


def _format_last(job: Item, now: int) -> Text | str:
    return format_outcome(job["last_execution"], now) if job.get("last_execution") else ""


_TERMINAL_COLUMNS: dict[str, CellFormatter] = {
    "SCHEDULE": lambda job, _: format_job_schedule(job),
    "NEXT": lambda job, now: format_relative_time(job.get("next_fire_at"), now),
    "LAST": _format_last,
}


def _format_health_row(job: Item, now: int) -> Cells:
    health = job["health"]
    return (
        job["name"],
        format_health({**health, "health": health["state"]}),
        format_age(health["since"], now),
        format_job_schedule(job),
        format_relative_time(job.get("next_fire_at"), now),
        health["error"] or "",
    )


@app.command("list", rich_help_panel=READ_PANEL)
def list_jobs(
    *,
    text: Annotated[
        str | None, typer.Argument(metavar="TEXT", help="Search name, description and target.")
    ] = None,
    status: Annotated[
        list[str] | None,
        typer.Option(
            "--status",
            "-s",
            metavar="STATUS",
            help="active, paused, completed, cancelled or retired; repeatable.",
            autocompletion=complete_choices(
                "active", "paused", "completed", "cancelled", "retired"
            ),
        ),
    ] = None,
    health: Annotated[
        list[str] | None,
        typer.Option(
            "--health",
            metavar="HEALTH",
            help=f"{', '.join(HEALTHS[:-1])} or {HEALTHS[-1]}; repeatable.",
            autocompletion=complete_choices(*HEALTHS),
        ),
    ] = None,
    tag: TagFilter = None,
    kind: Annotated[
        str | None,
        typer.Option(
            metavar="KIND",
            help="Filter by schedule: cron, oncalendar, every, at or on_demand.",
            autocompletion=complete_choices("cron", "oncalendar", "every", "at", "on_demand"),
        ),
    ] = None,
    last_result: Annotated[
        str | None,
        typer.Option(
            metavar="succeeded|failed",
            help="Filter by last result.",
            autocompletion=complete_choices("succeeded", "failed"),
        ),
    ] = None,
    sort: Annotated[
        str | None,
        typer.Option(
            metavar="FIELD",
            help="name, health, created_at, updated_at, next_fire_at or last_result; prefix - for "
            "descending. health lists the worst first, and shows why.",
        ),
    ] = None,
    limit: Limit = 100,
    everything: ShowAll = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List jobs. Retired ones are shown only with --status retired."""
    shows_health = bool(health) or sort in {"health", "-health"}
    params = {
        "text": text,
        "health": health,
        "include": "health" if shows_health else None,
        "status": status,
        "tag": tag,
        "kind": kind,
        "last_result": last_result,
        "sort": sort,
    }

    most = None if everything else limit
    if not as_json and list_by_health(server, "jobs", params, _TERMINAL_COLUMNS, limit=most):
        return

    def format_row(job: Item, now: int) -> Cells:
        return (
            job["name"],
            format_state(job["status"]),
            format_job_schedule(job),
            format_target(job["target"]),
            format_relative_time(job.get("next_fire_at"), now),
            _format_last(job, now),
        )

    table = ListTable("NAME", "STATUS", "SCHEDULE", "TARGET", "NEXT", "LAST")
    if shows_health:
        table = ListTable("NAME", "HEALTH", "FOR", "SCHEDULE", "NEXT", "CAUSE", below="CAUSE")
    list_items(
        server, "/jobs", params, table, _format_health_row if shows_health else format_row,
        limit=most, as_json=as_json,
        empty_message=describe_empty_list("jobs", params), limit_note=FIRST_NOTE,
    )  # fmt: skip


@app.command(rich_help_panel=READ_PANEL)
def show(job: JobRef, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Show a job's health, schedule, policies and last result."""
    path = resource_path("jobs", job)
    show_with_pause(server, path, print_job, as_json=as_json, is_job=True)


app.command(rich_help_panel=READ_PANEL)(periods)
app.command(rich_help_panel=READ_PANEL)(preview)
app.command(rich_help_panel=WRITE_PANEL)(create)
app.command("update", rich_help_panel=WRITE_PANEL)(update)
app.command("use-defaults", rich_help_panel=WRITE_PANEL)(use_defaults)
app.command(hidden=True)(apply)
app.command("import", hidden=True)(import_jobs)


app.command(rich_help_panel=CONTROL_PANEL)(pause)


@app.command(rich_help_panel=CONTROL_PANEL)
def skip(
    jobs: JobRefs, note: Note = None, server: Server = DEFAULT_SERVER, as_json: AsJson = False
) -> None:
    """Skip the next run of jobs, without an alert."""
    _post_job_action(server, jobs, "skip", "skipping a run of", as_json, body=note_body(note))


@app.command(rich_help_panel=CONTROL_PANEL)
def unskip(jobs: JobRefs, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Undo 'jobs skip' before the scheduled time."""
    _post_job_action(server, jobs, "unskip", "no longer skipping a run of", as_json)


app.command(rich_help_panel=CONTROL_PANEL)(resume)
app.command(rich_help_panel=CONTROL_PANEL)(stop)


@app.command(rich_help_panel=CONTROL_PANEL)
def cancel(
    jobs: JobRefs,
    yes: Yes = False,
    note: Note = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """End the schedule of jobs for good. To end only a run, use 'tocsin jobs stop'.

    Unfinished runs are cancelled too. Definitions and history are kept.
    Asks on a terminal if a job could run again.
    """
    if not yes and is_interactive():
        confirm_end_of_schedules(server, jobs)
    _post_job_action(server, jobs, "cancel", "cancelled", as_json, body=note_body(note))


@app.command(rich_help_panel=CONTROL_PANEL)
def delete(
    jobs: OptionalJobRefs = None,
    *,
    tag: Tags = None,
    force: Force = False,
    dry_run: OnlyList = False,
    yes: Yes = False,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Delete jobs, after a question at a terminal. --tag leaves out those with undone work."""
    delete_list(server, "jobs", jobs, tag, force=force, dry_run=dry_run, yes=yes)


app.command(rich_help_panel=CONTROL_PANEL)(trigger)
app.command(rich_help_panel=CONTROL_PANEL)(backfill)
app.command(rich_help_panel=CONTROL_PANEL)(repair)
app.command("mark", rich_help_panel=CONTROL_PANEL)(mark_jobs)
app.command("trigger-url", rich_help_panel=CONTROL_PANEL)(trigger_url)


def _post_job_action(
    server: str, refs: list[str], action: str, verb: str, as_json: bool, *, body: Any = None
) -> None:

    with connect(server) as client:

        def post_action(ref: str) -> None:
            job = client.call("POST", resource_path("jobs", ref, action), body=body)
            print_confirmation(verb, job, as_json=as_json)

        run_for_each_resource(refs, post_action)
