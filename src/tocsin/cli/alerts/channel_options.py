"""The ``tocsin channels create`` command, which creates a channel from options."""

import json
from collections.abc import Mapping, Sequence
from typing import Annotated, Any

import typer

from tocsin.cli.alerts.display import warn_if_unselected
from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.identity import get_identity_option
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.display.output import print_json, print_line, print_note
from tocsin.cli.remote.api import connect
from tocsin.cli.remote.completion import complete_channel_kinds
from tocsin.cli.remote.errors import errors_with_option_names


def create_channel(
    name: Annotated[str, typer.Argument(metavar="NAME", help="Unique name.")],
    *,
    kind: Annotated[
        str,
        typer.Option(
            "--kind",
            metavar="KIND",
            help="Such as slack, email or pagerduty.",
            autocompletion=complete_channel_kinds,
        ),
    ] = "webhook",
    url: Annotated[
        str | None, typer.Option("--url", metavar="URL", help="Short for --set url=URL.")
    ] = None,
    settings: Annotated[
        list[str] | None,
        typer.Option(
            "--set",
            metavar="NAME=VALUE",
            help="A setting of the kind; repeatable, also for the items of a list.",
        ),
    ] = None,
    default: Annotated[
        bool | None,
        typer.Option(
            "--default/--no-default",
            help="Send it the alerts that name no channel. The first channel is a default one.",
            show_default=False,
        ),
    ] = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Create a channel from options."""
    pairs = [*(settings or ()), *([] if url is None else [f"url={url}"])]
    options = {"kind": "--kind", "settings": "--set", "settings.url": "--url"}
    with connect(server) as client, errors_with_option_names(options):
        forms = {
            setting["name"]: setting["form"]
            for item in client.call("GET", "/channel-kinds")["items"]
            if item["kind"] == kind
            for setting in item["settings"]
        }
        body = {"name": name, "kind": kind, "settings": _parse_settings(pairs, forms)}
        channel = client.call("POST", "/channels", body={**body, "default": default})
    if as_json:
        print_json(channel)
        return
    print_line(f"created the {kind} channel {name}")
    if channel.get("unselected"):
        warn_if_unselected(name, channel)
    elif channel["default"]:
        print_note("it receives every alert that names no channel")
    else:
        print_note("it is not a default channel: it receives only the alerts that name it")
    namespace = get_identity_option("namespace")
    option = f" --namespace {namespace}" if namespace else ""
    print_note(f"send a test: tocsin channels test {name}{option}")


def _parse_settings(pairs: Sequence[str], forms: Mapping[str, str]) -> dict[str, Any]:
    """Convert ``NAME=VALUE`` pairs to the types in ``forms``. The server validates them."""
    settings: dict[str, Any] = {}
    for pair in pairs:
        name, equals, text = pair.partition("=")
        if not equals:  # The text is not repeated, because it may be a password.
            raise usage_error("--set takes NAME=VALUE, such as --set host=smtp.example.com")
        form = forms.get(name)
        if form == "texts":
            items = _parse_json(text)
            settings.setdefault(name, []).extend(items if isinstance(items, list) else [text])
        elif name in settings:
            raise usage_error(f"the setting {name} is given twice")
        else:
            settings[name] = _parse_json(text) if form in {"number", "switch", "headers"} else text
    return settings


def _parse_json(text: str) -> Any:
    try:
        return json.loads(text)
    except ValueError, RecursionError:
        return text
