"""Response schemas for jobs, job status and previews."""

from typing import Annotated, Any, Literal, NotRequired, TypeAlias

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.attention.health_reasons import HealthWordsOut
from tocsin.api.executions.schemas import ExecutionSummary
from tocsin.api.http.schemas import (
    DurationText,
    FieldProblemOut,
    Instant,
    LinkOut,
    PhraseOut,
    page_schema,
)
from tocsin.domain.jobs.health import JobHealth
from tocsin.domain.jobs.model import DeliveryMode, JobStatus, MisfirePolicy, Overlap, Track
from tocsin.domain.schedule.when_closed_and_repeat import WhenClosed
from tocsin.services.jobs.targets.registry import SCHEMAS

RepeatOut = TypedDict(
    "RepeatOut", {"days": NotRequired[int], "weeks": NotRequired[int], "from": str}
)


class ScheduleOut(TypedDict):
    """A schedule with defaults filled in; it has one of `cron`, `oncalendar`, `every` and `at`."""

    cron: NotRequired[str]
    oncalendar: NotRequired[str]
    every: NotRequired[DurationText]
    anchor: NotRequired[Instant]
    at: NotRequired[Instant]
    calendar: NotRequired[str]
    when_closed: NotRequired[WhenClosed]
    business_day: NotRequired[int]
    repeat: NotRequired[RepeatOut]
    on_demand: NotRequired[Annotated[bool, Field(description="The job has no schedule.")]]
    timezone: str
    starts_at: Instant | None
    ends_at: Instant | None
    jitter: DurationText
    description: Annotated[str, Field(examples=["At 02:00 every day, Europe/Berlin"])]


class TargetOut(*(schema.response for schema in SCHEMAS)):  # type: ignore[misc]  # all kinds
    """The action that a job performs, such as an HTTP call.

    The first field, such as `url` or `log`, identifies the kind. New kinds may be added.
    """


class RetryOut(TypedDict):
    """The retry policy."""

    max_attempts: int
    initial: DurationText
    factor: float
    max: DurationText
    jitter: float
    on: list[str]


class MisfireOut(TypedDict):
    """What a job does about runs that are overdue, such as during an outage."""

    policy: MisfirePolicy
    grace: Annotated[
        DurationText | None, Field(description="null: one interval, bounded to 5 s to 1 min.")
    ]
    max: int


class MonitorParentOut(TypedDict):
    """A monitor that a job waits for. With `missed`, the job is its standby."""

    monitor: str
    on: Literal["succeeded", "missed"]


FailingSince: TypeAlias = Annotated[
    Instant | None, Field(description="null: the last run did not fail.")
]
PausedUntil: TypeAlias = Annotated[
    Instant | None, Field(description="When its pause ends by itself, if it does.")
]
SkippedFireAt: TypeAlias = Annotated[
    Instant | None, Field(description="A run that will be skipped; `next_fire_at` omits it.")
]


class ParameterOut(TypedDict, total=False):
    """A value that a trigger may set. Without a `default`, it must."""

    default: str
    pattern: str
    choices: list[str]
    description: str
    path: str
    inherit: bool


class JobHealthOut(HealthWordsOut):
    """Whether a job works. The cause is null unless it is `down`, `unknown` or `late`."""

    state: JobHealth
    reason: Annotated[
        str | None, Field(description="An incident's `trouble`, such as `failed`, or `undone`.")
    ]
    since: Annotated[Instant | None, Field(description="When the problem began.")]
    missed_since: Annotated[
        Instant | None, Field(description="The first run that was missed after the last failure.")
    ]
    execution_id: Annotated[str | None, Field(description="The run that shows the problem.")]
    waits_for_parent: Annotated[bool, Field(description="Whether a parent holds the job up.")]
    phrase: PhraseOut
    failure_phrase: Annotated[PhraseOut, Field(description="About `failing_since`, if it is set.")]


class JobCountOut(TypedDict):
    """Job counts by health, without deleted and retired jobs."""

    down: int
    unknown: int
    late: int
    new: int
    paused: int
    up: int
    ended: NotRequired[Annotated[int, Field(description="Absent for a key with tags.")]]


