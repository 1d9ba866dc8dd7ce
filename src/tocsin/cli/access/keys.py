"""The ``tocsin keys`` commands, which create, list, rotate and revoke API keys."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated, Any, TypeAlias

import typer

from tocsin.cli.access.direct import write_directly
from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.common.groups import create_command_group
from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    AsJson,
    Server,
    ServerDatabase,
    complete_choices,
)
from tocsin.cli.common.times import format_relative_time, now_ms
from tocsin.cli.display.output import (
    ListTable,
    format_state,
    print_json,
    print_json_lines,
    print_note,
)
from tocsin.cli.jobs.definition import without_none
from tocsin.cli.remote.api import call_api, connect, resource_path
from tocsin.cli.remote.completion import complete_namespaces
from tocsin.domain.access.permissions import GRANTABLE_ACTIONS, Action, Role

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

app = create_command_group("Create, list, rotate and revoke API keys.")

Database: TypeAlias = Annotated[
    str | None,
    typer.Option(
        "--database",
        metavar="URL",
        help="Write directly to this database. Needs no key and no server.",
    ),
]
KeyRef: TypeAlias = Annotated[
    str, typer.Argument(metavar="KEY", help="Id, name or prefix of the key.")
]
Name: TypeAlias = Annotated[
    str, typer.Argument(metavar="NAME", help="A name that identifies who uses the key.")
]


@app.command()
def create(  # noqa: PLR0917  # options, which people give by name
    name: Name,
    role: Annotated[
        str | None,
        typer.Option(
            metavar="ROLE",
            help=f"One of {', '.join(Role)}. Default: the lowest that allows its actions.",
            autocompletion=complete_choices(*Role),
        ),
    ] = None,
    namespace: Annotated[
        str | None,
        typer.Option(
            metavar="NAME",
            help="Namespace of the key, or '*' for all. Default: that of your own key.",
            autocompletion=complete_namespaces,
        ),
    ] = None,
    tag: Annotated[
        list[str] | None, typer.Option(help="Limit the key to jobs with one of these tags.")
    ] = None,
    action: Annotated[
        list[str] | None,
        typer.Option(
            help="Limit the key to these actions of its role.",
            autocompletion=complete_choices(*Action),
        ),
    ] = None,
    expires_in: Annotated[
        str | None, typer.Option(metavar="DURATION", help="Lifetime of the key, such as 90d.")
    ] = None,
    rate_limit: Annotated[
        str | None,
        typer.Option(
            metavar="RATE",
            help="Write limit, such as 100/minute, or off. Default: the server's limit.",
        ),
    ] = None,
    database: Database = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Create a key and print it once."""
    body = {
        "name": name,
        "role": role or _least_privileged_role(action or ()),
        "namespace": namespace,
        "tags": tag or None,
        "actions": action or None,
        "expires_in": expires_in,
        "rate_limit": rate_limit,
    }
    body = without_none(body)
    if database is None:
        key = call_api(server, "POST", "/keys", body=body)
    else:
        key = _create_key_offline(database, body)
    _print_key(key, as_json=as_json)


@app.command()
def recover(
    database: ServerDatabase = None,
    name: Annotated[str, typer.Option(help="Name of the new key.")] = "recovered-admin",
    as_json: AsJson = False,
) -> None:
    """Create an admin key directly in the database. The audit log records it."""
    _print_key(_create_key_offline(database, None, name=name), as_json=as_json)


@app.command("list")
def list_keys(
    everything: Annotated[
        bool, typer.Option("--all", help="Include revoked and expired keys.")
    ] = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List keys."""
    with connect(server) as client:
        keys = [
            key
            for key in client.pages("/keys", limit=None)
            if everything or key["status"] == "active"
        ]
    if as_json:
        print_json_lines(keys)
        return
    now = now_ms()
    table = ListTable(
        *("NAME", "PREFIX", "ROLE", "NAMESPACE", "LIMITED TO", "STATUS", "LAST USED", "EXPIRES"),
        flexible=("LIMITED TO", "NAME"),
        spare=("LAST USED", "EXPIRES"),
    )
    for key in keys:
        table.add(
            key["name"],
            key["prefix"],
            key["role"],
            key["namespace"],
            _format_restrictions(key),
            format_state(key["status"]),
            format_relative_time(key["last_used_at"], now) or "never",
            format_relative_time(key["expires_at"], now) or "never",
        )
    table.print("there are no keys")


@app.command()
def rotate(
    key: KeyRef,
    overlap: Annotated[
        str, typer.Option(metavar="DURATION", help="How long the old secret stays valid.")
    ] = "24h",
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Give a key a new secret, and print it."""
    with connect(server) as client:
        path = f"{_find_key_path(client, key)}/rotate"
        _print_key(client.call("POST", path, body={"overlap": overlap}), as_json=as_json)


@app.command()
def revoke(key: KeyRef, server: Server = DEFAULT_SERVER) -> None:
    """Revoke a key, on every node within seconds."""
    with connect(server) as client:
        client.call("DELETE", _find_key_path(client, key))
    print_note(f"revoked {key}")


def _least_privileged_role(actions: Sequence[str]) -> str:
    """Return the least privileged role that allows all the actions, ignoring unknown actions."""
    requested = set(Action).intersection(actions)
    return next(role.value for role, allowed in GRANTABLE_ACTIONS.items() if requested <= allowed)


def _create_key_offline(database: str | None, fields: Any, *, name: str = "") -> dict[str, Any]:
    from tocsin.node.recovery import make_key

    return write_directly(
        database, "the key", lambda settings: make_key(settings, fields, name=name)
    )


def _find_key_path(client: Client, ref: str) -> str:
    """Return the API path of the key with this id, prefix or name, preferring active keys."""
    keys = list(client.pages("/keys", limit=None))
    prefix = ref.split("_")[1] if ref.startswith("tcs_") else ref
    exact = [key for key in keys if ref == key["id"] or prefix == key["prefix"]]
    named = [key for key in keys if ref == key["name"]]
    found = exact or [key for key in named if key["status"] == "active"] or named
    if not found:
        raise CommandFailed(f"there is no key {ref!r}", exit_code=ExitCode.NOT_FOUND)
    if len(found) > 1:
        raise CommandFailed(
            f"{len(found)} keys are called {ref!r}; name one by its prefix",
            exit_code=ExitCode.CONFLICT,
        )
    return resource_path("keys", found[0]["id"])


def _print_key(key: dict[str, Any], *, as_json: bool) -> None:
    """Print only the secret on standard output, so that it can be piped."""
    if as_json:
        print_json(key)
        return
    where = "all namespaces" if key["namespace"] == "*" else f"namespace {key['namespace']}"
    only = f", only to {', '.join(actions)}" if (actions := key.get("actions")) else ""
    print_note(f"{key['name']}, {key['role']} of {where}{only}; the key is shown this once:")
    print(key["key"])


def _format_restrictions(key: dict[str, Any]) -> str:
    parts = []
    if key["tags"] is not None:
        parts.append(f"tags {', '.join(key['tags'])}")
    if key["actions"] is not None:
        parts.append(", ".join(key["actions"]))
    return "; ".join(parts)
