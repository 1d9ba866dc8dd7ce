"""A job's parents on the command line: ``load``, ``monitor:feed`` and ``missed:nightly``."""

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from rich.text import Text

from tocsin.cli.common.failure import CommandFailed, usage_error
from tocsin.cli.common.times import format_in_zone, load_zone
from tocsin.cli.display.output import (
    DetailView,
    Item,
    format_schedule,
    format_timestamp,
    print_line,
)
from tocsin.cli.remote.api import call_api, resource_path
from tocsin.domain.instant import Millis

_CONDITIONS = {"monitor": "succeeded", "missed": "missed"}


def parse_parents(option: str, values: Sequence[str]) -> list[Any]:
    """Parse a repeated ``--after``, whose values may be lists with commas."""
    parents: list[Any] = []
    for word in filter(None, (word.strip() for value in values for word in value.split(","))):
        prefix, _, name = word.rpartition(":")
        if prefix not in {"", "job", *_CONDITIONS}:
            raise usage_error(f"{option} {word!r}: write JOB, monitor:NAME or missed:NAME")
        condition = _CONDITIONS.get(prefix)
        parents.append({"monitor": name, "on": condition} if condition else name)
    return parents


def format_job_schedule(job: Item) -> str:
    """Summarize a job's schedule, or name the parent whose schedule it follows."""
    if "inherited_schedule" not in job:
        return format_schedule(job["schedule"])
    first = job["after"][0]
    if isinstance(first, str):
        return f"after {first}"
    return f"{'standby for' if first['on'] == 'missed' else 'after'} {first['monitor']}"


def add_parent_rows(table: DetailView, job: Item) -> None:
    """Add a job's parents, and how long it waits for them, to a detail view."""
    for index, parent in enumerate(job.get("after") or ()):
        if isinstance(parent, dict):
            verb = "misses a run" if parent["on"] == "missed" else "succeeds"
            parent = f"the monitor {parent['monitor']} {verb}"  # noqa: PLW2901
        table.add("" if index else "After", Text(parent))
    pairing = job.get("pairing") or {}
    for line in describe_pairing(job, pairing):
        table.add("", Text(line, style="dim"))
    if warning := pairing.get("warning"):
        table.add("Warning", Text(warning, style="yellow"))
    if wait := job.get("wait"):
        table.add("Waits", f"up to {wait}")
    if handler := job.get("on_failure"):
        table.add("On failure", Text(f"triggers {handler}"))
    if children := job.get("children"):
        table.add("Parent of", Text(", ".join(children)))


def fetch_pairing(server: str, job: Item) -> Item:
    """Read which run of each parent a job waits for, if it has several and the server can say."""
    # The job may have been saved already, so a key that may not read it must not fail the command.
    with suppress(CommandFailed):
        if len(job.get("after") or ()) > 1:
            return dict(call_api(server, "GET", resource_path("jobs", job["name"], "dependencies")))
    return {}


def describe_pairing(job: Item, pairing: Item) -> list[str]:
    """Say which run of each parent a coming run waits for, in the job's time zone."""
    paired = [parent for parent in pairing.get("parents", ()) if parent.get("fire_time")]
    if not paired:
        return []
    zone = load_zone((job.get("inherited_schedule") or job["schedule"]).get("timezone"))
    lines = [f"  {own['name']} of {format_in_zone(own['fire_time'], zone)}" for own in paired]
    return [f"the run of {format_in_zone(pairing['fire_time'], zone)} waits for", *lines]


def print_pairing(server: str, job: Item) -> None:
    """Print which run of each parent a job that was just saved waits for."""
    for line in describe_pairing(job, fetch_pairing(server, job)):
        print_line(line)


def add_wait_rows(table: DetailView, execution: Item, now: Millis) -> None:
    """Add what a run needs from each parent, and until when it waits, to a detail view."""
    for index, need in enumerate(execution.get("parents") or ()):
        text = Text(need["name"] if need["kind"] == "job" else f"the monitor {need['name']}")
        if period := need["fire_time"] or need["since"]:
            text.append(f" {'for' if need['fire_time'] else 'since'} {period}")
        if need["met"]:
            text.append(f": {need['on']}", style="green")
        elif execution.get("reason") == "not_needed" and need["on"] == "missed":
            text.append(": not missed", style="green")
        else:
            text.append(f": {'no report' if need['on'] == 'missed' else 'no success'}", "yellow")
        table.add("" if index else "Parents", text)
    if until := execution.get("wait_until"):
        table.add("Waits until", format_timestamp(until, now))
