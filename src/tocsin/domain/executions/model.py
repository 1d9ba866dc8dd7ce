"""Executions (one run of a job for one fire time) and their attempts."""

from collections.abc import Mapping
from enum import StrEnum
from functools import lru_cache
from hashlib import blake2b
from typing import Any, Final, cast

from msgspec.structs import replace

from tocsin.domain.dependencies.model import ParentWait
from tocsin.domain.executions.run_context import NO_CONTEXT, RunContext
from tocsin.domain.instant import Millis
from tocsin.domain.value import Json, Value

MAX_LOST_IN_A_ROW = 5
"""After this many consecutive lost attempts an execution ends as failed/lost."""

OUTPUTS: Final = "outputs"
"""The entry of an attempt's ``details`` that holds the values which it gave."""


class State(StrEnum):
    """The state of an execution. All states except pending and claimed are final."""

    PENDING = "pending"
    CLAIMED = "claimed"
    SUCCEEDED = "succeeded"
    FAILED = "failed"
    CANCELLED = "cancelled"
    SKIPPED = "skipped"

    @property
    def final(self) -> bool:
        """Whether the state is terminal."""
        return self is not _PENDING and self is not _CLAIMED


# Aliases for speed: see domain/value.py.
_PENDING = State.PENDING
_CLAIMED = State.CLAIMED


class TriggerKind(StrEnum):
    """The origin of an execution."""

    SCHEDULE = "schedule"
    MANUAL = "manual"
    RETRY = "retry"
    BACKFILL = "backfill"


class Reason(StrEnum):
    """Why an execution was skipped, cancelled or lost."""

    MISFIRE = "misfire"
    OVERLAP = "overlap"
    QUEUE_FULL = "queue_full"
    PAUSED = "paused"
    DELETED = "deleted"
    RETIRED = "retired"
    CHANGED = "changed"
    REPLACED = "replaced"
    REQUESTED = "requested"
    PURGED = "purged"
    EXPIRED = "expired"
    LOST = "lost"
    UPSTREAM = "upstream"
    """Its parents did not succeed in time. A pending execution has it while it waits for them."""
    PARENT_SKIPPED = "parent_skipped"
    """A parent left out the time that it needed, and a later run will follow a later time."""
    NOT_NEEDED = "not_needed"
    """The monitor of a standby has reported the run."""
    SUPERSEDED = "superseded"
    """Another run, a later run's window or a mark has taken over its period."""
    RESTORED = "restored"
    """The database was restored from a backup, after which the work may have been done."""
    UNKNOWN_OUTCOME = "unknown_outcome"
    """A failure handler waits for a person, because the failed run may have done its work."""


class ErrorKind(StrEnum):
    """How an attempt failed."""

    TIMEOUT = "timeout"
    CONNECTION = "connection"
    DNS = "dns"
    TLS = "tls"
    PROTOCOL = "protocol"
    HTTP_STATUS = "http_status"
    REDIRECT = "redirect"
    BLOCKED = "blocked"
    TOO_LARGE = "too_large"
    EXCEPTION = "exception"
    EXIT = "exit"
    KEYWORD = "keyword"
    EXPECT = "expect"
    """The work was done, but a number broke its bound."""
    OUTPUT = "output"
    """The work was done, but one of the job's ``outputs`` is missing or unusable."""
    NOT_STARTED = "not_started"
    RUNNER_LOST = "runner_lost"
    CANCELLED = "cancelled"
    LOST = "lost"

    @classmethod
    def decode(cls, value: str) -> ErrorKind:
        """Decode a stored error kind, preserving unknown values written by a newer version."""
        try:
            return cls(value)
        except ValueError:
            unknown = str.__new__(cls, value)
            unknown._name_, unknown._value_ = value.upper(), value
            return unknown

    def __reduce_ex__(self, protocol: object) -> tuple[object, ...]:
        """Pickle by value: a worker process could not look up an unknown kind by its name."""
        return ErrorKind.decode, (self._value_,)


FAILED_CHECKS: Final = (ErrorKind.EXPECT, ErrorKind.OUTPUT)
"""The kinds of an attempt that has ended normally, and that is therefore never retried."""


