"""``tocsin jobs stop``, and the question that keeps ``jobs cancel`` from being mistaken for it."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

import typer

from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, ForceEnd, Note, Server, note_body
from tocsin.cli.display.output import Item, console, print_json, print_line, print_note
from tocsin.cli.jobs.details import print_confirmation
from tocsin.cli.jobs.parameters import JobRefs
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.errors import ApiError
from tocsin.cli.remote.operations import run_for_each_resource

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client


def stop(
    jobs: JobRefs,
    force: ForceEnd = False,
    note: Note = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """End the running and waiting runs of jobs. The schedule continues."""
    with connect(server) as client:

        def stop_job(ref: str) -> None:
            path, params = resource_path("jobs", ref, "stop"), {"force": force or None}
            result = client.call("POST", path, params=params, body=note_body(note))
            (print_json if as_json else _print_result)(result)

        run_for_each_resource(jobs, stop_job)


def _print_result(result: Item) -> None:
    job, stopping = result["job"], result["stopping"]
    count = len(result["stopped"]) + len(stopping)
    if not count:
        print_line(f"nothing to stop: {job['name']} has no running or waiting run")
        return
    verb, runs = "stopping" if stopping else "stopped", "run" if count == 1 else "runs"
    print_confirmation(f"{verb} {count:,} {runs} of", job, as_json=False)
    if stopping:
        print_note("a run ends when its runner or target confirms; --force ends it now")


def confirm_end_of_schedules(server: str, refs: Sequence[str]) -> None:
    """Ask before jobs that could run again are cancelled; raises ``CommandFailed`` on a no."""
    with connect(server) as client:
        scheduled = [ref for ref in refs if _could_run_again(client, ref)]
    if not scheduled:
        return
    example = scheduled[0] if len(scheduled) == 1 else "JOB"
    console().print(
        f"This ends the schedule of {', '.join(scheduled)}. No further run will start.\n"
        f"To end only the current runs, use 'tocsin jobs stop {example}'.",
        markup=False,
    )
    if not typer.confirm("End the schedule?"):
        raise CommandFailed("nothing was cancelled")


def _could_run_again(client: Client, ref: str) -> bool:
    try:
        job = client.get(resource_path("jobs", ref))
    except ApiError as error:
        # A key may be allowed to cancel a job that it cannot read. The cancellation itself reports
        # a job that does not exist.
        return error.status != 404
    awaits_triggers = job["status"] == "active" and job["schedule"].get("on_demand")
    return bool(job.get("next_fire_at") or job["status"] == "paused" or awaits_triggers)
