"""The safety net: warnings about jobs and monitors that have raised no alert, but do not work.

Other alerts name a failure. The net does not ask for one. It warns when scheduled times pass
without *proof* that the work was done or not needed, and when too many runs fail between the
successes. Its warnings have the lowest priority: a subject that is in an incident gets none, and a
subject that fails in a way that has a name leaves its warning for an incident of its own.
"""

from enum import StrEnum
from hashlib import blake2b

from tocsin.domain.alerts.detection.failure_share import SHARE_CAUSE
from tocsin.domain.alerts.incident import AlertType, Closing, SubjectKind
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.instant import DAY, Millis

UNPROVEN_TIMES = 3
"""How many scheduled times in a row may pass without proof."""

RARE_RUNS: Millis = 6 * DAY
"""If the next run is at least this far away, one time without proof is too many."""


MAX_HINT = 300
"""The length of a cure that a report gives."""


class Outcome(StrEnum):
    """What happened at a scheduled time in place of a proven success."""

    UNKNOWN = "unknown"
    GUARDED = "guarded"
    LOCKED = "locked"
    SKIPPED = "skipped"
    FAILED = "failed"
    MISSED = "missed"
    UNFINISHED = "unfinished"


_DESCRIPTIONS = {
    Outcome.UNKNOWN: "ended with an unknown result",
    Outcome.GUARDED: "ended with exit status 1, from its guard or from its work",
    Outcome.LOCKED: "found its lock taken",
    Outcome.SKIPPED: "was skipped",
    Outcome.FAILED: "failed",
    Outcome.MISSED: "did not start",
    Outcome.UNFINISHED: "did not end",
}

_ACCEPT = "If that is as intended, accept unproven results on the incident's page."
_MONITOR_CURES = {
    Outcome.UNKNOWN: "Tocsin sees the job start, but not whether it works. Have it report its "
    f"result, for example with `tocsin exec`. {_ACCEPT}",
    Outcome.GUARDED: "If the work has failed, repair it. If the guard only found nothing to do, "
    'choose "Status 1 is normal here" on the incident\'s page, or run `tocsin incidents accept` '
    "with the incident's number and its namespace.",
    Outcome.LOCKED: "The job's own lock, such as that of flock, was held, so the run did no work. "
    "Check whether an earlier run hangs or has left a stale lock. " + _ACCEPT,
    Outcome.SKIPPED: f"Check the lock or condition that keeps the job from running. {_ACCEPT}",
}
_MONITOR_CURE = "The monitor's reports show what happened. One successful run ends this warning."
_JOB_CURE = "The job's runs show what happened. A success or a mark ends this warning."


def count_allowed_times(gap: Millis | None) -> int:
    """Return after how many times without proof to warn, given the time to the next run, if any."""
    return 1 if gap is None or gap >= RARE_RUNS else UNPROVEN_TIMES


def unproven_signal(
    kind: SubjectKind,
    subject_id: str,
    *,
    at: Millis,
    since: Millis,
    count: int,
    outcome: Outcome,
    detail: str | None,
    hint: str | None = None,
    line: str = "",
) -> Signal:
    """Build the warning that ``count`` scheduled times have passed without proof.

    Subjects share a warning, and are accepted together, only if ``hint`` and ``line`` are equal.
    """
    times = "The last scheduled run"
    if count > 1:
        times = f"None of {count:,} scheduled runs is known to have done its work. The last"
    cure = _JOB_CURE if kind is SubjectKind.JOB else _MONITOR_CURES.get(outcome, _MONITOR_CURE)
    cause = f"{AlertType.UNPROVEN}:{kind}:{outcome}"
    if hint or line:
        cause += ":" + blake2b(f"{hint} {line}".encode(), digest_size=6).hexdigest()
    return Signal(
        kind=kind,
        id=subject_id,
        sign=SignalKind.DOWN,
        at=at,
        trouble=AlertType.UNPROVEN,
        since=since,
        count=count,
        error=": ".join(filter(None, [f"{times} {_DESCRIPTIONS[outcome]}", detail]))[:500],
        hint=f"{hint} {_ACCEPT}" if hint else cure,
        cause=cause,
    )


def proof_signal(
    kind: SubjectKind, subject_id: str, at: Millis, dismissal: Closing | None = None
) -> Signal:
    """Build the signal that ends a warning about missing proof, as a recovery by default."""
    return Signal(
        kind=kind,
        id=subject_id,
        sign=SignalKind.UP if dismissal is None else SignalKind.SET_ASIDE,
        at=at,
        ends=(AlertType.UNPROVEN,),
        dismissal=dismissal,
    )


def is_net_cause(cause: str | None) -> bool:
    """Whether an incident with this grouping key holds warnings of the safety net."""
    return (cause or "").startswith((AlertType.UNPROVEN, SHARE_CAUSE))


def is_guard_cause(cause: str | None) -> bool:
    """Whether an incident with this grouping key warns of a guarded line's exit status 1."""
    return (cause or "").startswith(f"{AlertType.UNPROVEN}:{SubjectKind.MONITOR}:{Outcome.GUARDED}")


def is_same_class(cause: str | None, other: str | None) -> bool:
    """Whether two grouping keys are both of alerts, or of warnings that are accepted alike."""
    return all(test(cause) is test(other) for test in (is_net_cause, is_guard_cause))
