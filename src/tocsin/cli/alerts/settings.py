"""The ``tocsin channels``, ``rules``, ``silences``, ``boards`` and ``credentials`` commands."""

from contextlib import suppress
from functools import partial
from typing import Annotated

import typer

from tocsin.cli.alerts.channel_options import create_channel
from tocsin.cli.alerts.display import print_resource_table, warn_if_unselected
from tocsin.cli.common.failure import CommandFailed, usage_error
from tocsin.cli.common.groups import create_command_group, with_more_help
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server, Yes
from tocsin.cli.common.times import format_in_zone, now_ms
from tocsin.cli.display.output import (
    ListTable,
    error_console,
    print_json,
    print_json_lines,
    print_line,
)
from tocsin.cli.remote.api import call_api, connect, resource_path
from tocsin.cli.remote.completion import name_completer
from tocsin.cli.remote.errors import ApiError
from tocsin.cli.remote.operations import is_interactive
from tocsin.domain.duration import parse_duration
from tocsin.domain.instant import format_instant

Name = Annotated[str, typer.Argument(metavar="NAME")]
ChannelName = Annotated[
    str, typer.Argument(metavar="NAME", autocompletion=name_completer("/channels"))
]
File = Annotated[str, typer.Argument(metavar="FILE", help="YAML or JSON; `-` is standard input.")]


def _describe_file(kind: str) -> str:
    from tocsin.cli.alerts.file_help import describe_file

    return describe_file(kind)


def _describe_channel_options() -> str:
    from tocsin.cli.alerts.file_help import describe_channel_options

    return describe_channel_options()


