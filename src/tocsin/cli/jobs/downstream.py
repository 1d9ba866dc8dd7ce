"""What ``tocsin jobs trigger --downstream`` prints, and its wait for the whole chain."""

import math
import time
from functools import partial
from typing import TYPE_CHECKING

import typer
from rich.padding import Padding
from rich.text import Text

from tocsin.cli.common.failure import ExitCode
from tocsin.cli.common.times import format_in_zone, load_zone
from tocsin.cli.display.output import Item, console, print_json, print_line, print_note, single_line
from tocsin.cli.remote.api import resource_path
from tocsin.cli.remote.waiting import outlast_outage
from tocsin.domain.wording.phrases import list_names

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

_STYLES = {"succeeded": "green", "skipped": "yellow", "waiting": "yellow", "failed": "red"}
_QUIET_S = 30
_NAME_WIDTH = 30
"""With the result and a run's id, this fits into 80 columns."""


def print_chain(client: Client, progress: Item, *, wait: bool, as_json: bool) -> None:
    """Print which jobs a trigger runs. With ``wait``, print each as it ends.

    Exits with 1 if the chain has finished, and not all of its work is done.
    """
    if not as_json:
        names = [step["job_name"] for step in progress["jobs"] if not step["handles"]]
        when = format_in_zone(progress["fire_time"], load_zone(progress["timezone"]))
        print_line(f"triggered {list_names(names)} for {when}")
    if others := progress["not_awaited"]:
        print_note(f"this does not start {list_names(others)}")
    if wait:
        progress = _wait_for_chain(client, progress, is_quiet=as_json)
    if as_json:
        print_json(progress)
    if progress["finished"] and not progress["done"]:
        raise typer.Exit(int(ExitCode.FAILED))


def _wait_for_chain(client: Client, progress: Item, *, is_quiet: bool) -> Item:
    path = resource_path("jobs", progress["jobs"][0]["job_id"], "chain", "progress")
    pause_s, printed = 0.05, dict[tuple[str, str | None], str]()
    started: dict[str, float] = {}
    while True:
        for step in () if is_quiet else progress["jobs"]:
            key, status = (step["job_id"], step["handles"]), step["status"]
            if status not in {"in_progress", printed.get(key)}:
                printed[key] = status
                _print_step(step)
            run_id, now = step["execution_id"], time.monotonic()
            if (
                run_id
                and status == "in_progress"
                and now > started.setdefault(run_id, now) + _QUIET_S
            ):
                started[run_id] = math.inf
                print_note(f"waiting for {step['job_name']}: tocsin runs show {run_id}")
        if progress["finished"]:
            return progress
        time.sleep(pause_s)
        pause_s = min(pause_s * 1.5, 1.0)
        read = partial(client.get, path, period=progress["period"], backfill=progress["backfill"])
        progress = outlast_outage(read, shown_by="tocsin runs list")


def _print_step(step: Item) -> None:
    result, out = step["result"], console()
    line = Text(f"{result:<11}", style=_STYLES.get(result, ""))
    name = step["job_name"] + (f", the handler of {step['handles']}" if step["handles"] else "")
    line = Text.assemble(line, f"{name:<{_NAME_WIDTH}}  ", (step["execution_id"] or "", "dim"))
    line.rstrip()
    out.print(line, soft_wrap=True)
    if step["cause"]:
        out.print(Padding.indent(Text(single_line(step["cause"])), 11))
