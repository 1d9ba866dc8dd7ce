"""The command ``tocsin paused``."""

from typing import Annotated

import typer

from tocsin.cli.common.failure import CommandFailed, ExitCode, usage_error
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.common.times import format_relative_time, now_ms
from tocsin.cli.display.output import (
    Item,
    ListTable,
    format_age,
    print_json_lines,
    print_line,
    print_note,
    single_line,
)
from tocsin.cli.remote.api import connect

MAX_LISTED = 1_000


def paused(
    *,
    names: Annotated[
        list[str] | None,
        typer.Argument(metavar="NAME...", help="Only these jobs, monitors and silences."),
    ] = None,
    intended: Annotated[
        bool, typer.Option("--intended", help="Stop listing them until their next pause.")
    ] = False,
    everything: Annotated[
        bool, typer.Option("--all", help="With --intended: all that are listed.")
    ] = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List what has been paused or silenced for over a week, or mark it as intended."""
    if intended and bool(names) == everything:
        raise usage_error("--intended: give either the names of some pauses, or --all")
    with connect(server) as client:
        found = client.get("/pauses", limit=MAX_LISTED)
        if names:
            found = _select(found, names)
        if intended:
            body = {"ids": [pause["id"] for pause in found["items"]]} if names else {"all": True}
            found = client.call("POST", "/pauses:confirm", body=body)
    if as_json:
        print_json_lines(found["items"])
    elif intended and found["items"]:
        for pause in found["items"]:
            print_line(f"intended: {pause['kind']} {pause['name']}")
    else:
        _print_pauses(found["items"])
    if more := found["total"] - len(found["items"]):
        print_note(f"and {more:,} more")


def _select(found: Item, names: list[str]) -> Item:
    wanted = {name.lower() for name in names}
    items = [pause for pause in found["items"] if pause["name"] in wanted]
    if missing := sorted(wanted - {pause["name"] for pause in items}):
        raise CommandFailed(
            f"{single_line(missing[0])} is not among the long pauses; `tocsin paused` lists them",
            exit_code=ExitCode.NOT_FOUND,
        )
    return {"items": items, "total": len(items)}


def _print_pauses(pauses: list[Item]) -> None:
    table, now = ListTable("NAME", "KIND", "PAUSED FOR", "ENDS", flexible=("NAME",)), now_ms()
    for pause in pauses:
        end = format_relative_time(pause["until"], now) or "never"
        table.add(pause["name"], pause["kind"], format_age(pause["since"], now), end)
    table.print("nothing has been paused for over a week, unless that is intended")
    if pauses:
        print_note("Resume them, or run `tocsin paused --intended` with names or --all.")
