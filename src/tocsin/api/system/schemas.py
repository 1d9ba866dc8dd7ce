"""Response schemas for statistics and health."""

from typing import Annotated, Literal, NotRequired, TypeAlias

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.http.schemas import DurationText, Instant


class JobCounts(TypedDict):
    """The number of jobs in each status."""

    active: int
    paused: int
    completed: int
    cancelled: int
    retired: NotRequired[int]


MissedRuns: TypeAlias = Annotated[
    int, Field(description="Skipped and cancelled runs that count against the success ratio.")
]
SuccessRatio: TypeAlias = Annotated[
    float | None, Field(description="succeeded / (succeeded + failed + missed); null without any.")
]


class ExecutionCounts(TypedDict):
    """Execution counts by state; finished executions count only within the requested period."""

    pending: int
    claimed: int
    succeeded: int
    failed: int
    cancelled: int
    skipped: int


class LatenessOut(TypedDict):
    """Percentiles of how late executions started, in milliseconds; null if none started."""

    p50: float | None
    p95: float | None
    p99: float | None


class RatesOut(TypedDict):
    """Average executions, failures and attempts per minute over the requested period."""

    ended_per_minute: float
    failed_per_minute: float
    attempts_per_minute: float


class MinuteOut(TypedDict):
    """Counts and start delays of the executions that ended in one time bucket.

    Buckets without executions are omitted.
    """

    minute: Annotated[Instant, Field(description="The start of the step.")]
    succeeded: int
    failed: int
    cancelled: int
    skipped: int
    lateness_ms: LatenessOut


class NextFire(TypedDict):
    """The next scheduled run of a job."""

    job_id: str
    job_name: str
    due: Instant


class CapacityOut(TypedDict):
    """The amount used and the maximum allowed for one storage limit."""

    used: int
    limit: int


class CapacitiesOut(TypedDict):
    """Usage of the limits on the number of jobs and on the size of their definitions."""

    jobs: CapacityOut
    definition_bytes: CapacityOut


class FailureRateOut(TypedDict):
    """How many executions succeeded and failed in the last 10 minutes of the requested period."""

    succeeded: int
    failed: int
    degraded: Annotated[bool, Field(description="Whether more fail than `/healthz` tolerates.")]


class StatsOut(TypedDict):
    """A namespace's job and execution statistics over the requested period."""

    window: DurationText
    since: Instant
    jobs: JobCounts
    executions: ExecutionCounts
    waiting_for_runner: Annotated[
        int, Field(description="The executions in the state `claimed` that wait for a runner.")
    ]
    missed: MissedRuns
    success_ratio: SuccessRatio
    recent: FailureRateOut
    rates: RatesOut
    lateness_ms: LatenessOut
    minutes: list[MinuteOut]
    next_fires: list[NextFire]
    capacity: Annotated[
        CapacitiesOut | None,
        Field(description="Of all namespaces; null for a key that is limited to one."),
    ]


class PercentilesOut(TypedDict):
    """Percentiles in milliseconds; null without data."""

    p50: float | None
    p95: float | None
    p99: float | None
    max: float | None


class JobStatsOut(TypedDict):
    """A job's execution counts, durations and start delays over the requested period."""

    window: DurationText
    since: Instant
    complete: Annotated[
        bool,
        Field(
            description="false: these only go back to `since`; the rest are too many, or deleted."
        ),
    ]
    executions: ExecutionCounts
    attempts: int
    missed: MissedRuns
    success_ratio: SuccessRatio
    duration_ms: PercentilesOut
    attempt_duration_ms: Annotated[
        PercentilesOut, Field(description="Of single attempts, without the waits between them.")
    ]
    lateness_ms: PercentilesOut


class HealthOut(TypedDict):
    """The health of the service."""

    status: Literal["ok", "degraded"]
    version: str
    window: DurationText
    succeeded: Annotated[
        int | None,
        Field(description="All counts are null without a key for all namespaces."),
    ]
    failed: int | None
    failed_ratio: float | None
    threshold: float
    reason: str | None


class CheckOut(TypedDict):
    """The result of one readiness check."""

    name: str
    ok: bool
    detail: Annotated[str, Field(description="Empty without a key for all namespaces.")]


class ReadyOut(TypedDict):
    """Whether this node is ready to run jobs, with the result of each readiness check."""

    ready: bool
    checks: list[CheckOut]


class EchoOut(TypedDict):
    """The request that the demo endpoint received."""

    method: str
    path: str
    query: dict[str, str]
    headers: dict[str, str]
    body: str