class Timings(Value, frozen=True, kw_only=True, gc=False):
    """The duration of each phase of an HTTP call in milliseconds; ``None`` for a skipped phase."""

    dns_ms: float | None = None
    connect_ms: float | None = None
    proxy_ms: float | None = None
    tls_ms: float | None = None
    first_byte_ms: float | None = None
    total_ms: float | None = None


class ResponseExcerpt(Value, frozen=True, kw_only=True, gc=False):
    """The beginning of a response body."""

    excerpt: str
    truncated: bool


class RedirectStep(Value, frozen=True, kw_only=True):
    """One request in a redirect chain, with its status."""

    method: str
    url: str
    """The URL without its query values, which may be credentials."""
    status: int | None
    """The HTTP status; ``None`` if there was no response."""


class Attempt(Value, frozen=True, kw_only=True, gc=False):
    """One attempt to execute a target."""

    number: int
    started_at: Millis
    duration_ms: float
    send_delay_ms: int = 0
    """The time from ``started_at`` until the request was written, such as for connecting."""
    http_status: int | None = None
    error_kind: ErrorKind | None = None
    error: str | None = None
    node: str
    """The name of the node that made the call."""
    timings: Timings | None = None
    response: ResponseExcerpt | None = None
    steps: tuple[RedirectStep, ...] = ()
    """The call's requests in order, if it was redirected."""
    details: dict[str, Json] | None = None
    """Results specific to the target kind, such as an exception."""
    holds_pool_until: Millis | None = None
    """Until when the job's pool starts no calls, after a 429 response with ``Retry-After``."""
    started: bool = True
    """False if no runner started the command; ``started_at`` is then when the wait began."""
    sent: bool = True
    """False if no byte was sent. Before 0.6.0, only timeouts and ``at_most_once`` recorded that."""
    is_early: bool = False
    """Whether a trigger started this failed attempt early, so that it does not count."""
    is_router_timeout: bool = False
    """Whether its status 502 or 503 came so late that it counts as a 504."""
    work_hash: str = ""
    """With ``all_runners``, identifies the command that it ran; see ``rolling_runs``."""
    token_rejected: bool = False
    """Whether the target refused a credential's token. It decides the retry, and is not stored."""

    @property
    def shares(self) -> Mapping[str, Mapping[str, Any]]:
        """The result on each runner, by name, if the command runs on ``all_runners``."""
        return cast("Mapping[str, Any]", (self.details or {}).get("runners", {}))

    @property
    def longest_share_ms(self) -> float:
        """Its duration, or that of its slowest host if the hosts have taken turns."""
        own = (share["duration_ms"] for share in self.shares.values() if "duration_ms" in share)
        return float(max(own, default=self.duration_ms))

    @property
    def outputs(self) -> dict[str, str]:
        """The values that it gave. A worker may report any other JSON under the same name."""
        found = (self.details or {}).get(OUTPUTS)
        pairs = found.items() if isinstance(found, dict) else ()
        return {name: value for name, value in pairs if isinstance(value, str)}


