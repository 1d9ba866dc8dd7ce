"""The ``tocsin runs tail`` command, which prints the results of runs as they arrive."""

from collections import OrderedDict
from collections.abc import Mapping
from datetime import datetime
from typing import TYPE_CHECKING, Annotated, Any

import typer
from rich.text import Text

from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server, complete_choices
from tocsin.cli.common.times import format_elapsed, now_ms
from tocsin.cli.display.output import (
    UNLIMITED_WIDTH,
    console,
    failure_cause,
    format_outcome,
    print_json_lines,
    print_note,
    row_width,
    single_line,
)
from tocsin.cli.jobs.parameters import JobFilter, JobOption, resolve_job_argument
from tocsin.cli.remote.api import connect
from tocsin.domain.instant import parse_instant

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

MAX_SEEN = 10_000
"""How many printed results are remembered, so that none is printed twice."""

FIXED_WIDTH = 82
"""The width that a line needs for everything except the job name and the error message."""

MIN_ERROR_WIDTH = 16
"""An error message is shown only if more than this many columns remain on the line."""

_ENDED = ("succeeded", "failed", "cancelled", "skipped")


def tail(
    *,
    job: JobFilter = None,
    job_option: JobOption = None,
    state: Annotated[
        list[str] | None,
        typer.Option(
            "--state",
            "-s",
            metavar="STATE",
            help="Only succeeded, failed, cancelled, skipped or retrying; repeatable.",
            autocompletion=complete_choices(*_ENDED, "retrying"),
        ),
    ] = None,
    lines: Annotated[
        int,
        typer.Option(
            "--lines", "-n", min=0, max=1_000, help="Number of past results to show first."
        ),
    ] = 10,
    follow: Annotated[
        bool, typer.Option("--follow/--no-follow", "-f", help="Keep printing new results.")
    ] = True,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Follow the results of runs, one per line, until Ctrl-C.

    Reconnects automatically and fills gaps from the history.
    """
    with connect(server) as client:
        tailing = ExecutionTail(
            client,
            job=resolve_job_argument(job, job_option),
            states=tuple(state or ()),
            as_json=as_json,
        )
        if follow:
            try:
                tailing.follow(lines)
            except KeyboardInterrupt:
                raise typer.Exit from None  # Ctrl-C is the normal exit
        else:
            tailing.print_history(lines)


class ExecutionTail:
    """Prints the results of runs without duplicates."""

    def __init__(
        self, client: Client, *, job: str | None, states: tuple[str, ...], as_json: bool
    ) -> None:
        self._client = client
        self._job = job
        self._states = states
        self._as_json = as_json
        self._seen: OrderedDict[tuple[Any, ...], None] = OrderedDict()
        self._name_width = 16

    def print_history(self, count: int) -> None:
        """Print recent results, oldest first."""
        if count == 0:
            return
        states = [state for state in self._states if state in _ENDED] or list(_ENDED)
        recent = self._client.pages("/executions", limit=count, job=self._job, state=states)
        ended = sorted(recent, key=lambda execution: execution.get("finished_at") or "")
        names = [str(execution.get("job_name")) for execution in ended]
        self._name_width = max([self._name_width, *map(len, names)])
        for execution in ended:
            self._print_if_new(execution)

    def follow(self, count: int) -> None:
        """Print recent results, then stream new ones."""

        def on_connect(first: bool) -> None:
            # Load the history after connecting, so that no result is missed.
            if first:
                self.print_history(count)
            else:
                print_note("connected again")

        def on_disconnect(reason: str) -> None:
            print_note(f"connection lost ({reason}); connecting again …")

        for event in self._client.events(
            "execution", job=self._job, on_connect=on_connect, on_disconnect=on_disconnect
        ):
            if event.type == "reset":
                print_note("some events were missed; the last outcomes were:")
                self.print_history(max(count, 50))
            elif "fire_time" in event.data:
                self._print_if_new(event.data)

    def _print_if_new(self, execution: Mapping[str, Any]) -> None:
        state = str(execution.get("state"))
        if state == "pending" and execution.get("attempt_count"):
            state = "retrying"
        elif execution.get("finished_at") is None:
            return
        if self._states and state not in self._states:
            return
        key = (execution.get("id"), state, execution.get("attempt_count"))
        if key in self._seen:
            return
        self._seen[key] = None
        if len(self._seen) > MAX_SEEN:
            self._seen.popitem(last=False)
        if self._as_json:
            has_reader = print_json_lines([execution])
        else:
            out = console()
            out.print(self._format_line(execution, row_width(out)), soft_wrap=True)
            has_reader = not out.pipe_closed
        if not has_reader:
            raise typer.Exit

    def _format_line(self, execution: Mapping[str, Any], width: int) -> Text:
        """Format a run as one line, omitting delay, error or id if they do not fit."""
        name = str(execution.get("job_name") or execution.get("job_id"))
        self._name_width = max(self._name_width, len(name))
        line = Text(_format_finish_time(execution), style="dim").append("  ")
        name_cell = Text(name)
        max_width = width if width >= UNLIMITED_WIDTH else max(12, min(30, width - FIXED_WIDTH))
        name_cell.truncate(min(self._name_width, max_width), overflow="ellipsis", pad=True)
        line.append_text(name_cell).append("  ")
        if execution.get("finished_at") is None:
            result = Text(f"retrying after {failure_cause(execution)}", style="yellow")
        else:
            result = format_outcome(execution, now_ms())
        result.pad_right(max(0, 18 - result.cell_len))
        line.append_text(result)
        line.append(f"  {format_elapsed(execution.get('duration_ms')):>7}")
        ref = f"  {execution.get('id')}"
        lateness = format_elapsed(execution.get("lateness_ms"))
        delay = f"  {lateness + ' late':<11}" if lateness else ""
        if line.cell_len + len(delay) + len(ref) <= width:
            line.append(delay, style="dim")
        if line.cell_len + len(ref) <= width:
            line.append(ref, style="dim")
        error = str(execution.get("error") or "")
        if error and width - line.cell_len > MIN_ERROR_WIDTH:
            line.append(f"  {single_line(error)}", style="red")
            line.truncate(width, overflow="ellipsis")
        line.rstrip()
        return line


def _format_finish_time(execution: Mapping[str, Any]) -> str:

    at = execution.get("finished_at")
    moment = datetime.fromtimestamp((parse_instant(at) if at else now_ms()) / 1_000).astimezone()
    return f"{moment:%H:%M:%S}.{moment.microsecond // 1_000:03}"
