"""The ``tocsin audit`` command, which lists the audit log."""

from typing import Annotated

import typer

from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Limit, Server, ShowAll
from tocsin.cli.display.output import Cells, Item, ListTable
from tocsin.cli.jobs.definition import parse_past_time_option
from tocsin.cli.remote.operations import NEWEST_NOTE, list_items


def audit(
    *,
    actor: Annotated[
        str | None, typer.Option(metavar="NAME", help="Only changes by this key or user.")
    ] = None,
    action: Annotated[
        str | None,
        typer.Option(
            "--action", metavar="ACTION", help="Such as job.pause, or job for all actions on jobs."
        ),
    ] = None,
    subject: Annotated[
        str | None, typer.Option(metavar="NAME", help="Only changes to what has this name or id.")
    ] = None,
    since: Annotated[
        str | None,
        typer.Option(metavar="TIME", help="Earliest time: an instant, or 1h for the last hour."),
    ] = None,
    until: Annotated[
        str | None, typer.Option(metavar="TIME", help="Latest time, exclusive.")
    ] = None,
    limit: Limit = 25,
    everything: ShowAll = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List who changed what, newest first.

    With --json, each entry has the values before and after the change.
    """
    params = {
        "actor": actor,
        "action": action,
        "subject": subject,
        "since": parse_past_time_option("--since", since),
        "until": parse_past_time_option("--until", until),
    }
    table = ListTable(
        "AT",
        "NAMESPACE",
        "ACTOR",
        "ACTION",
        "RESOURCE",
        flexible=("ACTOR", "NAMESPACE", "RESOURCE"),
    )
    list_items(
        server, "/audit", params, table, _format_row,
        limit=None if everything else limit, as_json=as_json,
        empty_message="there are no such entries", limit_note=NEWEST_NOTE,
    )  # fmt: skip


def _format_row(entry: Item, _now: int) -> Cells:
    actor, subject = (
        party["name"] or party["id"] or party["type"]
        for party in (entry["actor"], entry["subject"])
    )
    return f"{entry['at'][:19]}Z", entry["namespace"], actor, entry["action"], subject