class Execution(Value, frozen=True, kw_only=True, gc=False):
    """The stored record of one run of a job, including its attempts."""

    id: str
    job_id: str
    job_name: str
    namespace: str = "default"
    job_version: int
    trigger: TriggerKind = TriggerKind.SCHEDULE
    fire_time: Millis
    due: Millis
    """When the first attempt should start; lateness is measured from it."""
    state: State
    reason: Reason | None = None
    queued: bool = False
    """Whether the execution waits for older ones of its job to end (overlap ``queue``)."""
    available_at: Millis | None = None
    """When a pending execution may be claimed; ``None`` while it waits for a pool or parents."""
    lane: int
    exact: bool
    owner: str | None = None
    """The id of the node process that last claimed the execution."""
    retry_of: str | None = None
    original_fire_time: Millis | None = None
    """The fire time of the period that a manual retry, or a trigger for a past time, runs."""
    input: str | None = None
    """The JSON sent with a trigger, which replaces the target's body. Decoded, it can take 5 MB.

    A long body is loaded only for a claim or a read of one execution. Otherwise this holds a
    stand-in with the body's size in bytes, such as ``@70000``.
    """
    context: RunContext | None = None
    skipped_until: Millis | None = None
    """The last fire time of a skipped range, if it covers more than one."""
    skipped_count: int | None = None
    attempts: tuple[Attempt, ...] = ()
    finished_at: Millis | None = None

    @property
    def logical_time(self) -> Millis:
        """The fire time sent to the target; a manual retry uses the original execution's."""
        if self.original_fire_time is not None:
            return self.original_fire_time
        # 0.1.0 did not store the original fire time of a retry.
        return self.fire_time if self.retry_of is None else fire_time_from_id(self.retry_of)

    @property
    def nominal_time(self) -> Millis:
        """The ``logical_time`` before a calendar moved it."""
        return (self.context and self.context.nominal_time) or self.logical_time

    @property
    def period_key(self) -> str:
        """The key that a period's runs share until it is done, so a receiver can drop repeats."""
        return (self.context and self.context.period_key) or self.id

    @property
    def first_started_attempt(self) -> Attempt | None:
        """The first attempt whose work began; lateness and duration are measured from it."""
        for attempt in self.attempts:
            if attempt.started:
                return attempt
        return None

    @property
    def last_started_attempt(self) -> Attempt | None:
        """The last attempt whose work began, which gives the run its outputs and its host."""
        return next((attempt for attempt in reversed(self.attempts) if attempt.started), None)

    @property
    def duration_ms(self) -> float | None:
        """The time from the first start to the end of the last attempt; ``None`` if none began."""
        first = self.first_started_attempt
        if first is None:
            return None
        last = self.attempts[-1]
        return last.started_at - first.started_at + last.duration_ms

    @property
    def peak_memory_bytes(self) -> int:
        """The most memory that its command took in any attempt and on any runner; 0 if unknown."""
        results = (
            result
            for attempt in self.attempts
            if attempt.details
            for result in (attempt.details, *attempt.shares.values())
        )
        sizes = (result.get("peak_memory_bytes") for result in results)
        return max((size for size in sizes if isinstance(size, int)), default=0)

    @property
    def waits_for_pool(self) -> bool:
        """Whether the execution is due but is waiting for capacity in its job's pool."""
        return self.state is _PENDING and self.available_at is None and self.reason is None

    @property
    def awaits_parents(self) -> bool:
        """Whether the execution waits for its job's parents, and so does not count as overlap."""
        return self.state is _PENDING and self.reason is Reason.UPSTREAM

    @property
    def is_custom(self) -> bool:
        """Whether it has its own body or parameters, and so does not do the job's usual work."""
        return self.input is not None or (self.context is not None and self.context.partial)

    @property
    def handles_own_failure(self) -> bool:
        """Whether it is a handler's run with parameters, whose work no other run does."""
        context = self.context or NO_CONTEXT
        has_values = context.params or any(offer.values for offer in context.offers)
        return bool(context.handles and has_values)

    @property
    def is_narrowed(self) -> bool:
        """Whether it is for only some of the hosts of its job. No child accepts such a run."""
        return self.context is not None and self.context.narrowed

    @property
    def is_repair(self) -> bool:
        """Whether a repair started it. Its trigger is then ``backfill``."""
        return (self.context or NO_CONTEXT).repair

    @property
    def counts_for_children(self) -> bool:
        """Whether its result counts for a scheduled job's children. Most custom runs do not."""
        return (self.context or NO_CONTEXT).for_children or not self.is_custom

    @property
    def parent_wait(self) -> ParentWait | None:
        """What the execution waits for, or has waited for, if its job has parents."""
        return None if self.context is None else self.context.wait

    @property
    def live(self) -> bool:
        """Whether the execution is unfinished, that is, pending or claimed."""
        return not self.state.final

    def is_planned_ahead(self, now: Millis) -> bool:
        """Whether it is a scheduled run that is not due yet. Nodes create and claim runs early."""
        return self.trigger is TriggerKind.SCHEDULE and not self.attempts and self.due > now

    @property
    def has_no_verdict(self) -> bool:
        """Whether it ended in a way that says nothing about its job's health."""
        return self.reason is Reason.SUPERSEDED or self.reason is Reason.RESTORED

    @property
    def deferred(self) -> bool:
        """Whether a worker or runner has to complete the attempt, so that no node owns it."""
        return self.state is _CLAIMED and self.owner is None

    @property
    def cancelling(self) -> bool:
        """Whether the execution was cancelled, but its worker has not confirmed that yet."""
        return self.state is _CLAIMED and self.reason is not None