class JobOut(TypedDict):
    """A job's definition, status and last execution."""

    id: str
    name: str
    description: str
    schedule: ScheduleOut
    target: TargetOut
    retry: RetryOut
    misfire: MisfireOut
    overlap: Overlap
    delivery: DeliveryMode
    success: list[str]
    tags: list[str]
    metadata: dict[str, Any]
    pool: NotRequired[str]
    owner: NotRequired[str]
    links: NotRequired[list[LinkOut]]
    notify_output: NotRequired[list[str]]
    expect: NotRequired[list[str]]
    usual: NotRequired[list[str]]
    outputs: NotRequired[list[str]]
    params: NotRequired[dict[str, ParameterOut]]
    retention: NotRequired[str]
    success_retention: NotRequired[str]
    track: NotRequired[Track]
    after: NotRequired[list[str | MonitorParentOut]]
    wait: NotRequired[DurationText]
    on_failure: NotRequired[str]
    inherited_schedule: NotRequired[
        Annotated[ScheduleOut, Field(description="The first parent's, if the job has no schedule.")]
    ]
    defaults: NotRequired[
        Annotated[
            list[str],
            Field(
                description="The fields that the job leaves unsaid, whose values Tocsin chooses at "
                "every save.",
                examples=[["misfire.policy", "overlap", "retry", "target.timeout"]],
            ),
        ]
    ]
    managed_by: NotRequired[
        Annotated[str, Field(description="The runner whose file defines it; edit the job there.")]
    ]
    status: JobStatus
    version: Annotated[int, Field(description="Increases with each change; also the ETag.")]
    created_at: Instant
    updated_at: Instant
    next_fire_at: Annotated[Instant | None, Field(description="null: no further run.")]
    paused_until: NotRequired[PausedUntil]
    skipped_fire_at: NotRequired[SkippedFireAt]
    last_execution: ExecutionSummary | None
    failing_since: FailingSince
    failures_in_a_row: int
    health: NotRequired[Annotated[JobHealthOut, Field(description="Only with `include=health`.")]]
    warning: NotRequired[
        Annotated[
            str,
            Field(description="Why no runner can run it. Only when one job is read or saved."),
        ]
    ]


JobPage = page_schema("JobPage", JobOut, "A page of jobs.")


class JobBatchOut(TypedDict):
    """The jobs created by a batch request, in request order."""

    items: list[JobOut]


class LiveExecutions(TypedDict):
    """A job's executions that have not finished yet."""

    items: list[ExecutionSummary]
    more: Annotated[bool, Field(description="Whether there are more than are shown.")]


class JobStatusOut(TypedDict):
    """A job's current status."""

    id: str
    name: str
    status: JobStatus
    version: int
    next_fire_at: Instant | None
    paused_until: PausedUntil
    skipped_fire_at: SkippedFireAt
    live: LiveExecutions
    last_execution: ExecutionSummary | None
    last_succeeded: ExecutionSummary | None
    last_failed: ExecutionSummary | None
    failing_since: FailingSince
    failures_in_a_row: int


class FireOut(TypedDict):
    """A time at which a schedule will next run a job."""

    fire_time: Instant
    local: Annotated[str, Field(description="The same in the schedule's zone, with its offset.")]
    offset_changed: Annotated[
        bool, Field(description="The UTC offset changed since the previous scheduled time.")
    ]


class PreviewOut(TypedDict):
    """A schedule's description and upcoming scheduled times."""

    description: str
    timezone: str
    items: list[FireOut]
    monitor_grace: Annotated[
        NotRequired[str],
        Field(description="For an unsaved schedule: a monitor's default grace for the first run."),
    ]
    errors: Annotated[
        list[FieldProblemOut],
        Field(
            description="Why a new job with this schedule would be rejected: it runs more often "
            "than the server allows (`too_often`). Empty for a saved job."
        ),
    ]


class JobStopOut(TypedDict):
    """The executions that were cancelled. Both lists are empty if nothing was running."""

    job: JobOut
    stopped: Annotated[list[str], Field(description="The ids of those that have ended.")]
    stopping: Annotated[
        list[str],
        Field(description="The ids of those that end when their runner or target confirms."),
    ]
