"""The ``tocsin pools`` commands."""

import sys
from typing import Annotated

import typer

from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.common.groups import create_command_group
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Note, Server, Yes, note_body
from tocsin.cli.display.output import print_json, print_json_lines, print_line, print_note
from tocsin.cli.pools.display import format_limits, print_pool, print_pools
from tocsin.cli.remote.api import call_api, connect, resource_path

app = create_command_group("Limit concurrency and rate across jobs.")

PoolName = Annotated[str, typer.Argument(metavar="NAME", help="Name of the pool.")]

_NONE = "none"


@app.command("list")
def list_pools(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """List the pools with their limits and use."""
    items = call_api(server, "GET", "/pools")["items"]
    if as_json:
        print_json_lines(items)
    else:
        print_pools(items)


@app.command("show")
def show(name: PoolName, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Show a pool with its running and waiting runs."""
    with connect(server) as client:
        pool = client.get(resource_path("pools", name))
        queue = client.get(resource_path("pools", name, "queue"), limit=20)
        if pool.get("paused") and not as_json:
            pool |= client.get(resource_path("pools", name, "pause"))
    if as_json:
        print_json(pool | {"queue": queue})
    else:
        print_pool(pool, queue)


@app.command("set")
def set_pool(
    name: PoolName,
    *,
    concurrency: Annotated[
        str | None,
        typer.Option(metavar="N", help="Attempts that may run at once; 0 pauses the pool."),
    ] = None,
    rate: Annotated[
        str | None,
        typer.Option(metavar="N/UNIT", help="Attempts that may start per second, minute or hour."),
    ] = None,
    burst: Annotated[
        str | None, typer.Option(metavar="N", help="With a rate: attempts that may start together.")
    ] = None,
    max_wait: Annotated[
        str | None,
        typer.Option(metavar="DURATION", help="A longer wait opens an incident; by default 15m."),
    ] = None,
    expire_after: Annotated[
        str | None,
        typer.Option(metavar="DURATION", help="Cancel a run that has waited this long."),
    ] = None,
    description: Annotated[str | None, typer.Option(metavar="TEXT", help="What it is for.")] = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Create a pool, or change the given fields. The value 'none' removes a limit.

    tocsin pools set orders-db --concurrency 1

    tocsin pools set crm-api --rate 10/second
    """
    from tocsin.cli.files.definitions import POOLS, READ_ONLY_FIELDS

    limits = {
        "concurrency": concurrency,
        "rate": rate,
        "burst": burst,
        "max_wait": max_wait,
        "expire_after": expire_after,
    }
    change = {field: _parse_limit(field, text) for field, text in limits.items() if text}
    if rate == _NONE:
        change.setdefault("burst", None)
    if description is not None:
        change["description"] = description
    with connect(server) as client:
        old = client.get_optional(resource_path("pools", name)) or {}
        stored = {key: value for key, value in old.items() if key not in READ_ONLY_FIELDS[POOLS]}
        headers = {"If-Match": f'"{old["version"]}"'} if old else {}
        pool = client.call(
            "PUT", resource_path("pools", name), body=stored | change, headers=headers
        )
    if as_json:
        print_json(pool)
    else:
        print_line(f"{'updated' if old else 'created'} {name}: {format_limits(pool)}")
        if pool.get("paused"):
            print_note(f"it stays paused until 'tocsin pools resume {name}'")


@app.command("pause")
def pause(
    name: PoolName, note: Note = None, server: Server = DEFAULT_SERVER, as_json: AsJson = False
) -> None:
    """Start no more attempts in a pool. 'tocsin apply' does not undo this."""
    pool = call_api(server, "POST", resource_path("pools", name, "pause"), body=note_body(note))
    if as_json:
        print_json(pool)
    else:
        print_line(f"paused {name}: {pool['running']} running, {pool['waiting']} waiting")


@app.command("resume")
def resume(name: PoolName, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """End a pool's pause, or a hold by Retry-After, and release its backlog."""
    pool = call_api(server, "POST", resource_path("pools", name, "resume"))
    if as_json:
        print_json(pool)
    else:
        print_line(f"resumed {name}: {format_limits(pool)}")
    if pool["concurrency"] == 0:
        print_note("nothing starts while its concurrency is 0; raise it with 'tocsin pools set'")


@app.command("purge")
def purge(
    name: PoolName,
    yes: Yes = False,
    note: Note = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Cancel the runs that are waiting for a pool."""
    with connect(server) as client:
        if not yes and sys.stdin.isatty():
            waiting = client.get(resource_path("pools", name))["waiting"]
            if not typer.confirm(f"Cancel the backlog of {name} ({waiting:,} waiting)?", err=True):
                raise CommandFailed("nothing was cancelled")
        result = client.call("POST", resource_path("pools", name, "purge"), body=note_body(note))
    if as_json:
        print_json(result)
    else:
        print_line(f"purged {name}: {result['purged']:,} cancelled")


@app.command("delete")
def delete(name: PoolName, server: Server = DEFAULT_SERVER) -> None:
    """Delete a pool that no job uses."""
    call_api(server, "DELETE", resource_path("pools", name))
    print_line(f"deleted {name}")


def _parse_limit(field: str, text: str) -> str | int | None:
    """Convert a pool limit from the command line to JSON, leaving validation to the server."""
    if text == _NONE:
        return None
    is_count = field in {"concurrency", "burst"} and text.removeprefix("-").isdecimal()
    return int(text) if is_count else text
