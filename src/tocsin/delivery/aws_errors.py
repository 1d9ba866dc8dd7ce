"""Errors that AWS reports beside the HTTP status."""

import re
from contextlib import suppress

import orjson
from msgspec.structs import replace

from tocsin.delivery.http import HttpOutcome
from tocsin.domain.calls.aws_operations import STILL_RUNNING, HiddenFailure, Operation
from tocsin.domain.duration import format_duration
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.jobs.model import JobSpec
from tocsin.domain.secrets.value_masking import Mask
from tocsin.domain.targets.http import HttpTarget
from tocsin.engine.caller_port import CallResult

MAX_CAUSE = 500

_CAUSE_FIELDS = ("errorType", "errorMessage")
_CODE_IN_BODY = re.compile(r'<Code>([^<]+)</Code>|"(?:__type|[Cc]ode)"\s*:\s*"([^"]+)"')
_CODE = re.compile(r"(?:[^#:]*#)?([\w.]{1,100})(?::.*)?", re.ASCII)


def find_error_code(outcome: HttpOutcome) -> str | None:
    """Return the code of a failed request, such as ``ThrottlingException``, in any AWS protocol."""
    in_body = _CODE_IN_BODY.search(outcome.excerpt)
    code = _CODE.fullmatch(outcome.aws_error or (in_body[1] or in_body[2] if in_body else ""))
    return code[1] if code else None


def describe_function_error(body: str) -> str:
    """Return the error message for a Lambda function that failed, although the status is 200."""
    cause = ""
    with suppress(ValueError):
        if isinstance(found := orjson.loads(body), dict):
            cause = ": ".join(str(found[key]) for key in _CAUSE_FIELDS if key in found)
    return f"the Lambda function failed: {_one_line(cause) or 'see the response'}"


def apply_operation_rules(
    result: CallResult, spec: JobSpec, body: str, mask: Mask | None
) -> CallResult:
    """Correct a call's result by the rules of its AWS operation, unless the job has its own.

    A job that sets ``retry.initial`` or ``retry.max`` keeps those delays after a temporary error.
    """
    target, attempt = spec.target, result.attempt
    if not isinstance(target, HttpTarget) or (operation := target.aws_operation) is None:
        return result
    limit = operation.time_limit or 0
    if (
        attempt.error_kind is ErrorKind.TIMEOUT
        and result.request_written
        and target.timeout < limit
    ):
        advice = f"AWS may still be running it; set target.timeout to {format_duration(limit)}"
        error = f"{attempt.error}; {advice}"
        attempt = replace(attempt, error=error, details={"error_code": STILL_RUNNING})
    elif (
        attempt.error_kind is None
        and not (target.keywords and target.keywords.success)
        and (failure := _find_hidden_failure(operation, body))
    ):
        texts = failure.cause, failure.code or ""
        error, code = (_one_line(text if mask is None else mask(text)) for text in texts)
        details = {"error_code": code} if code else None
        attempt = replace(attempt, error_kind=ErrorKind.EXCEPTION, error=error, details=details)
    wait, usual = result.retry_after, RetryPolicy()
    has_own_initial = spec.retry.initial != usual.initial and not spec.leaves_open("retry.initial")
    has_own_delays = has_own_initial or spec.retry.max != usual.max
    if operation.is_temporary((attempt.details or {}).get("error_code")) and not has_own_delays:
        wait = wait or operation.retry_after
    return CallResult(attempt, result.request_written, wait)


def _find_hidden_failure(operation: Operation, body: str) -> HiddenFailure | None:
    with suppress(ValueError, LookupError, AttributeError, TypeError):  # It is not AWS's response.
        return operation.find_failure(orjson.loads(body)) if operation.find_failure else None
    return None


def _one_line(text: str) -> str:
    return re.sub(r"[\s\x00-\x1f\x7f-\x9f]+", " ", text)[:MAX_CAUSE]
