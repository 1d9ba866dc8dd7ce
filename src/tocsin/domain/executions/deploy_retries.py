"""The advice to retry for longer, in the alert about a failure that a deploy may have caused.

The default retries end after three seconds. The alert suggests those that a preset would choose.
"""

from collections.abc import Callable

from tocsin.domain.duration import format_duration
from tocsin.domain.executions.model import Attempt, ErrorKind, Execution
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import DeliveryMode, JobSpec

_BRIEF: Millis = 10 * SECOND
_DEPLOY_STATUSES = frozenset({502, 503})


def advise_longer_retries(
    spec: JobSpec, run: Execution, choose_retries: Callable[[Millis | None], tuple[int, Millis]]
) -> str | None:
    """Return the options for longer retries, if a run has failed as it would in a short deploy.

    ``choose_retries`` gives a preset's attempts and first delay for the time between two runs. It
    is an argument because the presets are in the client, which the domain cannot import.
    """
    attempts = run.attempts
    if not attempts or not all(_may_be_deploy(spec, attempt) for attempt in attempts):
        return None
    if attempts[-1].started_at + (attempts[-1].duration_ms or 0) - attempts[0].started_at > _BRIEF:
        return None
    gap = spec.schedule.shortest_gap()
    # Retries that stay within a very short interval would be no longer than those that failed.
    count, initial = choose_retries(gap if gap and gap >= 3 * _BRIEF else None)
    longer = RetryPolicy(max_attempts=count, initial=initial)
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
