"""The ``tocsin monitors`` commands that list, show, pause, report to and delete monitors."""

from collections.abc import Mapping
from typing import Annotated, Any

import typer

from tocsin.cli.apply.file import apply_monitors_command
from tocsin.cli.common.failure import CommandFailed, usage_error
from tocsin.cli.common.groups import CONTROL_PANEL, READ_PANEL, WRITE_PANEL, create_command_group
from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    AsJson,
    Limit,
    Note,
    PauseEnd,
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
    format_schedule,
    print_json,
    print_note,
)
from tocsin.cli.jobs.definition import parse_pause_end
from tocsin.cli.jobs.marks import mark_monitor
from tocsin.cli.jobs.preview import print_preview
from tocsin.cli.monitors.create import create, update
from tocsin.cli.monitors.details import print_confirmation, print_monitor
from tocsin.cli.monitors.healthchecks import import_healthchecks
from tocsin.cli.monitors.ndjson_import import import_monitors
from tocsin.cli.monitors.parameters import MonitorRef, MonitorRefs, OptionalMonitorRefs
from tocsin.cli.monitors.reports import output, reports, transitions
from tocsin.cli.remote.api import call_api, connect, resource_path
from tocsin.cli.remote.conditions import FIRST_NOTE, CellFormatter, list_by_health
from tocsin.cli.remote.errors import errors_with_option_names
from tocsin.cli.remote.lists import Force, ListChange, OnlyList, Tags, delete_list
from tocsin.cli.remote.operations import (
    list_items,
    run_for_each_resource,
    show_with_pause,
)

HEALTHS = ("new", "up", "late", "down", "unknown", "paused")

_COLUMNS: dict[str, CellFormatter] = {
    "SCHEDULE": lambda item, _: format_schedule(item["schedule"]) if item["schedule"] else "",
    "DUE": lambda item, now: format_relative_time(item.get("due_at"), now),
    "LAST REPORT": lambda item, now: format_relative_time(item.get("last_report_at"), now),
}

app = create_command_group("Monitor jobs that run elsewhere.")


