"""The ``tocsin namespaces`` command."""

import sys
from collections.abc import Sequence
from typing import Annotated, Literal

import typer
from rich.text import Text

from tocsin.cli.alerts.status import LEVEL_STYLES
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.display.output import Item, ListTable, print_json_lines, single_line
from tocsin.cli.remote.api import connect
from tocsin.cli.remote.errors import ApiError

_COUNTS = {
    "ACTIVE JOBS": "active_jobs",
    "FAILED IN 1H": "failed",
    "MONITORS": "monitors",
    "DOWN": "down",
    "INCIDENTS": "open_incidents",
}


def namespaces(
    # Other resources are listed by `list`, so it is accepted here too.
    _verb: Annotated[Literal["list", "ls"], typer.Argument(metavar="list", hidden=True)] = "list",
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List the namespaces that your key can access, and their state.

    A namespace exists once it has a job, monitor, key or channel: create one with --namespace.
    """
    with connect(server) as client:
        try:
            items, counts = client.get("/namespaces:summary")["items"], _COUNTS
        except ApiError as error:
            if error.status != 403:  # A key limited to tags.
                raise
            items, counts = client.get("/namespaces")["items"], {}
    if as_json:
        print_json_lines(items)
        return
    # A person gets the headline of each namespace, and a script the counts.
    if sys.stdout.isatty() and all("headline" in namespace for namespace in items):
        _print_headlines(items)
        return
    table = ListTable("NAME", *counts, flexible=("NAME",), right=tuple(counts))
    for namespace in items:
        namespace["down"] = namespace.get("jobs_down", 0) + namespace.get("monitors_down", 0)
        table.add(namespace["name"], *(f"{namespace[field]:,}" for field in counts.values()))
    table.print()


def _print_headlines(namespaces: Sequence[Item]) -> None:
    counts = "ACTIVE JOBS", "MONITORS"
    table = ListTable("NAME", *counts, "STATE", flexible=("STATE", "NAME"), right=counts)
    for namespace in namespaces:
        headline = namespace["headline"]
        state = Text(single_line(headline["title"]), style=LEVEL_STYLES.get(headline["level"], ""))
        table.add(namespace["name"], *(f"{namespace[_COUNTS[name]]:,}" for name in counts), state)
    table.print()
