"""The ``tocsin secrets`` and ``signing`` commands, which manage secrets and the signing key."""

import sys
from pathlib import Path
from typing import Annotated, Any

import typer
from rich.text import Text

from tocsin.cli.common.groups import create_command_group
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.common.times import format_in_zone, format_relative_time, now_ms
from tocsin.cli.display.output import (
    Item,
    ListTable,
    print_json,
    print_json_lines,
    print_line,
    print_note,
)
from tocsin.cli.files.text_input import read_input
from tocsin.cli.remote.api import call_api, connect, resource_path
from tocsin.cli.remote.errors import ApiError
from tocsin.domain.wording.phrases import count_noun

app = create_command_group("Manage the secrets that calls use.")
signing_app = create_command_group("Manage the key that signs calls.")

SecretName = Annotated[str, typer.Argument(metavar="NAME", help="Name of the secret.")]


@app.command("set")
def set_secret(
    name: SecretName,
    *,
    file: Annotated[
        Path | None,
        typer.Option(
            "--file", metavar="FILE", help="Read the value from this file instead.", dir_okay=False
        ),
    ] = None,
    source: Annotated[
        str | None,
        typer.Option(
            "--source",
            metavar="SOURCE",
            help="Let the server read the value: vault:MOUNT/data/PATH#FIELD or file:/PATH.",
        ),
    ] = None,
    overlap: Annotated[
        str | None,
        typer.Option(
            metavar="DURATION", help="For a signing key: how long the previous value also signs."
        ),
    ] = None,
    in_body: Annotated[
        bool | None,
        typer.Option(
            "--in-body/--no-in-body",
            help="Whether a job's body may use it. With this option, an empty value keeps the "
            "stored one.",
        ),
    ] = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Set a secret from a prompt, standard input, a file or an external source.

    A trailing newline is removed.
    """
    if source is not None and file is not None:
        raise typer.BadParameter("give either --source or --file")
    body: dict[str, Any] = {} if in_body is None else {"in_body": in_body}
    if source is not None:
        body["source"] = source
    elif (value := _read_secret_value(name, file, may_keep=bool(body))) or not body:
        body["value"] = value
    if overlap is not None:
        body["overlap"] = overlap
    with connect(server) as client:
        response = client.exchange("PUT", resource_path("secrets", name), body=body)
    result = response.json()
    if as_json:
        print_json(result)
        return
    print(f"{'created' if response.status_code == 201 else 'updated'} {result['name']}")
    print(f"used by {result['used_by']} jobs; write {{{{ secret.{result['name']} }}}}")
    _warn_if_unavailable(result)


@app.command("list")
def list_secrets(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """List the secrets, without their values."""
    items = call_api(server, "GET", "/secrets")["items"]
    if as_json:
        print_json_lines(items)
        return
    source = ["SOURCE"] if any(secret.get("source") for secret in items) else []
    in_body = ["IN BODY"] if any(secret.get("in_body") for secret in items) else []
    table = ListTable(
        "NAME",
        "UPDATED",
        "VERSION",
        "USED BY",
        *in_body,
        *source,
        flexible=("NAME", *source),
        right=("VERSION",),
    )
    for secret in items:
        table.add(
            Text(secret["name"], style="bold"),
            format_relative_time(secret["updated_at"], now_ms()),
            str(secret["version"]),
            ", ".join([count_noun(secret["used_by"], "job"), *secret.get("also_used_by", ())]),
            *(["yes" if secret["in_body"] else "no"] if in_body else []),
            *([Text(secret["source"] or "stored")] if source else []),
        )
    table.print("there are no secrets; `tocsin secrets set NAME` makes one")
    for secret in items:
        _warn_if_unavailable(secret)


@app.command("delete")
def delete_secret(
    name: SecretName,
    force: Annotated[bool, typer.Option("--force", help="Delete it even if jobs use it.")] = False,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Delete a secret that no job uses."""
    try:
        call_api(server, "DELETE", resource_path("secrets", name), params={"force": force or None})
    except ApiError as error:
        error.message = error.message.replace("force=true", "--force")
        raise
    print_line(f"deleted {name}")


@app.command("rekey")
def rekey(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Re-encrypt all secrets with the server's first master key.

    First give the new key to every node, before the old one: on the first line of its key file,
    or as TOCSIN_SECRET_KEY=NEW,OLD if it has none.
    """
    result = call_api(server, "POST", "/secrets:rekey")
    if as_json:
        print_json(result)
        return
    print(f"re-encrypted {result['rekeyed']}; keep the older master keys for your earlier backups")


@signing_app.command("status")
def signing_status(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Show the status of the signing key, without its value."""
    result = call_api(server, "GET", "/signing")
    if as_json:
        print_json(result)
        return
    print(f"version {result['version']}, set {format_in_zone(result['updated_at'], None)}")
    if result["previous_until"] is not None:
        print(_describe_previous(result))
    print(
        "it was shown; `tocsin signing rotate` makes another one"
        if result["shown"]
        else "nobody has seen it yet; `tocsin signing show` shows it once"
    )


@signing_app.command("show")
def show_signing_key(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Show the signing key, once."""
    _print_signing_key("/signing:reveal", {}, server, as_json=as_json)


@signing_app.command("rotate")
def rotate_signing_key(
    overlap: Annotated[
        str, typer.Option(metavar="DURATION", help="How long the previous key also signs.")
    ] = "24h",
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Create a new signing key and print it."""
    _print_signing_key("/signing:rotate", {"overlap": overlap}, server, as_json=as_json)


def _print_signing_key(path: str, body: dict[str, str], server: str, *, as_json: bool) -> None:

    result = call_api(server, "POST", path, body=body or None)
    if as_json:
        print_json(result)
        return
    print(result["secret"])
    if result["previous_until"] is not None:
        print_note(_describe_previous(result))
    print_note("it is not shown again")


def _warn_if_unavailable(secret: dict[str, Any]) -> None:

    if secret.get("error"):
        print_note(f"warning: cannot read {secret['name']}: {secret['error']}")


def _read_secret_value(name: str, file: Path | None, *, may_keep: bool) -> str:
    if file is None and sys.stdin.isatty():
        text = f"Value of {name}" + (" (empty keeps the stored one)" if may_keep else "")
        return str(
            typer.prompt(
                text,
                default="" if may_keep else None,
                show_default=False,
                hide_input=True,
                confirmation_prompt=True,
            )
        )
    return read_input("-" if file is None else str(file)).removesuffix("\n")


def _describe_previous(key: Item) -> str:
    return f"the key before signs as well until {format_in_zone(key['previous_until'], None)}"
