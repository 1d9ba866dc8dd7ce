"""Which calls may have done their work, although they did not succeed."""

from tocsin.domain.executions.model import FAILED_CHECKS, Attempt, ErrorKind, Execution, Reason
from tocsin.domain.instant import SECOND, Millis

NO_RESPONSE = frozenset(
    {
        ErrorKind.TIMEOUT,
        ErrorKind.CONNECTION,
        ErrorKind.PROTOCOL,
        ErrorKind.CANCELLED,
        ErrorKind.LOST,
        ErrorKind.RUNNER_LOST,
    }
)
GATEWAY_ERRORS = (502, 504, 524)
"""The HTTP statuses of a proxy that got no valid response; the application may still be at work."""

PROXY_TIMEOUTS = frozenset({504, 524})

ROUTER_SILENCE: Millis = 25 * SECOND
"""After this long, a 502 or 503 reports a router's own timeout, which is often 30 seconds."""

ABORTS = frozenset({Reason.REQUESTED, Reason.REPLACED})
"""The reasons for which a call in progress is cancelled."""


def may_have_worked(attempt: Attempt) -> bool:
    """Whether a failed attempt may have done its work.

    That is so if it has no result, or if only Tocsin's check of the response has failed it.
    """
    return has_no_result(attempt) or attempt.error_kind in {ErrorKind.KEYWORD, *FAILED_CHECKS}


def is_late_refusal(attempt: Attempt, retry_after: Millis | None) -> bool:
    """Whether a 502 or 503 has come after a long silence, with no sign of the application.

    Such signs are the header ``Retry-After``, and the error code of an AWS service.
    """
    return (
        attempt.http_status in {502, 503}
        and attempt.error_kind is ErrorKind.HTTP_STATUS
        and attempt.duration_ms - attempt.send_delay_ms >= ROUTER_SILENCE
        and retry_after is None
        and "error_code" not in (attempt.details or {})
    )


def has_proxy_timed_out(attempt: Attempt) -> bool:
    """Whether a proxy gave up waiting for the application's response."""
    return attempt.is_router_timeout or attempt.http_status in PROXY_TIMEOUTS


def has_timed_out(attempt: Attempt) -> bool:
    """Whether Tocsin or a proxy gave up waiting for the response to a request that was sent."""
    is_timeout = attempt.error_kind is ErrorKind.TIMEOUT or has_proxy_timed_out(attempt)
    return is_timeout and attempt.sent


def has_no_result(attempt: Attempt) -> bool:
    """Whether an attempt was sent, and then was killed or got no response from the application."""
    if not (attempt.started and attempt.sent and attempt.error_kind):
        return False
    kind, results = attempt.error_kind, (attempt.details or {}, *attempt.shares.values())
    was_killed = kind is ErrorKind.EXIT and any("signal" in ended for ended in results)
    is_gateway_error = attempt.is_router_timeout or attempt.http_status in GATEWAY_ERRORS
    return was_killed or kind in NO_RESPONSE or is_gateway_error


def broke_bound(run: Execution) -> bool:
    """Whether a run has done work, and then failed because of a number or value in its output."""
    return bool(run.attempts) and run.attempts[-1].error_kind in FAILED_CHECKS


def was_aborted(run: Execution) -> bool:
    """Whether a run was cancelled while a node owned it, so that its call may have been sent.

    No attempt need be stored for that call.
    """
    return run.reason in ABORTS and run.owner is not None
