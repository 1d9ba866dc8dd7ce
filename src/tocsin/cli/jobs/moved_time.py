"""The question after an edit that gives a job's day, week or month a second run."""

from collections.abc import Iterable
from datetime import datetime
from typing import TYPE_CHECKING

import typer

from tocsin.cli.common.times import load_zone
from tocsin.cli.display.output import print_note
from tocsin.cli.remote.api import resource_path
from tocsin.cli.remote.errors import ApiError
from tocsin.cli.remote.operations import is_interactive

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

_NOTE = "A change of the schedule would have repeated this work"


def offer_to_skip_repeats(client: Client, names: Iterable[str]) -> None:
    """At a terminal, ask whether to skip each run that the new schedules of some jobs repeat."""
    for name in names if is_interactive() else ():
        try:
            _offer_to_skip(client, name)
        except ApiError as error:  # The edit is saved, so the command has not failed.
            print_note(f"warning: the next run of {name} was left as it is: {error}")


def _offer_to_skip(client: Client, name: str) -> None:
    path = resource_path("jobs", name)
    summary = client.get(f"{path}/periods:summary")
    if not (time := summary.get("repeated_time")):
        return
    is_skipped = client.get(path).get("skipped_fire_at") == time
    if not (is_skipped or summary["track"] == "every"):
        return
    local = datetime.fromisoformat(time).astimezone(load_zone(summary["timezone"]))
    run = f"the run of {name} at {local:%Y-%m-%d %H:%M %Z}"
    print_note(f"With the new schedule, {run} repeats work.")
    if typer.confirm("Skip it, also for the jobs that run after it?", default=True, err=True):
        mark = {"status": "skipped", "periods": [time], "downstream": True, "note": _NOTE}
        client.call("POST", f"{path}/marks", body=mark)
        print_note(f"skipped {run}")
    elif is_skipped:
        client.call("POST", f"{path}/unskip")
        print_note(f"{run} will start")
