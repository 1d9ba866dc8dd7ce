"""What a person's request does to a run that waits for its retry.

Whoever runs a failing job has usually just mended it, and wants its work done once. A plain trigger
therefore stands for the waiting run, and any trigger brings the retry forward.
"""

from collections.abc import Collection

from msgspec.structs import replace

from tocsin.domain.executions.model import Execution, State, TriggerKind
from tocsin.domain.executions.run_context import NO_CONTEXT, update_context
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import DeliveryMode, JobSpec

MAX_EARLY_RETRIES = 20
"""How often requests can start one run's retry early, so that a flood of them makes few calls."""


def waits_for_retry(run: Execution, now: Millis) -> bool:
    """Whether a run has failed an attempt, and has not begun the next."""
    if not run.attempts or run.cancelling:
        return False
    # A node may claim a retry shortly before its time.
    is_claimed_ahead = run.owner is not None and (run.available_at or 0) > now
    return run.state is State.PENDING or (run.state is State.CLAIMED and is_claimed_ahead)


def is_plain_trigger(run: Execution) -> bool:
    """Whether a run is a scheduled job's trigger without a date, parameters, body or runner."""
    context = run.context or NO_CONTEXT
    return run.trigger is TriggerKind.MANUAL and bool(context.extra) and not context.runners


def takes_plain_trigger(run: Execution, spec: JobSpec, lost: Collection[str], now: Millis) -> bool:
    """Whether a run waits for a retry that does the work which a plain trigger asks for.

    So does one that a ``lost`` node has claimed, because its rescue makes that attempt again.
    """
    is_rescued = run.owner in lost and spec.delivery is not DeliveryMode.AT_MOST_ONCE
    is_waiting = waits_for_retry(run, now) or (is_rescued and not run.cancelling)
    does_usual_work = run.trigger is TriggerKind.SCHEDULE or is_plain_trigger(run)
    return does_usual_work and is_waiting


def keeps_delays(spec: JobSpec) -> bool:
    """Whether a job states its overlap and its delays, so that no trigger starts a retry early."""
    return not (spec.leaves_open("overlap") or spec.leaves_open("retry.initial"))


def start_retry_early(waiting: Execution, now: Millis) -> Execution | None:
    """Return a run whose retry starts now, or ``None`` if it cannot start any sooner.

    The attempt is an additional one, so that the retries still outlast a deploy.
    """
    retry_at = waiting.available_at or 0
    if waiting.state is not State.PENDING or waiting.queued or not waiting.attempts:
        return None
    if (
        retry_at <= now
        or sum(attempt.is_early for attempt in waiting.attempts) >= MAX_EARLY_RETRIES
    ):
        return None
    number = len(waiting.attempts) + 1
    context = update_context(waiting.context, early_attempt=number, retry_at=retry_at)
    return replace(waiting, available_at=now, context=context)


def was_just_retried(run: Execution, now: Millis) -> bool:
    """Whether a request has brought a run's last attempt forward, and may now come again."""
    is_recent = now - (run.finished_at or now) < 10 * MINUTE
    return is_recent and 0 < (run.context or NO_CONTEXT).early_attempt == len(run.attempts)
