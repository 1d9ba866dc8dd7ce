"""Retries that outlast a deploy of the application that a job calls.

The default retries end after three seconds. The presets choose these instead, and the alert about
a short failure suggests them. The web UI's editor has the same rule, and both are tested against
``ui/src/lib/presets.test.json``.
"""

from tocsin.domain.duration import format_duration
from tocsin.domain.executions.model import Attempt, ErrorKind, Execution
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import DeliveryMode, JobSpec

_FIVE_MINUTES = RetryPolicy(max_attempts=6, initial=10 * SECOND)
_PERCENT_OF_GAP = 85
"""How much of the time between two runs the delays may take. The rest is for their jitter."""
_SHORTEST_DELAY: Millis = 500

_BRIEF: Millis = 10 * SECOND
_DEPLOY_STATUSES = frozenset({502, 503})


def choose_deploy_retries(gap: Millis | None) -> RetryPolicy:
    """Return retries that last five minutes, or less than the ``gap`` between two runs."""
    if gap is None:
        return _FIVE_MINUTES

    def find_first_delay(attempts: int) -> Millis:
        # Each delay is twice the one before, and the first is rounded down to a tenth of a second.
        return gap * _PERCENT_OF_GAP // 100 // ((1 << (attempts - 1)) - 1) // 100 * 100

    attempts = next(
        (count for count in (6, 5, 4, 3) if find_first_delay(count) >= _SHORTEST_DELAY), 2
    )
    initial = min(find_first_delay(attempts), _FIVE_MINUTES.initial)
    return RetryPolicy(max_attempts=attempts, initial=initial)


def advise_longer_retries(spec: JobSpec, run: Execution) -> str | None:
    """Return the options for longer retries, if a run has failed as it would in a short deploy."""
    attempts = run.attempts
    if not attempts or not all(_may_be_deploy(spec, attempt) for attempt in attempts):
        return None
    if attempts[-1].started_at + (attempts[-1].duration_ms or 0) - attempts[0].started_at > _BRIEF:
        return None
    gap = spec.schedule.shortest_gap()
    # Retries that stay within a very short interval would be no longer than those that failed.
    longer = choose_deploy_retries(gap if gap and gap >= 3 * _BRIEF else None)
    options = (
        f"--max-attempts {longer.max_attempts} --retry-initial {format_duration(longer.initial)}"
    )
    if spec.retry.factor < longer.factor or spec.retry.max < longer.max:
        options += f" --retry-factor {longer.factor:g} --retry-max {format_duration(longer.max)}"
    return f"If a deploy caused this, retry for longer: update the job with {options}."


def _may_be_deploy(spec: JobSpec, attempt: Attempt) -> bool:
    """Whether an attempt failed as in a deploy, and in a way that its job retries."""
    if attempt.error_kind is ErrorKind.HTTP_STATUS:
        may_repeat = spec.delivery is not DeliveryMode.AT_MOST_ONCE
        fits = may_repeat and attempt.http_status in _DEPLOY_STATUSES
    else:
        fits = attempt.error_kind is ErrorKind.CONNECTION and not attempt.sent
    return fits and spec.target.is_retryable(attempt, spec.retry)
