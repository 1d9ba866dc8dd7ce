"""What becomes of a run that waits for its parents."""

from collections.abc import Callable, Sequence
from enum import Enum, auto
from typing import TypeAlias

from msgspec.structs import replace

from tocsin.domain.dependencies.model import Need, ParentWait
from tocsin.domain.dependencies.pairing import LinkedParent, find_need
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind, execution_id
from tocsin.domain.executions.run_context import update_context
from tocsin.domain.instant import DAY, SECOND, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.deadlines import miss_deadline
from tocsin.domain.monitors.due_times import run_deadline
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import Outage
from tocsin.domain.value import Value

LAST_RUN_WAIT: Millis = DAY
"""The default ``wait`` of a run that no scheduled time follows."""

PLANNED_ON_TIME: Millis = 5 * SECOND
"""A run that is created later, as after an outage, gets its whole wait from then."""

HasResult: TypeAlias = Callable[[Need], bool]
"""Whether a parent has a success that a need accepts; for a standby, any run."""


class Outcome(Enum):
    """What to do with a waiting run."""

    WAIT = auto()
    START = auto()
    GIVE_UP = auto()
    NOT_NEEDED = auto()
    """The original of a standby has run."""


class Decision(Value, frozen=True, kw_only=True):
    """The outcome for a waiting run, and the updated record of its wait."""

    outcome: Outcome
    wait: ParentWait
    check_at: Millis
    """When time alone can next change the outcome."""


def await_parents(execution: Execution, now: Millis) -> Execution:
    """Return a new execution as waiting for its job's parents, outside the index of claims."""
    return replace(
        execution,
        state=State.PENDING,
        reason=Reason.UPSTREAM,
        available_at=None,
        queued=False,
        exact=True,
        context=update_context(execution.context, wait=ParentWait(since=now)),
    )


def run_after(child: Job, period: Millis, now: Millis) -> Execution:
    """Build the run that a success of a first parent without a schedule starts."""
    execution = Execution(
        id=execution_id(child.id, period),
        job_id=child.id,
        job_name=child.name,
        namespace=child.namespace,
        job_version=child.version,
        trigger=TriggerKind.SCHEDULE,
        fire_time=period,
        due=now,
        state=State.PENDING,
        lane=child.spec.lane,
        exact=True,
    )
    return await_parents(execution, now)


def decide(
    run: Execution,
    job: Job,
    parents: Sequence[LinkedParent],
    has_result: HasResult,
    *,
    now: Millis,
    deadlines_apply: Callable[[], bool],
    outages: Callable[[], Sequence[Outage]],
) -> Decision:
    """Pair a waiting run with its parents as they are now, and decide whether it goes on waiting.

    ``deadlines_apply`` returns false while results may arrive that an outage of Tocsin has delayed.
    """
    wait = run.parent_wait or ParentWait(since=run.due)
    # A success stays known to the run, however long it waits for others.
    met = {(one.id, one.period, one.since) for one in wait.needs if one.met and not one.standby}
    needs, misses_at, checks, original_ran = [], [], [], False
    for position, parent in enumerate(parents[: len(job.spec.after)]):
        need = find_need(job, position, parent, run.logical_time)
        if not need.standby:
            is_met = (need.id, need.period, need.since) in met or has_result(need)
        elif (missed_at := _find_miss_deadline(parent, need, outages())) is None:
            is_met = False
            original_ran |= has_result(need)
        else:
            is_met = missed_at <= now and deadlines_apply()
            original_ran |= has_result(need) or (is_met and _is_excused(parent, need, now))
            misses_at.append(missed_at)
            checks += [] if is_met else [missed_at]
        needs.append(replace(need, met=is_met and not (need.standby and original_ran)))
    only_standby = len(misses_at) == len(needs)
    until = max([*misses_at, 0 if only_standby else _find_end(run, job, wait.since)])
    wait = replace(wait, until=until, needs=tuple(needs))
    if original_ran:
        outcome = Outcome.NOT_NEEDED
    elif not wait.unmet:
        outcome = Outcome.START
    else:
        outcome = Outcome.GIVE_UP if until <= now and deadlines_apply() else Outcome.WAIT
    return Decision(outcome=outcome, wait=wait, check_at=min([until, *checks]))


def _find_end(run: Execution, job: Job, since: Millis) -> Millis:
    start = run.due if since - run.due <= PLANNED_ON_TIME else since
    if job.spec.wait is not None:
        return start + job.spec.wait
    try:
        return job.spec.schedule.next_after(start) or start + LAST_RUN_WAIT
    except ValueError:  # An unknown time zone.
        return start + LAST_RUN_WAIT


def _find_miss_deadline(
    parent: LinkedParent, need: Need, outages: Sequence[Outage]
) -> Millis | None:
    """Return when a monitor's run counts as missed; ``None`` while the monitor cannot tell."""
    monitor, state = parent.subject, parent.state
    if not isinstance(monitor, Monitor) or state is None or state.health is Health.PAUSED:
        return None
    schedule, due = monitor.spec.schedule, need.period
    if schedule is None or (due is None and need.since is None):
        return None
    if due is None:
        due = need.since or 0
        if schedule.interval and state.due_at is not None:
            due += (state.due_at - due) % schedule.interval
    return miss_deadline(monitor.spec, due, outages)


def _is_excused(parent: LinkedParent, need: Need, now: Millis) -> bool:
    """Whether a monitor expected no run: it was not scheduled then, or an earlier run goes on."""
    monitor, state = parent.subject, parent.state
    assert isinstance(monitor, Monitor)  # noqa: S101  # it has a deadline
    assert state is not None  # noqa: S101
    valid_from = parent.rescheduled_at or monitor.created_at
    if need.period is not None and parent.last_period != need.period < valid_from:
        return True
    return any(not run.expired and run_deadline(monitor.spec, run) > now for run in state.runs)


def describe_unmet(wait: ParentWait | None) -> str:
    """Name the parents that a run waits for, such as ``load-eu and the monitor feed``."""
    names = [
        one.name if one.kind == "job" else f"the monitor {one.name}"
        for one in (wait.unmet if wait else ())
    ]
    if len(names) > 1:
        return f"{', '.join(names[:-1])} and {names[-1]}"
    return names[0] if names else "its parents"
