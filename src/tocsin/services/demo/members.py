"""Which jobs, monitors and calendars belong to the demonstration.

Their ids are kept in an owner's record. It is keyed by id, where that of a file set is keyed by
name, so that a renamed job is still found, and ``apply`` and ``export`` take no notice of it. The
record outlives the demonstration, which is therefore never added twice.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TypeAlias, cast

from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.jobs.model import Job
from tocsin.domain.targets.http import HttpTarget
from tocsin.domain.targets.log import LogTarget
from tocsin.services.common.scope import CallerScope
from tocsin.services.demo import definitions
from tocsin.services.demo.definitions import CALENDAR, ECHO, TAG
from tocsin.services.resource_services import ResourceServices
from tocsin.store.port.documents import Document
from tocsin.store.port.monitors import MonitorWithState

RECORD = "tocsin.demo"

Record: TypeAlias = Mapping[str, Mapping[str, str]]
"""The names of the resources, by section and id."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Members:
    """What exists of the demonstration."""

    jobs: Mapping[str, Job]
    """By the name with which each was created."""
    monitors: Sequence[MonitorWithState] = ()
    calendar: Document | None = None
    record: Record | None = None
    """All that was created, including what has been deleted since."""


async def find_members(services: ResourceServices, scope: CallerScope) -> Members:
    """Return the demonstration's resources, without those that a user has made their own."""
    if scope.namespace != DEFAULT_NAMESPACE:
        return Members(jobs={})
    stored = await services.owners.with_scope(scope).find(RECORD)
    owns = cast("Record", stored.data["owns"]) if stored else await _recognize(services, scope)
    job_names = owns.get("jobs", {})
    jobs = await services.jobs.with_scope(scope).find_by_refs(list(job_names))
    monitors = [await services.monitors.with_scope(scope).find(k) for k in owns.get("monitors", ())]
    calendar = await services.calendars.with_scope(scope).find(CALENDAR)
    is_ours = calendar is not None and str(calendar.created_at) in owns.get("calendars", ())
    return Members(
        jobs={job_names[key]: job for key, job in jobs.items() if _is_example(job)},
        monitors=[found for found in monitors if found and TAG in found.monitor.spec.tags],
        calendar=calendar if is_ours else None,
        record=owns if stored else None,
    )


async def record_members(services: ResourceServices, scope: CallerScope) -> None:
    """Write the record, unless it exists."""
    owners = services.owners.with_scope(scope)
    if await owners.find(RECORD) is None:
        await owners.put(RECORD, {"owns": await _recognize(services, scope)})


async def _recognize(services: ResourceServices, scope: CallerScope) -> Record:
    """Find the resources that have both the name and the description of an example.

    Versions up to 0.6.0 kept no record, and a first start may be cut off before it writes one.
    """
    examples = definitions.demo_jobs("", 0) + definitions.demo_chain("", 0)
    descriptions = {example["name"]: example["description"] for example in examples}
    found = await services.jobs.with_scope(scope).find_by_refs(list(descriptions))
    jobs = {
        job.id: name for name, job in found.items() if job.spec.description == descriptions[name]
    }
    monitors = {}
    for example in definitions.demo_monitors():
        current = await services.monitors.with_scope(scope).find(example["name"])
        if current and current.monitor.spec.description == example["description"]:
            monitors[current.monitor.id] = example["name"]
    calendars = {}
    calendar = await services.calendars.with_scope(scope).find(CALENDAR)
    if calendar and calendar.data.get("description") == definitions.demo_calendar(0)["description"]:
        calendars[str(calendar.created_at)] = CALENDAR
    return {"jobs": jobs, "monitors": monitors, "calendars": calendars}


def _is_example(job: Job) -> bool:
    """Whether a job still has the tag, and a target that does no real work."""
    target = job.spec.target
    calls_echo = isinstance(target, HttpTarget) and target.url.partition("?")[0].endswith(ECHO)
    return TAG in job.spec.tags and (calls_echo or isinstance(target, LogTarget))
