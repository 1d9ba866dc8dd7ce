"""Load the jobs that ``tocsin rehearse`` compares, as they are before and after a change."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from tocsin.cli.apply.desired import DesiredState, read_desired_state
from tocsin.cli.apply.plans import Step, request_plan, step_error
from tocsin.cli.apply.results import Definition
from tocsin.cli.common.failure import usage_error, validation_error
from tocsin.cli.common.times import now_ms
from tocsin.cli.display.output import print_note
from tocsin.cli.files.definitions import JOBS
from tocsin.cli.files.variables import Variables
from tocsin.cli.rehearse.calendars import fetch_calendars, read_calendars, with_calendar
from tocsin.cli.remote.api import connect, resource_path
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis, parse_instant
from tocsin.domain.jobs.codec import spec_from_json
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.rehearsal import ProposedChange
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.zones import zone_names

SERVER = "server"

MAX_JOBS = 100_000
"""The maximum number of the server's jobs that are loaded to look for bursts of calls."""

_ENDED_STATUSES = (JobStatus.COMPLETED, JobStatus.CANCELLED, JobStatus.RETIRED)


@dataclass(frozen=True, kw_only=True, slots=True)
class RehearsalJobs:
    """The changed and unchanged jobs whose future runs ``tocsin rehearse`` simulates."""

    changes: Sequence[ProposedChange]
    other_jobs: Sequence[Job] = ()
    """The jobs that the files do not change."""
    last_durations: Mapping[str, Millis] = field(default_factory=dict)
    """The duration of each job's last execution, by job name."""

    @property
    def jobs_after_change(self) -> Sequence[Job]:
        """All jobs as they would be once the files are applied."""
        return [
            *(change.after for change in self.changes if change.after is not None),
            *self.other_jobs,
        ]


def load_rehearsal_jobs(
    files: Sequence[str],
    against: str,
    server: str,
    variables: Variables,
    *,
    prune: bool = False,
    owner: str | None = None,
) -> RehearsalJobs:
    """Load the jobs in ``files``, each with its current version from the server or a file.

    Raises ``CommandFailed`` for an invalid definition.
    """
    desired = read_desired_state(files, owner, variables)
    if against == SERVER:
        if prune and desired.owner is None:
            raise usage_error(
                "--prune needs to know whose files these are: --owner, or `owner: NAME`"
            )
        return _compare_with_server(desired, server, prune=prune)
    # Files have no creation times, so both sides use the same instant. An `every` without an anchor
    # therefore counts from 1970, and its times can differ from those on the server.
    baseline = read_desired_state([against], None, variables, with_scripts=False)
    calendars = read_calendars(baseline)
    old = {
        name: with_calendar(_job_from_definition(job, None, now=0), calendars)
        for name, job in _index_jobs_by_name(baseline).items()
    }
    new = {
        name: _job_from_definition(job, old[name].spec.schedule if name in old else None, now=0)
        for name, job in _index_jobs_by_name(desired).items()
    }
    new |= {
        name: _apply_initial_status(job, desired) for name, job in new.items() if name not in old
    }
    calendars = {**calendars, **read_calendars(desired)}
    new = {name: with_calendar(job, calendars) for name, job in new.items()}
    if not files:
        return RehearsalJobs(changes=(), other_jobs=list(old.values()))
    return RehearsalJobs(
        changes=[
            ProposedChange(before=old.get(name), after=new.get(name))
            for name in dict.fromkeys([*new, *old])
        ]
    )


def _index_jobs_by_name(desired: DesiredState) -> dict[str, Definition]:
    return {job["name"]: job for job in desired.definitions[JOBS]}


def _apply_initial_status(job: Job, desired: DesiredState) -> Job:
    is_paused = str(desired.statuses.get((JOBS, job.name))).lower() == JobStatus.PAUSED
    return replace(job, status=JobStatus.PAUSED) if is_paused else job


def _find_new_status(step: Step) -> JobStatus | None:
    """Return the status that a step gives a job by pausing, resuming or retiring it."""
    changes = {own["field"]: own["after"] for own in step.get("differences", ())}
    return JobStatus(changes["status"]) if "status" in changes else None


