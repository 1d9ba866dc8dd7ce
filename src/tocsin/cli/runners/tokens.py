"""The ``tocsin runners`` commands for enrolment tokens."""

import os
import shlex
from typing import Annotated

import typer

from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.common.times import format_relative_time, now_ms
from tocsin.cli.display.output import ListTable, print_json, print_json_lines, print_note
from tocsin.cli.jobs.definition import split_commas
from tocsin.cli.remote.api import call_api, connect, resource_path
from tocsin.cli.remote.errors import errors_with_option_names
from tocsin.client.logins import is_this_machine

AllowSchedules = Annotated[
    bool,
    typer.Option("--allow-schedules", help="Let the schedules in the runner's file become jobs."),
]


def create_token(
    label: Annotated[
        list[str] | None, typer.Option(help="A label that each runner gets; repeatable.")
    ] = None,
    allow_schedules: AllowSchedules = False,
    expires_in: Annotated[
        str, typer.Option(metavar="DURATION", help="How long it is valid, up to 7d.")
    ] = "1h",
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Print a token with which hosts set themselves up as runners."""
    body = {
        "labels": split_commas(label),
        "allow_schedules": allow_schedules,
        "expires_in": expires_in,
    }
    names = {"labels": "--label", "expires_in": "--expires-in"}
    with errors_with_option_names(names), connect(server) as client:
        made = client.call("POST", "/enrolment-tokens", body=body)
    if as_json:
        print_json(made)
        return
    url = find_url_for_hosts(client.server)
    allow_http = "--allow-http " if url.startswith("http:") and not is_this_machine(url) else ""
    print_note(f"valid for {expires_in}; on each host, run:")
    typer.echo(
        f"  curl -fsSO {shlex.quote(f'{url}/tocsin.pyz')}\n"
        f"  sudo python3 tocsin.pyz runner setup --server {shlex.quote(url)} \\\n"
        f"    {allow_http}--token TOKEN",
        err=True,
    )
    if is_this_machine(url):
        print_note("other hosts cannot reach that address; there, use the server's public URL")
    if allow_schedules:
        print_note("to move its crontabs too, write 'adopt' instead of 'setup'")
    print_note("the token, which is shown once:")
    print(made["token"])


def find_url_for_hosts(server: str) -> str:
    """Return the URL at which hosts reach the server that this command reaches at ``server``.

    In the server's container, the command connects to a loopback address and an inner port, which
    lead nowhere outside. It shares the server's variables there, and so knows the public URL.
    """
    public_url = os.environ.get("TOCSIN_PUBLIC_URL", "").strip().rstrip("/")
    if not (public_url and is_this_machine(server)):
        return server
    from tocsin.node.listening import replace_wildcard

    return replace_wildcard(public_url)


def list_tokens(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """List the enrolment tokens that are valid."""
    tokens = call_api(server, "GET", "/enrolment-tokens")["items"]
    if as_json:
        print_json_lines(tokens)
        return
    table = ListTable("ID", "LABELS", "SCHEDULES", "EXPIRES", flexible=("LABELS",))
    for token in tokens:
        table.add(
            token["id"],
            ", ".join(token["labels"]),
            "allowed" if token["allow_schedules"] else "no",
            format_relative_time(token["expires_at"], now_ms()),
        )
    table.print("there are no valid tokens; create one with 'tocsin runners token'")


def revoke_token(
    token_id: Annotated[str, typer.Argument(metavar="ID", help="From 'tocsin runners tokens'.")],
    server: Server = DEFAULT_SERVER,
) -> None:
    """Revoke an enrolment token. The runners that enrolled with it stay."""
    call_api(server, "DELETE", resource_path("enrolment-tokens", token_id))
    print_note(f"revoked {token_id}")
