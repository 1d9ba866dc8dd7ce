"""What follows from the links between jobs: inherited schedules, and cycles."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from graphlib import CycleError, TopologicalSorter
from typing import NamedTuple, Self

from msgspec.structs import replace

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.model import MAX_CHAIN, Parent
from tocsin.domain.dependencies.standbys import hastens_miss
from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.defaults import choose_defaults
from tocsin.domain.jobs.lifecycle import JobChange, JobDefinition, JobView, plan_edit
from tocsin.domain.jobs.model import Job, JobSpec, JobStatus
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.resources.references import CAN_RUN
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.kinds import OnDemand
from tocsin.domain.schedule.pinned_runs import keep_pins

MAX_NAMED = 5
"""An error names at most this many jobs."""


class Follower(NamedTuple):
    """A job with its link to one parent."""

    job: Job
    position: int
    """The parent's position in the job's ``after``."""
    has_children: bool

    @property
    def inherits(self) -> bool:
        """Whether the job takes its schedule from this parent."""
        return self.position == 0 and self.job.spec.inherits_schedule


def is_started_by_first_parent(job: Job) -> bool:
    """Whether a child gets a run when its first parent succeeds while that parent has no schedule.

    The schedule that the child has copied is ignored, because the parent may have been edited just
    before or after the success.
    """
    spec = job.spec
    follows = spec.inherits_schedule and not spec.after[0].standby
    return job.status in CAN_RUN and (follows or spec.schedule.is_on_demand)


def affects_children(before: Job | Monitor, after: Job | Monitor) -> bool:
    """Whether an edit changes what children copy from their parent, or can start a standby."""
    copied = InheritedFields.of(before) != InheritedFields.of(after)
    return copied or affects_standbys(before, after)


def affects_standbys(before: Job | Monitor, after: Job | Monitor) -> bool:
    """Whether an edit of a parent can start a standby that would not have run otherwise."""
    return (
        isinstance(before, Monitor) and isinstance(after, Monitor) and hastens_miss(before, after)
    )


def list_standby_monitors(job: Job) -> list[str]:
    """Return the names of the monitors for which a job is a standby."""
    return [parent.name for parent in job.spec.after if parent.standby]


class InheritedFields(NamedTuple):
    """What children copy from a parent."""

    name: str
    schedule: Schedule | None
    allows_poll: bool
    """False for a job whose runs may each matter, and with them those of its children."""
    outputs: tuple[str, ...] = ()

    @classmethod
    def of(cls, parent: Job | Monitor) -> Self:
        """Return what a job or monitor passes on."""
        if isinstance(parent, Monitor):
            return cls(parent.name, parent.spec.schedule, allows_poll=True)
        return cls(parent.name, parent.spec.schedule, parent.spec.is_poll, parent.spec.outputs)


def follow_edit(follower: Follower, parent: InheritedFields) -> JobSpec:
    """Return a child's definition with its parent's new name and, if it inherits that, schedule."""
    spec = follower.job.spec
    parents: list[InheritedFields | None] = [None] * len(spec.after)
    parents[follower.position] = parent
    return _follow(spec, parents)


def parent_job_names(spec: JobSpec) -> list[str]:
    """Return the names of a definition's parents that are jobs."""
    return [parent.name for parent in spec.after if parent.kind is SubjectKind.JOB]


def gains_trigger(before: Job, after: Job) -> bool:
    """Whether an edit gives a job a new first parent whose successes start it."""
    old, new = before.spec, after.spec
    return new.inherits_schedule and new.schedule.is_on_demand and new.after[:1] != old.after[:1]


def follow_parents(spec: JobSpec, parents: Sequence[Job | Monitor | None]) -> JobSpec:
    """Return a definition with its parents' present names and schedule, and defaults to match.

    An unreadable parent is ``None``, and changes nothing.
    """
    return _follow(spec, [InheritedFields.of(parent) if parent else None for parent in parents])


def _follow(spec: JobSpec, parents: Sequence[InheritedFields | None]) -> JobSpec:
    after = tuple(
        entry if parent is None else replace(entry, name=parent.name)
        for entry, parent in zip(spec.after, parents, strict=True)
    )
    schedule = spec.schedule
    if spec.inherits_schedule and (first := parents[0]) is not None:
        if first.schedule is not None:
            schedule = keep_pins(schedule, replace(first.schedule, jitter=0))
        elif not after[0].standby:
            # The parent has lost its schedule, so the child now runs whenever the parent succeeds.
            # A standby keeps its old times instead: its runs then give up and alert, where it would
            # otherwise fall silent.
            schedule = Schedule(kind=OnDemand())
    spec = replace(spec, after=after, schedule=schedule)
    follows_polls = all(
        parent.allows_poll and not spec.inherits_any(parent.outputs) if parent else spec.is_poll
        for parent in parents
    )
    return choose_defaults(spec, follows_polls=follows_polls)


