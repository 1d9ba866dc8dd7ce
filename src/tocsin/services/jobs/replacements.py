"""Replacing the definitions of many jobs in few transactions.

Each job gets the checks, warnings, version and audit entry of a request of its own, and fails
alone. What is not safe to do together is left to that request.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from tocsin.domain.dependencies.links import list_links
from tocsin.domain.errors import REFUSALS, TocsinError
from tocsin.domain.jobs.lifecycle import JobDefinition
from tocsin.domain.jobs.model import Job
from tocsin.domain.resources.kinds import JOB
from tocsin.pacing import cooperatively
from tocsin.services.common.ids import is_name
from tocsin.services.jobs.dependencies import named_parents
from tocsin.services.jobs.service import JobService, name_edit_action
from tocsin.store.port import JobView
from tocsin.store.port.write_cost import JOBS_PER_READ


class Replacement(NamedTuple):
    """A stored job, and the unvalidated definition that it is to get."""

    job: Job
    data: dict[str, Any]


def divide_unrelated[T](wanted: Sequence[T], job_of: Callable[[T], Job]) -> Iterator[Sequence[T]]:
    """Cut changes into parts in which no stored job names another.

    The checks of a job must see what an earlier change has done to its relatives.
    """
    part: list[T] = []
    names, named = set[str](), set[str]()
    for change in wanted:
        job = job_of(change)
        links = {link.name for link in list_links(job.spec) if link.kind == JOB}
        if len(part) == JOBS_PER_READ or job.name in named or links & names:
            yield part
            part, names, named = [], set(), set()
        part.append(change)
        names.add(job.name)
        named |= links
    if part:
        yield part


async def replace_jobs(
    jobs: JobService, part: Sequence[Replacement], *, refuse_repeat: bool
) -> Mapping[str, JobView | Job | TocsinError | None]:
    """Save a part from ``divide_unrelated``, and return the outcomes by job id.

    An outcome is the changed job's view, the job itself if it is unchanged, or the refusal. A job
    that has none needs ``JobService.put``, because it gets other parents or has changed meanwhile.
    """
    preloaded, writer, store = jobs.for_batch()
    handlers = (data.get("on_failure") for _, data in part)
    await store.load_named(
        named_parents(data for _, data in part)
        | {name for name in handlers if isinstance(name, str) and is_name(name)}
    )
    outcomes: dict[str, JobView | Job | TocsinError | None] = {}
    edits: list[tuple[Job, JobDefinition]] = []
    async for job, data in cooperatively(part):
        try:
            definition = await preloaded.validate_replacement(job, job.name, data)
        except REFUSALS as error:
            outcomes[job.id] = error.without_frames()
        else:
            if definition is None:
                outcomes[job.id] = job
            elif definition.spec.after == job.spec.after:
                edits.append((job, definition))
    states, changes = await store.load_states([job.id for job, _ in edits]), []
    async for job, definition in cooperatively(edits):
        if (state := states.get(job.id)) is None or state.view.job.version != job.version:
            continue
        try:
            if change := await preloaded.plan_definition(state.view, definition):
                changes.append((state, change))
        except REFUSALS as error:
            outcomes[job.id] = error.without_frames()
    return outcomes | await writer.save_many(changes, name_edit_action, refuse_repeat=refuse_repeat)
