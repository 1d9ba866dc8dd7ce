"""Claiming the runs of a job ahead of their time, although the job forbids overlap.

Nearly every fire of such a job meets no unfinished run. None can appear unnoticed after the claim
either, because whatever adds a run counts the claimed one. The job's timer therefore need not be
exact. If a claim ahead does find an unfinished run, or more than one fire, it decides nothing. The
next poll tries again, and the last one makes the timer exact for that fire, which is then judged at
its due time.
"""

from msgspec.structs import replace

from tocsin.domain.claims.misfire_and_overlap import Timer
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import MINUTE
from tocsin.domain.jobs.model import JobSpec, Overlap

_WAITS_OR_SKIPS = frozenset({Overlap.SKIP, Overlap.QUEUE})


def is_claimed_ahead_if_idle(spec: JobSpec) -> bool:
    """Whether only an unfinished run keeps a job's next run from being claimed ahead."""
    if spec.overlap not in _WAITS_OR_SKIPS or spec.is_decided_at_start:
        return False
    return spec.target.deferral is None


def allow_claim_ahead(timer: Timer, spec: JobSpec) -> Timer:
    """Return the timer to store for a job, which is not exact if it may be claimed ahead.

    ``build_timer`` makes the timer of a job that forbids overlap exact, which is always safe. A
    timer that is stored without passing through here only takes the slower way for one fire.
    """
    if timer.exact and is_claimed_ahead_if_idle(spec):
        return replace(timer, exact=False)
    return timer


def blocks_next_run_soon(execution: Execution, spec: JobSpec) -> bool:
    """Whether the job's next run would wait or be skipped in under a minute, without a result."""
    if spec.overlap not in _WAITS_OR_SKIPS:
        return False
    try:
        interval = spec.schedule.interval_at(execution.fire_time)
    except ValueError:  # An unknown time zone must not lose the result.
        return False
    return interval is not None and interval < MINUTE


def may_start_after_edit(execution: Execution, claimed_as: JobSpec | None, spec: JobSpec) -> bool:
    """Whether a claimed run may start with the definition ``spec``, without a new claim.

    ``claimed_as`` is the definition with which it was claimed, or ``None`` if that is unknown. If
    that allowed overlap and ``spec`` does not, only a new claim can tell whose turn it is.
    """
    if execution.exact or spec.execution_overlap is Overlap.ALLOW:
        return True
    was_alone = claimed_as is not None and claimed_as.execution_overlap is not Overlap.ALLOW
    return was_alone and is_claimed_ahead_if_idle(spec)
