"""The AWS operations that the general rules of HTTP would misjudge."""

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from tocsin.domain.instant import MINUTE, SECOND, Millis

STILL_RUNNING = "StillRunning"
"""The ``error_code`` of an attempt that timed out before its operation's time limit."""

_MARGIN: Millis = 30 * SECOND
"""For a cold start, and for AWS to report its own timeout."""

_INVOKE = re.compile(r"/2015-03-31/functions/[^/]{1,1000}/invocations")
_FUNCTION_URL = re.compile(
    r"https://[a-z0-9]{1,63}\.lambda-url\.[a-z0-9-]{1,63}\.on\.aws\.?(?:[:/?#]|$)", re.IGNORECASE
)


@dataclass(frozen=True, slots=True)
class HiddenFailure:
    """A failure in a response with status 200."""

    cause: str
    code: str | None = None
    """AWS's reason, but only if no work was done, so that a retry would repeat none."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Operation:
    """AWS's rules for one operation."""

    time_limit: Millis | None = None
    """How long AWS may work before it responds. It goes on if the caller hangs up."""
    temporary: tuple[str, ...] = ()
    """The beginnings of the error codes, besides throttling, that mean "try again"."""
    retry_after: Millis | None = None
    """How long such an error tends to last."""
    find_failure: Callable[[Mapping[str, Any]], HiddenFailure | None] | None = None

    def is_temporary(self, code: object) -> bool:
        """Whether an error code asks for a retry."""
        return isinstance(code, str) and code.startswith(self.temporary)


def _join(fields: Mapping[str, Any], *names: str) -> str:
    return ": ".join(str(fields[name]) for name in names if fields.get(name))


def _find_unplaced_task(body: Mapping[str, Any]) -> HiddenFailure | None:
    if not (failures := body.get("failures")):
        return None
    cause = _join(failures[0], "reason", "detail")
    if body.get("tasks"):
        return HiddenFailure(f"ECS started only some of the tasks: {cause}")
    return HiddenFailure(f"ECS started no task: {cause}", _join(failures[0], "reason"))


def _find_rejected_event(body: Mapping[str, Any]) -> HiddenFailure | None:
    if not (count := body.get("FailedEntryCount")):
        return None
    entries = body.get("Entries") or ()
    first: Mapping[str, Any] = next((entry for entry in entries if entry.get("ErrorCode")), {})
    cause = _join(first, "ErrorCode", "ErrorMessage")
    code = _join(first, "ErrorCode") if count == len(entries) else None
    return HiddenFailure(f"EventBridge rejected {count} of {len(entries)} events: {cause}", code)


def _find_failed_execution(body: Mapping[str, Any]) -> HiddenFailure | None:
    if body.get("status") not in ("FAILED", "TIMED_OUT"):
        return None
    return HiddenFailure(f"the state machine ended as {_join(body, 'status', 'error', 'cause')}")


_FUNCTION_WAKES = (
    *("CodeArtifactUserPendingException", "ENINotReadyException", "ResourceConflictException"),
    *("ResourceNotReadyException", "SnapStartNotReadyException"),
)

_OPERATIONS = {
    # A function's own error is in a header, which is read from every response.
    "Invoke.RequestResponse": Operation(
        time_limit=15 * MINUTE + _MARGIN, temporary=_FUNCTION_WAKES, retry_after=MINUTE
    ),
    "Invoke.Event": Operation(temporary=_FUNCTION_WAKES, retry_after=MINUTE),
    "AmazonEC2ContainerServiceV20141113.RunTask": Operation(
        temporary=("AGENT", "RESOURCE:", "Capacity is unavailable"),
        retry_after=MINUTE,
        find_failure=_find_unplaced_task,
    ),
    "AWSEvents.PutEvents": Operation(
        temporary=("InternalFailure", "InternalException"), find_failure=_find_rejected_event
    ),
    "AWSStepFunctions.StartSyncExecution": Operation(
        time_limit=5 * MINUTE + _MARGIN, find_failure=_find_failed_execution
    ),
}


def find_operation(
    url: str, headers: Iterable[tuple[str, str]], *, has_credential: bool
) -> Operation | None:
    """Return the operation that a request calls.

    With a credential, any host may be a private endpoint of AWS. A function URL may be public.
    A function behind a custom domain is not recognized, so its job must set its own timeout.
    """
    if _FUNCTION_URL.match(url):  # It has no asynchronous invocation.
        return _OPERATIONS["Invoke.RequestResponse"]
    if not has_credential:
        return None
    named = {name.lower(): value for name, value in headers}
    if _INVOKE.search(url):
        return _OPERATIONS.get(f"Invoke.{named.get('x-amz-invocation-type', 'RequestResponse')}")
    return _OPERATIONS.get(named.get("x-amz-target", ""))
