"""The ``tocsin sources`` commands."""

import sys
from typing import Annotated

import typer
from rich.text import Text

from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.common.groups import create_command_group
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server, Yes
from tocsin.cli.common.times import format_relative_time, now_ms
from tocsin.cli.display.output import (
    DetailView,
    Item,
    ListTable,
    console,
    format_timestamp,
    print_json,
    print_json_lines,
    print_line,
    single_line,
)
from tocsin.cli.remote.api import call_api, resource_path

app = create_command_group("List and delete the other schedulers that Tocsin follows.")

SourceName = Annotated[str, typer.Argument(metavar="NAME", help="Name of the source.")]

_STATUS_STYLES = {"new": "cyan", "online": "green", "silent": "yellow", "offline": "bold red"}


@app.command("list")
def list_sources(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """List the sources with their status, those in most trouble first."""
    sources, now = call_api(server, "GET", "/sources")["items"], now_ms()
    if as_json:
        print_json_lines(sources)
        return
    columns = "NAME", "KIND", "STATUS", "ENTRIES", "WARNINGS", "DOWN", "LAST SEEN"
    table = ListTable(*columns, flexible=("NAME",), right=("ENTRIES", "WARNINGS", "DOWN"))
    for source in sorted(sources, key=lambda source: -source.get("urgency", 0)):
        warnings = len(source["warnings"])
        if source.get("error"):
            warnings += 1
        counts = f"{source['entries']:,}", str(warnings)
        down = f"{source['health']['down']:,}"
        seen = format_relative_time(source["last_seen_at"], now)
        table.add(source["name"], source["kind"], _format_status(source), *counts, down, seen)
    table.print("no sources; one appears when a scheduler first sends its entries")


@app.command("show")
def show(name: SourceName, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Show a source, and the entries that are not fully monitored."""
    source = call_api(server, "GET", resource_path("sources", name))
    if as_json:
        print_json(source)
        return
    console().print(Text(source["name"], style="bold").append("  ") + _format_status(source))
    console().print()
    details = DetailView()
    details.add("Kind", source["kind"])
    details.add("Entries", f"{source['entries']:,}")
    details.add("Monitors", f"tocsin monitors list --tag {source['tag']}")
    details.add("Last seen", format_timestamp(source["last_seen_at"], now_ms()))
    details.add("Instances", f"{len(source['instances'])}, sending every {source['interval']}")
    details.add("Key", source["owner"])
    if error := source.get("error"):
        details.add("Error", Text(single_line(error), style="red"))
    for warning in source["warnings"]:
        line = single_line(f"{warning['key']}: {warning['message']}")
        details.add("Warning", Text(line, style="yellow"))
    details.print()


@app.command("delete")
def delete(name: SourceName, yes: Yes = False, server: Server = DEFAULT_SERVER) -> None:
    """Delete a source, and its monitors with their history. Stop its adapter first."""
    question = f"Delete {name} and all its monitors?"
    if not yes and sys.stdin.isatty() and not typer.confirm(question, err=True):
        raise CommandFailed("nothing was deleted")
    call_api(server, "DELETE", resource_path("sources", name))
    print_line(f"deleted {name}")


def _format_status(source: Item) -> Text:
    return Text(source["status"], style=_STATUS_STYLES.get(source["status"], ""))
