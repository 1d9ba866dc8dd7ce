"""``tocsin monitors``."""

import sys
from typing import Annotated, Any

import typer

from tocsin.cli.apply.file import apply_as_monitors
from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.common.groups import Group
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server, one_of
from tocsin.cli.jobs.commands import for_each
from tocsin.cli.monitors.create import create, update
from tocsin.cli.monitors.healthchecks import import_healthchecks
from tocsin.cli.monitors.parameters import MonitorRef, MonitorRefs, monitor_path
from tocsin.cli.monitors.reports import output, reports, transitions

HEALTHS = ("new", "up", "late", "down", "unknown", "paused")

app = typer.Typer(
    cls=Group,
    help="Monitor jobs that run elsewhere.",
    no_args_is_help=True,
    rich_markup_mode="rich",
    context_settings={"help_option_names": ["-h", "--help"]},
)

_READING = "Look"
_WRITING = "Define"
_STEERING = "Steer"


@app.command("list", rich_help_panel=_READING)
def list_monitors(
    *,
    text: Annotated[
        str | None,
        typer.Argument(metavar="TEXT", help="Search name and description.", show_default=False),
    ] = None,
    health: Annotated[
        list[str] | None,
        typer.Option(
            "--health",
            "-s",
            metavar="HEALTH",
            help=f"{', '.join(HEALTHS[:-1])} or {HEALTHS[-1]}; repeatable.",
            autocompletion=one_of(*HEALTHS),
        ),
    ] = None,
    tag: Annotated[
        list[str] | None, typer.Option("--tag", "-t", metavar="TAG", help="Filter by tag.")
    ] = None,
    sort: Annotated[
        str | None,
        typer.Option(
            metavar="name|health",
            help="Sort order; health lists the worst first.",
            autocompletion=one_of("name", "health"),
        ),
    ] = None,
    limit: Annotated[
        int, typer.Option("--limit", "-n", min=1, help="Maximum number of rows.")
    ] = 100,
    everything: Annotated[bool, typer.Option("--all", "-a", help="Show all rows.")] = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List monitors."""
    from tocsin.cli.common.times import now_ms, relative
    from tocsin.cli.display.output import Listing, ago, note, print_json_lines, schedule_words
    from tocsin.cli.monitors import sheets as monitors_sheets
    from tocsin.cli.remote.client import Client

    params = {"text": text, "health": health, "tag": tag, "sort": sort}
    with Client(server) as client:
        monitors = client.pages("/monitors", limit=None if everything else limit, **params)
        if as_json:
            print_json_lines(monitors)
            return
        now = now_ms()
        table = Listing(
            "NAME", "HEALTH", "FOR", "SCHEDULE", "DUE", "LAST REPORT",
            flexible=("SCHEDULE", "NAME"), spare=("LAST REPORT", "SCHEDULE"),
        )  # fmt: skip
        shown = 0
        for monitor in monitors:
            shown += 1
            schedule = monitor.get("schedule")
            table.add(
                monitor["name"],
                monitors_sheets.health(monitor),
                ago(monitor.get("since"), now),
                schedule_words(schedule) if schedule else "",
                relative(monitor.get("due_at"), now),
                relative(monitor.get("last_report_at"), now),
            )
    table.print("there are no such monitors")
    if shown == limit and not everything:
        note(f"the first {limit}; --all shows all")


@app.command(rich_help_panel=_READING)
def show(monitor: MonitorRef, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Show a monitor's schedule, health and live runs."""
    from tocsin.cli.display.output import print_json
    from tocsin.cli.remote.client import Client

    with Client(server) as client:
        found = client.get(monitor_path(monitor))
    if as_json:
        print_json(found)
    else:
        from tocsin.cli.monitors.sheets import print_monitor

        print_monitor(found)


@app.command(rich_help_panel=_READING)
def preview(
    monitor: MonitorRef,
    count: Annotated[
        int, typer.Option("--count", "-n", min=1, max=100, help="Number of expected runs.")
    ] = 10,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Show when a monitor's next runs are expected."""
    from tocsin.cli.display.output import print_json
    from tocsin.cli.jobs.preview import print_preview
    from tocsin.cli.remote.client import Client

    with Client(server) as client:
        found = client.get(monitor_path(monitor))
        schedule = found["schedule"]
        if schedule is None:
            raise CommandFailed(f"{found['name']} has no schedule, so no run is expected")
        if schedule.get("every") and found["due_at"]:
            # An interval counts from the last report.
            schedule |= {"anchor": found["due_at"], "starts_at": found["due_at"]}
        shown = client.call(
            "POST", "/schedules:preview", body={"schedule": schedule, "count": count}
        )
    shown["errors"] = []  # They are about limits of jobs.
    if as_json:
        print_json(shown)
    else:
        print_preview(shown)


app.command(rich_help_panel=_READING)(reports)
app.command(rich_help_panel=_READING)(output)
app.command(rich_help_panel=_READING)(transitions)
app.command(rich_help_panel=_WRITING)(create)
app.command("update", rich_help_panel=_WRITING)(update)
app.command("apply", rich_help_panel=_WRITING)(apply_as_monitors)
app.command("import-healthchecks", rich_help_panel=_WRITING)(import_healthchecks)


@app.command(rich_help_panel=_STEERING)
def pause(
    monitors: MonitorRefs,
    until: Annotated[
        str | None,
        typer.Option(
            metavar="INSTANT", help="Resume automatically: 18:00, 'in 2h', 2026-12-24T18:00:00Z."
        ),
    ] = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Pause monitors: expect no reports and send no alerts."""
    from tocsin.cli.jobs.definition import instant

    body = {} if until is None else {"until": instant("--until", until, None)}
    _on_each(server, monitors, "pause", "paused", body=body, as_json=as_json)


@app.command(rich_help_panel=_STEERING)
def resume(monitors: MonitorRefs, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Resume paused monitors. The next report or deadline sets their health."""
    _on_each(server, monitors, "resume", "resumed", body=None, as_json=as_json)


@app.command(rich_help_panel=_STEERING)
def delete(
    monitors: MonitorRefs,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Skip confirmation.")] = False,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Delete monitors and their history. Asks for confirmation on a terminal."""
    from tocsin.cli.display.output import say
    from tocsin.cli.remote.client import Client

    if not yes and sys.stdin.isatty() and sys.stdout.isatty():
        what = monitors[0] if len(monitors) == 1 else f"{len(monitors)} monitors"
        if not typer.confirm(f"Delete {what}?"):
            raise CommandFailed("nothing was deleted")
    with Client(server) as client:

        def delete_one(ref: str) -> None:
            client.call("DELETE", monitor_path(ref))
            say(f"deleted {ref}")

        for_each(monitors, delete_one)


def _on_each(
    server: str, refs: list[str], action: str, done: str, *, body: Any, as_json: bool
) -> None:
    from tocsin.cli.display.output import print_json
    from tocsin.cli.monitors.sheets import print_saved
    from tocsin.cli.remote.client import Client

    with Client(server) as client:

        def act(ref: str) -> None:
            monitor = client.call("POST", f"{monitor_path(ref)}/{action}", body=body)
            if as_json:
                print_json(monitor)
            else:
                print_saved(done, monitor)

        for_each(refs, act)
