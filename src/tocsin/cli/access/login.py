"""The ``login``, ``logout`` and ``whoami`` commands, which save, remove and inspect a key."""

import os
import sys
from typing import Annotated, Any

import typer

from tocsin.cli.access.people import format_roles
from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.common.identity import KEY_VARIABLE, set_identity_options
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.display.output import DetailView, print_json, print_note
from tocsin.cli.remote.api import connect
from tocsin.cli.remote.key_lookup import KeyCandidate, find_explicit_keys
from tocsin.client.logins import saved_key


def login(
    server: Server = DEFAULT_SERVER,
    key: Annotated[
        str | None,
        typer.Option(
            "--key",
            metavar="KEY",
            help="The key. Default: $TOCSIN_KEY, then a prompt or standard input.",
        ),
    ] = None,
    show: Annotated[
        bool, typer.Option("--show", help="Print the saved key for the server and exit.")
    ] = False,
) -> None:
    """Save a key for a server, in a file that only you can read."""
    from tocsin.node.logins import save_key

    if show:
        saved = saved_key(server)
        if saved is None:
            raise CommandFailed(
                f"no key is saved for {server}",
                exit_code=ExitCode.DENIED,
                hint="'tocsin login' saves one.",
            )
        print(saved)
        return
    set_identity_options({"key": key})
    candidate = next(iter(find_explicit_keys()), None) or _prompt_for_key()
    with connect(server, key=candidate) as client:
        session = client.get("/session")
    try:
        path = save_key(client.server, candidate.secret)
    except OSError as error:
        raise CommandFailed(f"the key cannot be saved: {error}") from error
    print_note(f"signed in to {client.server} as {_describe_identity(session)}; saved in {path}")
    if os.environ.get(KEY_VARIABLE) not in {None, "", candidate.secret}:
        print_note(f"Commands use the key in {KEY_VARIABLE} instead, until you unset it.")


def logout(server: Server = DEFAULT_SERVER) -> None:
    """Remove the saved key for a server. The key stays valid."""
    from tocsin.node.logins import forget_key

    print_note("the key is forgotten" if forget_key(server) else f"no key is saved for {server}")


def whoami(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Show the current key and its permissions."""
    with connect(server) as client:
        session = client.get("/session")
    if as_json:
        print_json(session)
        return
    view = DetailView()
    view.add("Server", client.server)
    view.add("User" if session.get("user") else "Key", _describe_identity(session))
    if client.keys:
        view.add("From", client.keys[0].source)
    view.add("Role", format_roles(session["user"]) if "user" in session else session["role"])
    view.add("Namespace", "all" if session["namespace"] == "*" else session["namespace"])
    if session.get("tags") is not None:
        view.add("Tags", ", ".join(session["tags"]))
    view.add("May", ", ".join(session["actions"]))
    view.print()


def _prompt_for_key() -> KeyCandidate:

    if sys.stdin.isatty():
        return KeyCandidate(
            secret=str(typer.prompt("Key", hide_input=True)).strip(),
            source="what you typed",
            unset_hint="type another",
        )
    return KeyCandidate(
        secret=sys.stdin.readline().strip(), source="standard input", unset_hint="send another"
    )


def _describe_identity(session: dict[str, Any]) -> str:
    if user := session.get("user"):
        return f"{user['name']} (single sign-on, {session['role']})"
    key = session.get("key")
    if key is None:
        return "anybody (authentication is off)"
    return f"{key['name']} (tcs_{key['prefix']}_…, {session['role']})"