EVENT_FIELDS: Final = (
    "id",
    "job_id",
    "job_name",
    "namespace",
    "trigger",
    "fire_time",
    "due",
    "state",
    "reason",
    "available_at",
    "finished_at",
    "skipped_until",
    "skipped_count",
    "retry_of",
)
"""Execution fields sent in events and to other nodes, in addition to the attempts."""


def execution_id(job_id: str, fire_time: Millis, salt: str = "") -> str:
    """Derive an execution's id, a version 8 UUID, from its job and fire time.

    The id is 48 bits of the fire time in milliseconds followed by a hash of the job id. This
    prevents duplicate executions, sorts by time and gives receivers a stable key. Manual triggers
    and retries pass a ``salt``.
    """
    hashed = blake2b(f"{job_id}{salt}".encode(), digest_size=10).hexdigest()
    return f"{_id_prefix(fire_time)}{hashed[:3]}-{_VARIANT[hashed[3]]}{hashed[4:7]}-{hashed[7:19]}"


def unread_body(size: int) -> str:
    """Return the stand-in for a body of ``size`` bytes that is not loaded. It is never JSON."""
    return f"@{size}"


def unread_body_size(text: str | None) -> int:
    """Return the size in a stand-in such as ``@70000``; 0 for a real body or ``None``."""
    return int(text[1:]) if text and text[0] == "@" and text[1:].isdecimal() else 0


def fire_time_from_id(execution_id: str) -> Millis:
    """Extract the fire time from an execution id."""
    return int(execution_id[:8] + execution_id[9:13], 16)


_VARIANT = {digit: "89ab"[int(digit, 16) & 3] for digit in "0123456789abcdef"}
"""Maps a hex digit to a UUID variant digit, whose top two bits are 10 (RFC 9562, 5.8)."""


@lru_cache(maxsize=512)  # Many jobs share a fire time.
def _id_prefix(fire_time: Millis) -> str:
    time = format(fire_time, "012x")
    return f"{time[:8]}-{time[8:]}-8"


def lost_attempt(execution: Execution, *, node: str, now: Millis) -> Attempt:
    """Build the record of an attempt whose node died."""
    started = min(execution.available_at or execution.due, now)
    return Attempt(
        number=len(execution.attempts) + 1,
        started_at=started,
        duration_ms=float(now - started),
        error_kind=ErrorKind.LOST,
        error=f"the node {node} stopped during this call; the target may have received it",
        node=node,
    )


def count_attempts_used(attempts: tuple[Attempt, ...]) -> int:
    """Count the attempts that apply to ``max_attempts``, which lost and early ones do not."""
    return sum(not (one.error_kind is ErrorKind.LOST or one.is_early) for one in attempts)


def count_consecutive_lost(attempts: tuple[Attempt, ...]) -> int:
    """Count how many of the latest attempts in a row were lost because their node died."""
    count = 0
    for attempt in reversed(attempts):
        if attempt.error_kind is not ErrorKind.LOST:
            break
        count += 1
    return count


def close_execution(
    execution: Execution,
    state: State,
    reason: Reason | None,
    now: Millis,
    *,
    attempts: tuple[Attempt, ...] | None = None,
) -> Execution:
    """Return the execution in a final state, optionally with new ``attempts``."""
    return replace(
        execution,
        state=state,
        reason=reason,
        queued=False,
        available_at=None,
        attempts=execution.attempts if attempts is None else attempts,
        finished_at=now,
    )
