"""The ``tocsin sessions`` commands, which list and end the sessions of people."""

from typing import Annotated

import typer

from tocsin.cli.common.groups import create_command_group
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.common.times import format_relative_time, now_ms
from tocsin.cli.display.output import ListTable, print_json, print_json_lines, print_note
from tocsin.cli.remote.api import connect

app = create_command_group("List and end the sessions of people.")


@app.command("list")
def list_sessions(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """List who is signed in."""
    with connect(server) as client:
        sessions = client.call("GET", "/sessions")["items"]
    if as_json:
        print_json_lines(sessions)
        return
    now, table = now_ms(), ListTable("USER", "ADDRESS", "SIGNED IN", "EXPIRES", flexible=("USER",))
    for session in sessions:
        times = (format_relative_time(session[name], now) for name in ("created_at", "expires_at"))
        table.add(session["user"], session["address"], *times)
    table.print("nobody is signed in with a password or through single sign-on")


@app.command()
def end(
    user: Annotated[str, typer.Argument(help="The user's name, such as an email address, or sub.")],
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Sign a user out of every browser. Disable them at the provider first."""
    with connect(server) as client:
        result = client.call("POST", "/sessions:end", body={"user": user})
    if as_json:
        print_json(result)
        return
    count = result["ended"]
    if count:
        noun = "sessions" if count > 1 else "session"
        print_note(f"ended {count} {noun} of {user}")
    else:
        print_note(f"{user} has no session; `tocsin sessions list` shows who has")
    for key in result["keys"]:
        print_note(f"their key {key['name']} stays valid: tocsin keys revoke {key['prefix']}")
