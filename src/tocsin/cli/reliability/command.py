"""The ``tocsin reliability`` command."""

import sys
from typing import Annotated

import typer

from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.parameters import (
    COMMON_PANEL,
    DEFAULT_SERVER,
    AsJson,
    Limit,
    Server,
    TagFilter,
    complete_choices,
)
from tocsin.cli.display.output import print_json
from tocsin.cli.remote.api import connect
from tocsin.cli.remote.errors import errors_with_option_names

_PERIOD = "Days (UTC; by default the last 30 days)"
_OPTIONS = ("month", "from", "to", "by", "tag", "job", "monitor", "limit")


def reliability(
    *,
    month: Annotated[
        str | None,
        typer.Option(metavar="YYYY-MM", help="A month, or `last`.", rich_help_panel=_PERIOD),
    ] = None,
    first: Annotated[
        str | None,
        typer.Option("--from", metavar="YYYY-MM-DD", help="First day.", rich_help_panel=_PERIOD),
    ] = None,
    last: Annotated[
        str | None,
        typer.Option("--to", metavar="YYYY-MM-DD", help="Last day.", rich_help_panel=_PERIOD),
    ] = None,
    by: Annotated[
        str | None,
        typer.Option(
            metavar="KIND",
            help="List by job, monitor, tag, namespace or day.",
            autocompletion=complete_choices("job", "monitor", "tag", "namespace", "day"),
        ),
    ] = None,
    tag: TagFilter = None,
    job: Annotated[str | None, typer.Option(metavar="NAME", help="Only this job.")] = None,
    monitor: Annotated[str | None, typer.Option(metavar="NAME", help="Only this monitor.")] = None,
    all_namespaces: Annotated[
        bool, typer.Option("--all-namespaces", "-A", help="Cover all namespaces.")
    ] = False,
    limit: Limit = 20,
    as_csv: Annotated[
        bool, typer.Option("--csv", help="Print all rows as CSV.", rich_help_panel=COMMON_PANEL)
    ] = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Show success rate, uptime and incidents of a month or range."""
    from tocsin.cli.reliability.display import print_report

    if as_csv and as_json:
        raise usage_error("--csv cannot be combined with --json")
    params = {"month": month, "from": first, "to": last, "tag": tag, "job": job, "monitor": monitor}
    # The JSON report always has the days.
    params["by"] = None if by == "day" and not as_csv else by
    params["all_namespaces"] = "true" if all_namespaces else None
    with (
        connect(server) as client,
        errors_with_option_names({name: f"--{name}" for name in _OPTIONS}),
    ):
        if as_csv:
            response = client.exchange("GET", "/reliability.csv", params=params)
            sys.stdout.buffer.write(response.content)
            return
        report = client.get("/reliability", limit=limit, **params)
    if as_json:
        print_json(report)
    else:
        print_report(report, by=by, all_namespaces=all_namespaces)