def _build_resource_commands(kind: str, description: str) -> typer.Typer:
    """Create a command group with ``list``, ``show``, ``set`` and ``delete``."""
    app = create_command_group(description)
    collection = f"{kind}s"

    @app.command("list", help=f"List the {kind}s.")
    def list_resources(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:

        items = call_api(server, "GET", f"/{collection}")["items"]
        if as_json:
            print_json_lines(items)
        else:
            print_resource_table(kind, items)

    @app.command("show", help=f"Show a {kind} as JSON.")
    def show(name: Name, server: Server = DEFAULT_SERVER) -> None:
        resource = call_api(server, "GET", resource_path(collection, name))
        print_json(resource)
        warn_if_unselected(name, resource)

    @app.command(
        "set",
        help=f"Create or replace a {kind} from a file.",
        cls=with_more_help(partial(_describe_file, kind)),
    )
    def set_resource(
        name: Name, file: File, server: Server = DEFAULT_SERVER, as_json: AsJson = False
    ) -> None:
        from tocsin.cli.files.definitions import read_document

        body = read_document(file)
        with connect(server) as client:
            response = client.exchange("PUT", resource_path(collection, name), body=body)
        if as_json:
            print_json(response.json())
        else:
            print_line(f"{'created' if response.status_code == 201 else 'updated'} {name}")
            warn_if_unselected(name, response.json())

    def delete(name: Name, server: Server = DEFAULT_SERVER) -> None:
        call_api(server, "DELETE", resource_path(collection, name))
        print_line(f"deleted {name}")

    if kind == "channel":
        app.command("delete")(delete_channel)
    else:
        app.command("delete", help=f"Delete a {kind}.")(delete)
    return app


def delete_channel(
    name: ChannelName,
    *,
    force: Annotated[
        bool, typer.Option("--force", help="Delete it even if rules or monitors name it.")
    ] = False,
    yes: Yes = False,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Delete a channel. Asks for confirmation on a terminal."""
    path, asks = resource_path("channels", name), is_interactive() and not yes
    if is_interactive():
        with suppress(ApiError):  # The deletion reports a key that is refused.
            channels = call_api(server, "GET", "/channels")["items"]
            if [channel["name"] for channel in channels] == [name]:
                _warn(f"{name} is the only channel. Without it, nobody gets alerts.")
    try:
        call_api(server, "DELETE", path, params={"dry_run": True})
    except ApiError as error:
        if error.problem.get("code") != "channel_named" or not (asks or force):
            error.message = error.message.replace("force=true", "--force")
            raise
        if asks:
            _warn(f"{error.message.partition(';')[0]}.")
        force = True
    if asks and not typer.confirm(f"Delete {name}?"):
        raise CommandFailed("nothing was deleted")
    call_api(server, "DELETE", path, params={"force": force or None})
    print_line(f"deleted {name}")


def _warn(text: str) -> None:
    error_console().print(f"Warning: {text}", markup=False, style="yellow")


GROUPS = {
    f"{kind}s": _build_resource_commands(kind, description)
    for kind, description in {
        "channel": "Manage alert channels.",
        "rule": "Route alerts to channels.",
        "silence": "Suppress alerts for a time.",
        "board": "Keep tables of monitors up to date in Slack.",
        "digest": "Send a reliability summary to a channel every week or month.",
        "credential": "Manage OAuth2, cloud and TLS credentials for targets.",
    }.items()
}


GROUPS["channels"].command("create", cls=with_more_help(_describe_channel_options))(create_channel)


@GROUPS["channels"].command("test")
def send_test_notification(name: ChannelName, server: Server = DEFAULT_SERVER) -> None:
    """Send a test through a channel."""
    outcome = call_api(server, "POST", resource_path("channels", name, "test"))
    if not outcome["arrived"]:
        raise CommandFailed(f"the test did not arrive: {outcome['error']}")
    print_line(f"sent a test through {name}")
    warn_if_unselected(name, outcome)


@GROUPS["channels"].command("history")
def channel_history(
    name: ChannelName, server: Server = DEFAULT_SERVER, as_json: AsJson = False
) -> None:
    """Show a channel's recent messages."""
    items = call_api(server, "GET", resource_path("channels", name, "deliveries"))["items"]
    if as_json:
        print_json_lines(items)
        return
    table = ListTable("AT", "EVENT", "INCIDENT", "ERROR", flexible=("ERROR",), right=("INCIDENT",))
    for delivery in items:
        table.add(
            delivery["at"],
            delivery["telling"],
            str(delivery["incident"] or ""),
            delivery["error"] or "",
        )
    table.print("no messages yet")


@GROUPS["silences"].command("end")
def end_silence(name: Name, server: Server = DEFAULT_SERVER) -> None:
    """End a quick silence now."""
    call_api(server, "POST", resource_path("silences", name, "end"))
    print_line(f"ended {name}")


@GROUPS["silences"].command("create")
def create_silence(
    name: Name,
    *,
    duration: Annotated[
        str, typer.Option("--for", metavar="DURATION", help="Duration of the silence.")
    ] = "1h",
    tag: Annotated[
        list[str] | None, typer.Option(help="Only jobs and monitors with this tag.")
    ] = None,
    only: Annotated[
        list[str] | None,
        typer.Option(metavar="NAME", help="Only this job or monitor; `*` matches any characters."),
    ] = None,
    passes: Annotated[
        str | None,
        typer.Option(
            metavar="SEVERITY", help="Lowest severity that is still sent, such as `critical`."
        ),
    ] = None,
    reason: Annotated[
        str | None, typer.Option("--note", "--reason", metavar="TEXT", help="Why it is silenced.")
    ] = None,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Silence alerts for a time, starting now."""
    try:
        ends_at = format_instant(now_ms() // 1_000 * 1_000 + parse_duration(duration))
    except ValueError as error:
        raise usage_error(f"--for: {error}") from None
    body = {
        "when": {"tags": tag or [], "names": only or []},
        "ends_at": ends_at,
        "passes": passes,
        "reason": reason,
    }
    call_api(server, "PUT", resource_path("silences", name), body=body)
    print_line(f"{name} is active until {format_in_zone(ends_at, None)}")
