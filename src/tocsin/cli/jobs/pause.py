"""``tocsin jobs pause`` and ``resume``, with their questions about the times in a pause."""

from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated

import typer

from tocsin.cli.common.failure import usage_error
from tocsin.cli.common.parameters import (
    DEFAULT_SERVER,
    AsJson,
    Note,
    PauseEnd,
    Server,
    complete_choices,
    note_body,
)
from tocsin.cli.common.times import now_ms
from tocsin.cli.display.output import Item, console, print_line, print_note
from tocsin.cli.jobs.definition import parse_pause_end
from tocsin.cli.jobs.details import print_confirmation
from tocsin.cli.jobs.parameters import JobRefs
from tocsin.cli.jobs.periods import count_periods
from tocsin.cli.jobs.undone import print_entries, print_remedies
from tocsin.cli.remote.api import connect, resource_path
from tocsin.cli.remote.errors import ApiError
from tocsin.cli.remote.operations import is_interactive, run_for_each_resource
from tocsin.domain.instant import parse_instant

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

_TIMES = ("owed", "skipped")


def pause(
    *,
    jobs: JobRefs,
    until: PauseEnd = None,
    times: Annotated[
        str | None,
        typer.Option(
            "--times",
            metavar="owed|skipped",
            help="Whether a tracked job's times in the pause are undone work.",
            show_default="ask at a terminal, else owed",
            autocompletion=complete_choices(*_TIMES),
        ),
    ] = None,
    note: Note = None,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Pause jobs and cancel their waiting runs."""
    if times not in {None, *_TIMES}:
        raise usage_error(f"--times: must be owed or skipped, not {times!r}")
    body = dict(note_body(note) or {})
    if end := parse_pause_end(until):
        if parse_instant(end) <= now_ms():  # Before any question is asked.
            raise usage_error(f"--until: must be in the future, such as 'in 2h', not {end}")
        body["until"] = end
    with connect(server) as client:
        choices = dict.fromkeys(jobs, times) if times else {}
        owing = [] if times else [ref for ref in jobs if _would_owe(client, ref, end)]
        if owing and not as_json and is_interactive():
            choices = _ask_about_times(owing)

        def pause_job(ref: str) -> None:
            own = body | ({"times": choices[ref]} if ref in choices else {})
            job = client.call("POST", resource_path("jobs", ref, "pause"), body=own or None)
            print_confirmation("paused", job, as_json=as_json)
            if ref in owing and ref not in choices:
                print_note(
                    f"{job['name']} owes the scheduled times in this pause: `tocsin undone` lists "
                    "them until you run or skip them. If they are not wanted, add --times skipped"
                )

        run_for_each_resource(jobs, pause_job)


def _would_owe(client: Client, ref: str, end: str | None) -> bool:
    """Whether a new pause of a job can include a scheduled time that matters."""
    path = resource_path("jobs", ref)
    with suppress(ApiError):  # The pause itself reports a job that does not exist.
        due = client.get(path).get("next_fire_at")
        if due and (end is None or parse_instant(due) < parse_instant(end)):
            return bool(client.get(f"{path}/periods:summary").get("tracks_schedule"))
    return False


def _ask_about_times(refs: Sequence[str]) -> dict[str, str]:
    console().print(
        f"Every run of {', '.join(refs)} matters. The scheduled times in this pause can be:\n"
        "  owed     listed as undone work, to run or skip when you resume\n"
        "  skipped  not wanted, and not listed",
        markup=False,
    )
    return dict.fromkeys(refs, _choose("Are they owed or skipped?", _TIMES))


def _choose(question: str, answers: Sequence[str]) -> str:
    """Ask until the reply begins one of ``answers``. The first of them is the default."""
    while True:
        reply = typer.prompt(question, default=answers[0], prompt_suffix=" ").strip().lower()
        if found := [answer for answer in answers if answer.startswith(reply)]:
            return found[0]


def resume(jobs: JobRefs, server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """Resume paused jobs. At a terminal, offers to run or skip the times that they owe."""
    with connect(server) as client:
        resumed: list[Item] = []

        def resume_job(ref: str) -> None:
            try:
                resumed.append(client.call("POST", resource_path("jobs", ref, "resume")))
            except ApiError as error:
                if error.problem.get("code") == "wrong_status":
                    error.hint = (
                        f"'tocsin jobs update {ref} --every 1h' gives it a new schedule, "
                        "--cron and --at do as well."
                    )
                raise
            print_confirmation("resumed", resumed[-1], as_json=as_json)

        run_for_each_resource(jobs, resume_job)
        if not as_json and is_interactive():
            _offer_owed(client, resumed)


def _offer_owed(client: Client, jobs: Sequence[Item]) -> None:
    """Ask once what to do with the times that some jobs owe."""
    by_job = {job["id"]: owed for job in jobs if (owed := _list_owed(client, job["id"]))}
    if not by_job:
        return
    shown = [entry for job_id in by_job for entry in _list_owed(client, job_id, ranges=True)]
    print_entries(shown)
    print_line("\nRun this work only if nobody has done it in another way.")
    answer = _choose("Run it, skip it, or decide later?", ("later", "run", "skip"))
    if answer == "later":
        print_remedies(shown)
    elif answer == "run":
        _run_owed(client, by_job)
    else:
        for job_id, own in by_job.items():
            periods = [entry["period"]["id"] for entry in own]
            body = {"status": "skipped", "periods": periods, "downstream": True}
            marked = client.call("POST", resource_path("jobs", job_id, "marks"), body=body)
            print_line(f"skipped {count_periods(len(own))} of {own[0]['job_name']}")
            if names := dict.fromkeys(entry["job_name"] for entry in marked["dependents"]):
                print_line(f"this also skips their runs of {', '.join(names)}")


def _list_owed(client: Client, job_id: str, *, ranges: bool | None = None) -> list[Item]:
    with suppress(ApiError):  # The key may not read the list.
        listed = client.pages("/undone", limit=None, job=job_id, ranges=ranges)
        return [entry for entry in listed if entry["period"].get("owed")]
    return []


def _run_owed(client: Client, by_job: dict[str, list[Item]]) -> None:
    """Repair owed periods, and those of the jobs after them that have given up waiting.

    It is one request, because a job and its child cannot be in two repairs at once.
    """
    wanted = [entry for own in by_job.values() for entry in own]
    for job_id, own in by_job.items():
        body = {"status": "done", "periods": [entry["period"]["id"] for entry in own]}
        preview = client.call("POST", f"{resource_path('jobs', job_id)}/marks:preview", body=body)
        wanted += (
            entry for entry in preview["dependents"] if entry["period"]["status"] == "not_done"
        )
    periods = [{"job": entry["job_id"], "period": entry["period"]["id"]} for entry in wanted]
    path = resource_path("jobs", wanted[0]["job_id"], "repairs")
    found = client.call("POST", path, body={"periods": periods})
    for step in found["steps"]:
        print_line(f"repairing {count_periods(step['total'])} of {step['job_name']}")
    if left := found["remaining_total"]:
        print_note(f"{count_periods(left)} cannot run yet; see 'tocsin undone'")
