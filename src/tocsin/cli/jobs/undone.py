"""The command ``tocsin undone``."""

from collections.abc import Iterable, Sequence
from typing import Annotated

import typer
from rich.text import Text

from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.identity import get_identity_option
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Limit, Server, ShowAll
from tocsin.cli.common.times import format_in_zone, load_zone
from tocsin.cli.display.output import (
    Item,
    console,
    print_json,
    print_json_lines,
    print_line,
    print_note,
)
from tocsin.cli.jobs.periods import count_periods, print_periods
from tocsin.cli.remote.api import connect
from tocsin.cli.remote.operations import NEWEST_NOTE
from tocsin.domain.wording.phrases import list_names

MANY_JOBS = 5


def undone(
    *,
    job: Annotated[str | None, typer.Argument(metavar="JOB", help="Only this job.")] = None,
    dismiss: Annotated[
        bool, typer.Option("--dismiss-expired", help="Forget how many entries have expired.")
    ] = False,
    limit: Limit = 50,
    everything: ShowAll = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """List the work that is not done, or needs a check."""
    if dismiss and job:
        raise usage_error("--dismiss-expired: applies to all jobs; leave out JOB")
    with connect(server) as client:
        if dismiss:
            result = client.call("POST", "/undone:dismiss")
            if as_json:
                print_json(result)
            else:
                print_line(f"dismissed {count_periods(result['dismissed'])}")
            return
        most = None if everything else limit
        if as_json:
            print_json_lines(client.pages("/undone", limit=most, job=job))
            return
        counts = client.get("/undone", limit=1, job=job)
        listed = list(client.pages("/undone", limit=most, job=job, ranges=True))
    print_line(f"undone work: {count_periods(counts['total']) if listed else 'none'}")
    if listed:
        print_entries(listed)
        if held := dict.fromkeys(entry["job_name"] for entry in listed if entry.get("held")):
            print_line("")
            console().print(
                f"After the pause, Tocsin runs the held work of {list_names(list(held))}.",
                markup=False,
            )
        if others := [entry for entry in listed if not entry.get("held")]:
            print_remedies(others)
    if sum(entry.get("range", {"count": 1})["count"] for entry in listed) < counts["total"]:
        print_note(NEWEST_NOTE.format(limit))
    if expired := counts["expired"]:
        print_note(f"{count_periods(expired)} expired undone; --dismiss-expired removes this note")
    if since := counts["complete_since"]:
        print_note(f"the list is complete since the upgrade at {format_in_zone(since, None)}")
        print_note("for earlier work, see: tocsin jobs periods JOB")


def print_entries(entries: Iterable[Item]) -> None:
    """Print periods below the names of their jobs."""
    by_job: dict[str, list[Item]] = {}
    for entry in entries:
        by_job.setdefault(entry["job_name"], []).append(entry)
    for name, own in by_job.items():
        console().print(Text(f"\n{name}", style="bold"), soft_wrap=True)
        periods = (entry["period"] | entry.get("range", {}) for entry in own)
        print_periods(periods, load_zone(own[0]["timezone"]), indent=3, with_ids=True)


def format_command(command: str) -> str:
    """Complete a command of ``tocsin jobs``, so that it can be copied."""
    namespace = get_identity_option("namespace")
    return f"tocsin jobs {command}" + (f" --namespace {namespace}" if namespace else "")


def print_remedies(entries: Sequence[Item]) -> None:
    """Print the commands that settle listed periods."""
    names = {entry["job_name"] for entry in entries}
    job = min(names) if len(names) == 1 else "JOB"

    def suggest(purpose: str, command: str) -> None:
        print_line(f"{purpose:<31}{format_command(command)}")

    print_line("")
    if any(entry["period"]["status"] == "not_done" for entry in entries):
        suggest("To run all that are not done:", f"repair {job}")
    if any("range" in entry for entry in entries):
        suggest("To run a range:", f"repair {job} --period DATE..DATE")
    suggest("To run one:", f"repair {job} --period DATE|ID")
    suggest("If it is done or not wanted:", f"mark {job} done|skipped DATE|ID")
    if len(names) >= MANY_JOBS:
        suggest("To run those of many jobs:", "repair --tag TAG|--name PATTERN")
        suggest("To mark those of many jobs:", "mark done|skipped --tag TAG")
