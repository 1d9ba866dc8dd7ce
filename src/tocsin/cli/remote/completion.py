"""Shell completion of names that are fetched from the server."""

import os
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, TypeAlias

import typer

from tocsin.cli.common.identity import set_identity_options
from tocsin.cli.common.parameters import DEFAULT_SERVER
from tocsin.cli.remote.api import connect

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

Completer: TypeAlias = Callable[[typer.Context, str], list[str]]


def _completer(fetch: Callable[[Client, str], Iterable[str]]) -> Completer:
    """Build a completer that uses the server, key and namespace typed so far."""

    def complete(context: typer.Context, incomplete: str) -> list[str]:
        given = {**context.find_root().params}
        given |= {name: value for name, value in context.params.items() if value is not None}
        set_identity_options({name: given.get(name) for name in ("key", "namespace")})
        server = given.get("server") or os.environ.get("TOCSIN_SERVER") or DEFAULT_SERVER
        try:
            with connect(server, timeout=1.0) as client:
                found = dict.fromkeys(fetch(client, incomplete))
        except Exception:  # noqa: BLE001  # a completion must never print anything
            return []
        return [word for word in found if word.startswith(incomplete)]

    return complete


def search_completer(path: str) -> Completer:
    """Complete the names in a collection that is too large to list, such as ``/jobs``."""
    return _completer(
        lambda client, text: (
            item["name"] for item in client.get(path, limit=100, text=text)["items"]
        )
    )


def name_completer(path: str) -> Completer:
    """Complete the names in a small collection, such as ``/channels``."""
    return _completer(lambda client, _: (item["name"] for item in client.get(path)["items"]))


complete_namespaces = name_completer("/namespaces")
complete_runner_labels = _completer(
    lambda client, _: (
        word
        for runner in client.get("/runners")["items"]
        for word in (runner["name"], *runner["labels"])
    )
)
complete_open_incidents = _completer(
    lambda client, _: (
        str(incident["number"]) for incident in client.get("/incidents", open="true")["items"]
    )
)
complete_channel_kinds = _completer(
    lambda client, _: (item["kind"] for item in client.get("/channel-kinds")["items"])
)
