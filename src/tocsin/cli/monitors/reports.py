"""Commands that show a monitor's history: its reports, their output and its health changes."""

import sys
from typing import Annotated

import typer
from rich.text import Text

from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Limit, Server, ShowAll
from tocsin.cli.common.times import format_elapsed, format_relative_time
from tocsin.cli.display.health import format_health
from tocsin.cli.display.output import Cells, Item, ListTable, single_line
from tocsin.cli.display.terminal import sanitize
from tocsin.cli.monitors.parameters import MonitorRef
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.operations import NEWEST_NOTE, list_items

_STYLES = {"succeeded": "green", "failed": "bold red", "started": "cyan"}


def reports(
    monitor: MonitorRef,
    limit: Limit = 25,
    everything: ShowAll = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List a monitor's reports, newest first."""

    def format_row(report: Item, now: int) -> Cells:
        at = str(report.get("told_at") or report.get("at"))
        status = str(report.get("status"))
        return (
            at,
            format_relative_time(at, now),
            Text(status, style=_STYLES.get(status, "dim")),
            format_elapsed(report.get("duration_ms")),
            _format_size(report.get("size") or 0),
            single_line(report.get("host") or ""),
            _format_reason(report),
        )

    table = ListTable(
        "AT", "", "REPORT", "TOOK", "OUTPUT", "HOST", "ERROR",
        flexible=("HOST",), spare=("OUTPUT",), right=("TOOK", "OUTPUT"), below="ERROR",
    )  # fmt: skip
    list_items(
        server, resource_path("monitors", monitor, "reports"), {}, table, format_row,
        limit=None if everything else limit, as_json=as_json,
        empty_message="nothing was reported yet", limit_note=NEWEST_NOTE,
    )  # fmt: skip


def output(
    monitor: MonitorRef,
    report: Annotated[
        str | None,
        typer.Argument(metavar="REPORT", help="Id of a report. Default: the newest with output."),
    ] = None,
    server: Server = DEFAULT_SERVER,
) -> None:
    """Print the output attached to a report."""
    with connect(server) as client:
        path = resource_path("monitors", monitor, "reports")
        if report is None:
            report = next(
                (report["id"] for report in client.pages(path, limit=100) if report["size"]), None
            )
        if report is None:
            raise CommandFailed("no report came with output", exit_code=ExitCode.NOT_FOUND)
        body = client.exchange("GET", f"{path}/{report}/body").content
    if sys.stdout.isatty():
        print(sanitize(body.decode("utf-8", "replace")))
    else:
        sys.stdout.buffer.write(body)


def transitions(
    monitor: MonitorRef,
    limit: Limit = 25,
    everything: ShowAll = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List a monitor's health changes, newest first."""

    def format_row(change: Item, now: int) -> Cells:
        at = str(change.get("at"))
        return (
            at,
            format_relative_time(at, now),
            str(change.get("before")),
            format_health(change),
            str(change.get("detail") or ""),
        )

    table = ListTable("AT", "", "BEFORE", "HEALTH", "DETAIL", flexible=("DETAIL",))
    list_items(
        server, resource_path("monitors", monitor, "transitions"), {}, table, format_row,
        limit=None if everything else limit, as_json=as_json,
        empty_message="its health has not changed yet", limit_note=NEWEST_NOTE,
    )  # fmt: skip


def _format_reason(report: Item) -> str:
    """Return why a run was skipped, a report's error message, or else its non-zero exit status."""
    if reason := report.get("skip_reason"):
        return ": ".join(filter(None, [reason.replace("_", " "), report.get("error")]))
    if error := report.get("error"):
        return str(error)
    status = report.get("exit_status")
    return f"exit status {status}" if status else ""


def _format_size(size: int) -> str:
    if size < 1_000:
        return f"{size} B" if size else ""
    return f"{size / 1_000:.0f} kB"