@app.command("list", rich_help_panel=READ_PANEL)
def list_monitors(
    *,
    text: Annotated[
        str | None, typer.Argument(metavar="TEXT", help="Search name and description.")
    ] = None,
    health: Annotated[
        list[str] | None,
        typer.Option(
            "--health",
            "-s",
            metavar="HEALTH",
            help=f"{', '.join(HEALTHS[:-1])} or {HEALTHS[-1]}; repeatable.",
            autocompletion=complete_choices(*HEALTHS),
        ),
    ] = None,
    tag: TagFilter = None,
    sort: Annotated[
        str | None,
        typer.Option(
            metavar="name|health",
            help="Sort order; health lists the worst first.",
            autocompletion=complete_choices("name", "health"),
        ),
    ] = None,
    limit: Limit = 100,
    everything: ShowAll = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List monitors."""
    params = {"text": text, "health": health, "tag": tag, "sort": sort}
    most = None if everything else limit
    if not as_json and list_by_health(server, "monitors", params, _COLUMNS, limit=most):
        return

    def format_row(monitor: Item, now: int) -> Cells:
        cells = (format_cell(monitor, now) for format_cell in _COLUMNS.values())
        return monitor["name"], format_health(monitor), format_age(monitor["since"], now), *cells

    table = ListTable("NAME", "HEALTH", "FOR", *_COLUMNS)
    list_items(
        server, "/monitors", params, table, format_row,
        limit=most, as_json=as_json,
        empty_message=describe_empty_list("monitors", params), limit_note=FIRST_NOTE,
    )  # fmt: skip


@app.command(rich_help_panel=READ_PANEL)
def show(monitor: MonitorRef, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Show a monitor's schedule, health and live runs."""
    path = resource_path("monitors", monitor)

    def print_with_channels(found: Mapping[str, Any]) -> None:
        print_monitor(found)
        if found.get("channels"):
            for name in call_api(server, "GET", f"{path}/recipients")["missing_channels"]:
                print_note(f"there is no channel {name!r}; see `tocsin channels list`")

    show_with_pause(server, path, print_with_channels, as_json=as_json)


@app.command(rich_help_panel=READ_PANEL)
def preview(
    monitor: MonitorRef,
    count: Annotated[
        int, typer.Option("--count", "-n", min=1, max=100, help="Number of expected runs.")
    ] = 10,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Show when a monitor's next runs are expected."""
    with connect(server) as client:
        found = client.get(resource_path("monitors", monitor))
        schedule = found["schedule"]
        if schedule is None:
            raise CommandFailed(f"{found['name']} has no schedule, so no run is expected")
        if schedule.get("every") and found["due_at"]:
            # An interval counts from the last report.
            schedule |= {"anchor": found["due_at"], "starts_at": found["due_at"]}
        response = client.call(
            "POST", "/schedules:preview", body={"schedule": schedule, "count": count}
        )
    response["errors"] = []  # These errors apply only to jobs.
    if as_json:
        print_json(response)
    else:
        print_preview(response)


app.command(rich_help_panel=READ_PANEL)(reports)
app.command(rich_help_panel=READ_PANEL)(output)
app.command(rich_help_panel=READ_PANEL)(transitions)
app.command(rich_help_panel=WRITE_PANEL)(create)
app.command("update", rich_help_panel=WRITE_PANEL)(update)
app.command("apply", hidden=True)(apply_monitors_command)
app.command("import", hidden=True)(import_monitors)
app.command("import-healthchecks", hidden=True)(import_healthchecks)
app.command("mark", rich_help_panel=CONTROL_PANEL)(mark_monitor)


@app.command(rich_help_panel=CONTROL_PANEL)
def pause(
    monitors: OptionalMonitorRefs = None,
    *,
    until: PauseEnd = None,
    note: Note = None,
    tag: Tags = None,
    force: Force = False,
    dry_run: OnlyList = False,
    yes: Yes = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Pause monitors: expect no reports and send no alerts."""
    body = {} if until is None else {"until": parse_pause_end(until)}
    body |= note_body(note) or {}
    with connect(server) as client:
        change = ListChange.select(
            client,
            "monitors",
            "pause",
            monitors,
            tag,
            fields=body,
            force=force,
            dry_run=dry_run,
            yes=yes,
            as_json=as_json,
        )
        change.report(change.send(body), print_confirmation, as_json=as_json)


@app.command(rich_help_panel=CONTROL_PANEL)
def resume(
    monitors: OptionalMonitorRefs = None,
    *,
    tag: Tags = None,
    force: Force = False,
    dry_run: OnlyList = False,
    yes: Yes = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Resume paused monitors. The next report or deadline sets their health.

    --tag resumes only the monitors that were paused by tag, or in another bulk pause.
    """
    with connect(server) as client:
        change = ListChange.select(
            client,
            "monitors",
            "resume",
            monitors,
            tag,
            force=force,
            dry_run=dry_run,
            yes=yes,
            as_json=as_json,
        )
        change.report(change.send({}), print_confirmation, as_json=as_json)


@app.command(rich_help_panel=CONTROL_PANEL)
def cancel(
    monitors: MonitorRefs,
    run: Annotated[str | None, typer.Option(metavar="ID", help="Only this run.")] = None,
    note: Note = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Stop waiting for live runs, so that they raise no alarm; the program is not stopped."""
    verb = "cancelled the live runs of" if run is None else "cancelled a run of"
    _post_monitor_action(
        server, monitors, "cancel", verb, body=note_body(note), as_json=as_json, run=run
    )


@app.command(rich_help_panel=CONTROL_PANEL)
def trigger(
    monitor: MonitorRef,
    *,
    status: Annotated[
        str | None,
        typer.Option(
            "--status",
            "-s",
            metavar="STATUS",
            help="started, succeeded, failed, heartbeat or log.",
            autocompletion=complete_choices("started", "succeeded", "failed", "heartbeat", "log"),
        ),
    ] = None,
    message: Annotated[
        str | None,
        typer.Option(
            "--message", "-m", metavar="TEXT", help="Kept with the report; of a failure, its error."
        ),
    ] = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Report a run by hand: one that you made yourself, or a failure to test the alerts."""
    if status is None:
        # No default: a user who expects this to start a backup must not mark it as done.
        raise usage_error(
            f"{monitor} runs elsewhere, so Tocsin cannot start it",
            hint=f"Run it:           tocsin exec --monitor {monitor} -- COMMAND\n"
            f"Report manually:  tocsin monitors trigger {monitor} --status succeeded",
        )
    error = (message or "reported by hand") if status == "failed" else None
    body = {"status": status, "message": message, "error": error}
    with errors_with_option_names({"status": "--status", "error": "--message"}):
        _post_monitor_action(
            server, [monitor], "reports", "reported to", body=body, as_json=as_json
        )


@app.command(rich_help_panel=CONTROL_PANEL)
def delete(
    monitors: OptionalMonitorRefs = None,
    *,
    tag: Tags = None,
    dry_run: OnlyList = False,
    yes: Yes = False,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Delete monitors and their history, after a question at a terminal."""
    delete_list(server, "monitors", monitors, tag, dry_run=dry_run, yes=yes)


def _post_monitor_action(
    server: str, refs: list[str], action: str, verb: str, *, body: Any, as_json: bool, **params: Any
) -> None:

    with connect(server) as client:

        def post_action(ref: str) -> None:
            monitor = client.call(
                "POST", resource_path("monitors", ref, action), body=body, params=params
            )
            print_confirmation(verb, monitor, as_json=as_json)

        run_for_each_resource(refs, post_action)