def plan_follow(
    view: JobView,
    parents: Sequence[Job | Monitor | None],
    *,
    now: Millis,
    last_planned: Millis | None,
    handler: str | None = None,
) -> JobChange | None:
    """Plan the edit of a job whose parent was renamed or rescheduled; ``None`` if it needs none.

    ``handler`` is the new name of its failure handler, if that was renamed.
    """
    job = view.job
    spec = replace(follow_parents(job.spec, parents), on_failure=handler or job.spec.on_failure)
    definition = JobDefinition(name=None, spec=spec)
    try:
        change = plan_edit(view, definition, now=now, last_planned=last_planned, wake=False)
    except InvalidInput:
        # The inherited schedule has no future time, so the child is completed.
        status = JobStatus.COMPLETED if job.status is JobStatus.ACTIVE else job.status
        ended = replace(job, spec=spec, status=status, version=job.version + 1, updated_at=now)
        return JobChange(job=ended, timer=None, event="updated")
    # `plan_edit` can make a cancelled job active again. Keep the child cancelled, since only its
    # parent was edited.
    if change is not None and job.status is JobStatus.CANCELLED:
        return JobChange(job=replace(change.job, status=job.status), timer=None, event="updated")
    return change


def find_cycle(start: str, parents: Mapping[str, Collection[str]]) -> list[str] | None:
    """Return a shortest path from a job through ``parents`` back to it, if there is one."""
    reached_from: dict[str, str] = {}
    level = [start]
    while level and start not in reached_from:
        links = [(child, parent) for child in level for parent in parents.get(child, ())]
        level = []
        for child, parent in links:
            if parent not in reached_from:
                reached_from[parent] = child
                level.append(parent)
    if start not in reached_from:
        return None
    path = [start, reached_from[start]]
    while path[-1] != start:
        path.append(reached_from[path[-1]])
    return path[::-1]


def find_cycles(parents: Mapping[str, str]) -> Iterator[list[str]]:
    """Yield the members of each cycle among jobs that have one parent each, in linear time."""
    visited: set[str] = set()
    for start in parents:
        path, name = [], start
        while name in parents and name not in visited:
            visited.add(name)
            path.append(name)
            name = parents[name]
        if name in path:
            yield path[path.index(name) :]


def count_generations(
    names: Sequence[str], parents: Mapping[str, Sequence[str]], known: dict[str, int]
) -> int:
    """Return the number of jobs in the longest chain that ends in one of ``names``.

    ``known`` keeps each job's result for later calls.
    """
    pending, entered = list(names), set()
    while pending:
        name = pending[-1]
        if name not in known and name not in entered:
            entered.add(name)
            pending += (parent for parent in parents.get(name, ()) if parent not in entered)
            continue
        pending.pop()
        if name not in known:
            known[name] = 1 + max((known.get(up, 0) for up in parents.get(name, ())), default=0)
    return max((known[name] for name in names), default=0)


def find_depths(jobs: Collection[Job]) -> dict[str, int]:
    """Return, by id, how many generations of each job's ancestors are among ``jobs``."""
    ids = {job.name: job.id for job in jobs}
    parents = {
        job.id: [
            ids[entry.name] for entry in job.spec.after if entry.kind == "job" and entry.name in ids
        ]
        for job in jobs
    }
    depths = dict.fromkeys(parents, 0)
    # The links are matched by name here, and a child has its parent's old name for a moment after a
    # rename. That can look like a cycle.
    with suppress(CycleError):
        for job_id in TopologicalSorter(parents).static_order():
            depths[job_id] = max((depths[parent] + 1 for parent in parents[job_id]), default=0)
    return depths


def cycle_error(names: Sequence[str] = ()) -> InvalidInput:
    """Build the error for an ``after`` that leads back to its job, along ``names`` if known."""
    shown = [*names[:MAX_NAMED], "…", names[-1]] if len(names) > MAX_NAMED + 2 else names
    path = f" ({' after '.join(shown)})" if shown else ""
    message = f"would make the job wait for itself{path}; remove one of the links"
    return InvalidInput.of("after", message, "cycle")


def long_chain_error(length: int) -> InvalidInput:
    """Build the error for an ``after`` that would join too many jobs in a row."""
    message = (
        f"would make a chain of {length:,} jobs or more, and the limit is {MAX_CHAIN}; "
        "combine some steps, or let independent ones share a parent"
    )
    return InvalidInput.of("after", message, "too_deep")


def unknown_parent_error(position: int, parent: Parent) -> InvalidInput:
    """Build the error for an entry of ``after`` that names nothing."""
    message = f"there is no {parent.kind} {parent.name!r}; create it first"
    if parent.kind == "job":
        message += f", or write {{monitor: {parent.name}}} for a monitor"
    return InvalidInput.of(f"after.{position}", message, "not_found")


def used_parent_error(name: str, children: Sequence[str] = ()) -> Conflict:
    """Build the error for deleting a parent. ``children`` are those that the caller may see."""
    more = " and others" if len(children) > MAX_NAMED else ""
    users = ", ".join(children[:MAX_NAMED]) + more or "another job"
    return Conflict(
        f"{name} cannot be deleted: it is a parent of {users}; remove it from `after` there first",
        code="in_use",
    )