def _compare_with_server(desired: DesiredState, server: str, *, prune: bool) -> RehearsalJobs:
    definitions = _index_jobs_by_name(desired)
    with connect(server, timeout=600.0) as client:
        request = desired.to_request(prune=prune, take_over=desired.owner is not None)
        plan = request_plan(client, request) if definitions or prune else {"steps": []}
        steps = {step["name"]: step for step in plan["steps"] if step["kind"] == "job"}
        for name, step in steps.items():
            for difference in step.get("differences", ()):
                if difference["field"] == "(owner)":
                    print_note(
                        f"{name} belongs to the file set {difference['before']}: apply needs "
                        "--take-over for it"
                    )
        if rejections := [
            f"{name}: {reason}"
            for name, step in steps.items()
            if (error := step_error(step))
            for reason in error.reasons
        ]:
            raise usage_error("these jobs would be refused", details=rejections)
        responses = {job["name"]: job for job in client.pages("/jobs", limit=MAX_JOBS)}
        if len(responses) >= MAX_JOBS:
            print_note(f"the server has more jobs: crowds are counted among {MAX_JOBS:,} of them")
        for name in definitions:
            if steps[name]["action"] != "create" and name not in responses:
                job = client.get(resource_path("jobs", name))
                responses.pop(job["name"], None)  # if the file names it by id
                responses[name] = job
        all_jobs = [*responses.values(), *definitions.values()]
        old_calendars, calendars = fetch_calendars(client, desired, all_jobs)
    zones = zone_names()
    stored = {
        name: with_calendar(_job_from_response(job), old_calendars)
        for name, job in responses.items()
        if job["schedule"]["timezone"] in zones
    }
    if len(stored) < len(responses):
        print_note(
            f"left out: {len(responses) - len(stored):,} jobs whose time zone is not known here; "
            "bring the tzdata package up to date"
        )
    changes = [
        ProposedChange(before=stored.pop(name), after=None)
        for name, step in steps.items()
        if name in stored and (step["action"] == "delete" or _find_new_status(step) == "retired")
    ]
    for name, definition in definitions.items():
        before = after = stored.pop(name, None)
        if before is None or steps[name]["action"] != "keep":
            previous = None if before is None else before.spec.schedule
            after = _job_from_definition(definition, previous, before, now=now_ms())
            if before is None:
                after = _apply_initial_status(after, desired)
            after = replace(after, status=_find_new_status(steps[name]) or after.status)
        changes.append(
            ProposedChange(before=before, after=after and with_calendar(after, calendars))
        )
    for name, job in list(stored.items()):
        if (edited := with_calendar(job, calendars)) != job:
            changes.append(ProposedChange(before=stored.pop(name), after=edited))
    durations = {
        name: last for name, job in responses.items() if (last := _last_duration(job)) is not None
    }
    return RehearsalJobs(
        changes=changes, other_jobs=list(stored.values()), last_durations=durations
    )


def _job_from_definition(
    definition: Definition, previous: Schedule | None, stored: Job | None = None, *, now: Millis
) -> Job:
    """Build a job from a definition; ``stored`` is the stored job that it replaces."""
    from tocsin.services.jobs.definitions import JobDefaults, read_definition

    name = definition["name"]
    try:
        read = read_definition(
            definition,
            defaults=JobDefaults(),
            now=now,
            previous=previous,
            own_id=None if stored is None else stored.id,
        )
    except InvalidInput as error:
        raise validation_error(f"the definition of {name} is not valid", error) from None
    status = JobStatus.ACTIVE
    if stored is not None and stored.status not in _ENDED_STATUSES:
        status = stored.status
    return Job(
        id=name if stored is None else stored.id,
        name=name,
        spec=read.spec,
        status=status,
        version=1,
        created_at=0 if stored is None else stored.created_at,
        updated_at=now,
    )


def _job_from_response(job: Mapping[str, Any]) -> Job:
    return Job(
        id=job["id"],
        name=job["name"],
        spec=spec_from_json(job),
        status=JobStatus(job["status"]),
        version=job["version"],
        created_at=parse_instant(job["created_at"]),
        updated_at=parse_instant(job["updated_at"]),
    )


def _last_duration(job: Mapping[str, Any]) -> Millis | None:
    duration_ms = (job.get("last_execution") or {}).get("duration_ms")
    return None if duration_ms is None else round(duration_ms)
