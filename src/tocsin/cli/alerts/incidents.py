"""The ``tocsin incidents`` commands, which inspect and handle incidents."""

from typing import Annotated, Any

import typer
from rich.text import Text

from tocsin.cli.alerts.display import print_incident, print_timeline
from tocsin.cli.alerts.status import add_last_line
from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.common.groups import create_command_group
from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    AllowRepeat,
    AsJson,
    Note,
    RepeatUncertain,
    Server,
    note_body,
)
from tocsin.cli.common.times import format_in_zone, now_ms
from tocsin.cli.display.output import (
    ListTable,
    format_age,
    print_json,
    print_json_lines,
    print_line,
    single_line,
)
from tocsin.cli.jobs.periods import describe_uncertain
from tocsin.cli.remote.api import call_api, connect, resource_path
from tocsin.cli.remote.completion import complete_open_incidents
from tocsin.cli.remote.errors import errors_with_option_names
from tocsin.cli.remote.repeats import send_after_asking

app = create_command_group("Inspect, acknowledge, silence, retry and close incidents.")

IncidentRef = Annotated[
    str,
    typer.Argument(
        metavar="NUMBER",
        help="Number or id of the incident.",
        autocompletion=complete_open_incidents,
    ),
]


@app.command("list")
def list_incidents(
    every: Annotated[bool, typer.Option("--all", "-a", help="Include closed incidents.")] = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List the open incidents, newest first."""
    params = {"open": None if every else "true"}
    with connect(server) as client:
        items = list(client.pages("/incidents", limit=100 if every else None, **params))
        if not (items or as_json):
            client.note_other_namespaces()
    if as_json:
        print_json_lines(items)
        return
    now = now_ms()
    table = ListTable(
        "NO.", "SUBJECT", "SINCE", "STATE", "CAUSE", flexible=("CAUSE", "SUBJECT"), right=("NO.",)
    )
    for incident in items:
        style = (
            "dim"
            if incident["closed_at"]
            else "bold red"
            if incident["severity"] == "critical"
            else ""
        )
        first = incident["subjects"][0] if incident["subjects"] else {}
        reason = add_last_line(first.get("error"), first) or first.get("label", "")
        if first.get("missed_since"):
            reason = f"missed; before that: {reason}"
        table.add(
            str(incident["number"]),
            Text(incident["title"], style=style),
            format_age(incident["opened_at"], now),
            "closed"
            if incident["closed_at"]
            else "acknowledged"
            if incident.get("acknowledged_until")
            else "open",
            single_line(reason),
        )
    table.print("there are no incidents" if every else "no incident is open")


@app.command("show")
def show(ref: IncidentRef, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Show what is down in an incident and why, and its timeline."""
    with connect(server) as client:
        incident = client.get(resource_path("incidents", ref))
        timeline = client.get(resource_path("incidents", ref, "timeline"))
    if as_json:
        print_json({**incident, "timeline": timeline})
        return
    print_incident(incident)
    print_timeline(timeline)


@app.command("acknowledge")
def acknowledge(ref: IncidentRef, note: Note = None, server: Server = DEFAULT_SERVER) -> None:
    """Acknowledge an incident (short: ack), which stops reminders and escalations for a day."""
    incident = _post_action(server, ref, "acknowledge", note_body(note))
    print_line(f"acknowledged incident {incident['number']}: {incident['title']}")


@app.command("close")
def close(ref: IncidentRef, note: Note = None, server: Server = DEFAULT_SERVER) -> None:
    """Close an incident. Another failure opens a new one."""
    incident = _post_action(server, ref, "close", note_body(note))
    print_line(f"closed incident {incident['number']}: {incident['title']}")
    for subject in incident.get("subjects", ()):
        if subject["paused_by_rule"]:
            print_line(f"{subject['name']} stays paused until you resume it")


@app.command("accept")
def accept(ref: IncidentRef, note: Note = None, server: Server = DEFAULT_SERVER) -> None:
    """Accept the unproven runs of an incident's monitors, or their exit status 1."""
    result = _post_action(server, ref, "accept", note_body(note))
    if not result["accepted"]:
        raise CommandFailed(
            f"incident {ref} has no monitor with an open warning about unproven runs",
            hint="acknowledge or close it, or run 'tocsin monitors update NAME --accept-unproven'",
        )
    monitors = "1 monitor" if result["accepted"] == 1 else f"{result['accepted']:,} monitors"
    if result.get("setting") == "accept_status_1":
        print_line(f"status 1 is normal for {monitors}; such runs count as skipped now")
    else:
        print_line(f"accepted the unproven runs of {monitors}; only starts are checked now")
    if result["more"]:
        print_line("more remain; run this again")


@app.command("silence")
def silence(
    ref: IncidentRef,
    duration: Annotated[
        str, typer.Option("--for", metavar="DURATION", help="How long; up to 7d.")
    ] = "1h",
    reason: Annotated[
        str | None, typer.Option("--note", "--reason", metavar="TEXT", help="Why it is silenced.")
    ] = None,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Silence the alerts of everything that is down in an incident."""
    body = {"duration": duration, "reason": reason}
    for created in _post_action(server, ref, "silence", body)["items"]:
        print_line(f"silenced until {format_in_zone(created['ends_at'], None)}: {created['name']}")


@app.command("retry")
def retry(
    *,
    ref: IncidentRef,
    latest: Annotated[bool, typer.Option("--latest", help="Only each job's last failure.")] = False,
    interval: Annotated[
        str, typer.Option(metavar="DURATION", help="Time between two retries; up to 1m.")
    ] = "1s",
    repeat_uncertain: RepeatUncertain = False,
    repeat: AllowRepeat = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only count them.")] = False,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Retry the runs that failed or were missed in an incident, oldest first."""
    body = {
        "latest_only": latest,
        "interval": interval,
        "dry_run": dry_run,
        "repeat_uncertain": repeat_uncertain,
    }
    options = {"repeat_uncertain": "--repeat-uncertain"}
    with connect(server) as client, errors_with_option_names(options):
        path = resource_path("incidents", ref, "retry")
        result = send_after_asking(client, path, repeat=repeat, body=body)
    if dry_run:
        print_line(f"to retry: {result['found']:,} (at most once: {result['at_most_once']:,})")
        if uncertain := result.get("uncertain"):
            print_line(f"left out: {describe_uncertain(uncertain)}")
    else:
        print_line(f"retries scheduled: {result['started']:,}, one every {interval}")
    if result["left_out"]:
        print_line(f"not scheduled (full queue or changed schedule): {result['left_out']:,}")
    if result["more"] or result["left_out"]:
        print_line("more remain; run this again when these have finished")


def _post_action(server: str, ref: str, action: str, body: Any = None) -> Any:
    return call_api(server, "POST", resource_path("incidents", ref, action), body=body)
