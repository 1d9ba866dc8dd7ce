"""The planning that retries, backfills and repairs share: which periods run again, and as what."""

from collections.abc import Sequence
from enum import Enum, auto
from typing import NamedTuple

from msgspec.structs import replace

from tocsin.domain.executions.model import Execution, State, TriggerKind, execution_id
from tocsin.domain.executions.run_context import RunContext, update_context
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.starts import PastSchedule, find_former_timezone
from tocsin.domain.periods.state import Period, PeriodState


class Consent(NamedTuple):
    """Which periods a request may run again, besides dropped ones and open ones not in doubt.

    ``at`` is the time of the request. Its consent does not extend to a mark or an unknown outcome
    that came later, which the user has not seen.
    """

    at: Millis
    settled: bool = False
    """Periods that are done or skipped."""
    uncertain: bool = False
    unknown: bool = False
    in_doubt: bool = True
    """Periods whose work may have been done or given up. A repair runs them only if selected."""
    later_doubts: bool = True
    """Periods that get a doubt after the request. A repair never runs them."""
    by_parent: bool = False
    """Whether a parent's success starts the run, which is no repeat that a person has asked for."""


class ExclusionReason(Enum):
    """Why a retry, backfill or repair leaves a period out."""

    IN_PROGRESS = auto()
    SETTLED = auto()
    UNCERTAIN = auto()
    UNKNOWN = auto()
    IN_DOUBT = auto()


def find_exclusion_reason(period: Period, consent: Consent) -> ExclusionReason | None:
    """Return why a period must not run, or ``None`` if it may."""
    run, mark = period.decided_by, period.mark
    is_newer = (mark.at if mark else (run and run.finished_at) or 0) > consent.at
    is_unseen = period.doubt is not None and period.doubt.at > consent.at
    if is_unseen and period.may_be_done and not consent.later_doubts:
        return ExclusionReason.IN_DOUBT
    match period.state:
        case PeriodState.IN_PROGRESS:
            return ExclusionReason.IN_PROGRESS
        case PeriodState.DONE | PeriodState.WAIVED if not consent.settled or (mark and is_newer):
            return ExclusionReason.SETTLED
        case PeriodState.UNCERTAIN if is_newer or not consent.uncertain:
            return ExclusionReason.UNCERTAIN
        case PeriodState.DROPPED if period.is_prevented and not consent.uncertain:
            return ExclusionReason.UNCERTAIN
        case PeriodState.UNKNOWN if not consent.unknown:
            return ExclusionReason.UNKNOWN
        case PeriodState.OPEN | PeriodState.DROPPED if period.is_in_doubt and not consent.in_doubt:
            return ExclusionReason.IN_DOUBT
        case PeriodState.OPEN if is_newer and replace(period, doubt=None).is_in_doubt:
            return ExclusionReason.IN_DOUBT
    if period.needs_consent and not (consent.uncertain or consent.by_parent):
        return ExclusionReason.UNCERTAIN
    return None


def build_rerun(
    job: Job,
    period: Period,
    before: Execution | None,
    *,
    trigger: TriggerKind,
    context: RunContext | None,
    salt: str,
    now: Millis,
) -> Execution:
    """Build a period's new run, which is due now and has the body of the run ``before`` it."""
    return Execution(
        id=execution_id(job.id, now, salt),
        job_id=job.id,
        job_name=job.name,
        namespace=job.namespace,
        job_version=job.version,
        trigger=trigger,
        fire_time=now,
        due=now,
        state=State.PENDING,
        available_at=now,
        lane=job.spec.lane,
        exact=job.spec.claim_when_due,
        retry_of=None if before is None else before.id,
        original_fire_time=period.key.time,
        input=None if before is None else before.input,
        context=context,
    )


def join_period(
    run: Execution, period: Period, job: Job, past: Sequence[PastSchedule]
) -> Execution:
    """Give a new run the ``Tocsin-Period-Key`` and the date of its period's earlier runs.

    A receiver can then drop it if it has done that work. A run that repeats a done period on
    purpose gets a key of its own.
    """
    key, own = period.key, (before for before in period.runs if not before.skipped_count)
    first = execution_id(run.job_id, key.time, key.trigger_id + key.variant)
    is_repeat = period.state is PeriodState.DONE
    context = update_context(
        run.context,
        period_key=None if is_repeat else next((before.period_key for before in own), first),
        timezone=find_former_timezone(job, past, key.time),
    )
    return replace(run, context=context)
