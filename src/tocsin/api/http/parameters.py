"""Schemas and parsers for the path and query parameters of the API."""

from typing import Annotated, Literal, TypeAlias

from fastapi import Path, Query
from pydantic import BaseModel, Field, WithJsonSchema

from tocsin.api.http.paging import DEFAULT_LIMIT, MAX_CURSOR, MAX_LIMIT
from tocsin.domain.duration import parse_duration
from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.instant import DAY, MINUTE, Millis, parse_instant
from tocsin.domain.jobs.health import JobHealth
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.periods.refusals import OnRepeat
from tocsin.services.jobs.previews import DEFAULT_COUNT, MAX_COUNT

MAX_WINDOW: Millis = 7 * DAY

JobRef: TypeAlias = Annotated[
    str, Path(description="Id or name of a job.", min_length=1, max_length=100)
]
ExecutionRef: TypeAlias = Annotated[
    str, Path(description="Id of an execution.", min_length=1, max_length=100)
]
RefuseRepeat: TypeAlias = Annotated[
    bool,
    Query(
        description="Change nothing, and respond with 409 `repeats_work`, if this may do work "
        "twice, whether or not the job is tracked."
    ),
]
Repeat: TypeAlias = Annotated[
    bool,
    Query(
        description="Run even if this may repeat the work of an `at_most_once` job, which "
        "otherwise gets 409 `repeats_work`."
    ),
]

MonitorRef: TypeAlias = Annotated[
    str, Path(description="Id or name of a monitor.", min_length=1, max_length=100)
]

KeyRef: TypeAlias = Annotated[str, Path(description="Id of a key.", min_length=1, max_length=100)]

InstantText: TypeAlias = Annotated[
    str,
    Field(max_length=64),
    WithJsonSchema({"type": "string", "format": "date-time", "maxLength": 64}),
]
WindowText: TypeAlias = Annotated[
    str, Field(max_length=64, description="1m to 7d, such as `1h`.", examples=["1h"])
]

Limit: TypeAlias = Annotated[int, Field(ge=1, le=MAX_LIMIT, description="Page size.")]
CursorText: TypeAlias = Annotated[
    str | None,
    Field(max_length=MAX_CURSOR, description="The opaque `next_cursor` of the previous page."),
]
SortName: TypeAlias = Literal[
    "name",
    "-name",
    "created_at",
    "-created_at",
    "updated_at",
    "-updated_at",
    "next_fire_at",
    "-next_fire_at",
    "last_result",
    "-last_result",
    "health",
    "-health",
]


_NO_NUL = "^[^\\x00]*$"  # Databases cannot keep U+0000, and SQLite ends a text there.

Tags: TypeAlias = Annotated[
    list[Annotated[str, Field(min_length=1, max_length=50, pattern=_NO_NUL)]],
    Field(max_length=20, description="The job must have all of these tags."),
]
SearchText: TypeAlias = Annotated[
    str | None,
    Field(
        min_length=1,
        max_length=200,
        pattern=_NO_NUL,
        description="Case-insensitive search in name, description and target.",
    ),
]


class JobExtras(BaseModel):
    """The query parameter that adds fields to jobs."""

    include: Annotated[
        Literal["health"] | None, Field(description="Add this field to each job.")
    ] = None


class JobFilter(JobExtras):
    """Query parameters of the job list."""

    health: Annotated[
        list[JobHealth], Field(max_length=len(JobHealth), description="One of these.")
    ] = []
    status: Annotated[
        list[JobStatus],
        Field(
            max_length=len(JobStatus),
            description="One of these; by default all but deleted and retired ones.",
        ),
    ] = []
    tag: Tags = []
    text: SearchText = None
    kind: Annotated[
        Literal["cron", "oncalendar", "every", "at", "on_demand"] | None,
        Field(description="Kind of schedule."),
    ] = None
    last_result: Annotated[
        Literal["succeeded", "failed"] | None, Field(description="How the last execution ended.")
    ] = None
    sort: Annotated[
        SortName,
        Field(
            description="Prefix `-` for descending. `health` lists unhealthy jobs first, and "
            "`last_result` failed ones. Jobs "
            "without a result or a next run come last in either direction."
        ),
    ] = "name"
    limit: Limit = DEFAULT_LIMIT
    cursor: CursorText = None


StateFilter = Literal[
    "waiting", "running", "succeeded", "failed", "cancelled", "skipped", "pending", "claimed"
]


class HistoryFilter(BaseModel):
    """Query parameters of a job's history."""

    state: Annotated[
        list[StateFilter],
        Field(
            max_length=8,
            description="One of these. `waiting` is `pending`, or `claimed` and not yet taken by "
            "a runner; `running` is any other `claimed`.",
        ),
    ] = []
    retrying: Annotated[
        bool, Field(description="Only those that wait for a retry. This replaces `state`.")
    ] = False
    error_kind: Annotated[ErrorKind | None, Field(description="Of the last attempt.")] = None
    since: Annotated[
        InstantText | None, Field(description="Earliest scheduled time, included.")
    ] = None
    until: Annotated[InstantText | None, Field(description="Latest scheduled time, excluded.")] = (
        None
    )
    sort: Annotated[
        Literal["fire_time", "-fire_time"], Field(description="By default the newest first.")
    ] = "-fire_time"
    limit: Limit = DEFAULT_LIMIT
    cursor: CursorText = None


class ExecutionFilter(HistoryFilter):
    """Query parameters of the execution list."""

    job: Annotated[
        str | None,
        Field(min_length=1, max_length=100, description="Id or name; a deleted one by id only."),
    ] = None
    tag: Tags = []


class PreviewQuery(BaseModel):
    """Query parameters of a schedule preview."""

    count: Annotated[int, Field(ge=1, le=MAX_COUNT)] = DEFAULT_COUNT
    after: Annotated[
        InstantText | None, Field(description="Start of the preview; by default now.")
    ] = None


class WindowQuery(BaseModel):
    """The query parameter that sets the period covered by statistics."""

    window: WindowText = "1h"


class StatsQuery(WindowQuery):
    """Query parameters that set the period and the bucket length of statistics."""

    step: Annotated[
        str,
        Field(
            max_length=64,
            description="Step length, in whole minutes up to 1d.",
            examples=["10m"],
        ),
    ] = "1m"


class RecentExecutionsQuery(BaseModel):
    """Query parameters of the recent executions list."""

    job: Annotated[
        list[Annotated[str, Field(min_length=36, max_length=36)]],
        Field(max_length=100, description="Ids of jobs."),
    ] = []
    count: Annotated[int, Field(ge=1, le=50, description="Executions per job.")] = 20


class CalendarQuery(BaseModel):
    """Query parameters of a job's calendar."""

    days: Annotated[int, Field(ge=1, le=92, description="Today included.")] = 35
    timezone: Annotated[
        str, Field(max_length=64, pattern=_NO_NUL, description="IANA time zone of the days.")
    ] = "UTC"


class TimelineQuery(BaseModel):
    """Query parameters that set the time range and the bucket length of a timeline."""

    since: Annotated[
        InstantText | None,
        Field(description="Included; up to 14 days ago. By default an hour ago."),
    ] = None
    until: Annotated[
        InstantText | None,
        Field(description="Excluded; up to 60 days ahead. By default in an hour."),
    ] = None
    step: Annotated[
        str,
        Field(
            max_length=64,
            description="Length of a step: whole minutes, at most 500 of them in all.",
            examples=["5m"],
        ),
    ] = "1m"


class JobTimelinesQuery(TimelineQuery):
    """Query parameters of per-job timelines."""

    text: SearchText = None
    limit: Annotated[
        int, Field(ge=1, le=500, description="Maximum number of jobs, and of monitors.")
    ] = 100


class TimelinePeriodQuery(BaseModel):
    """Query parameters of the list of outages, pauses and silences."""

    since: Annotated[
        InstantText | None, Field(description="By default 30 days before `until`.")
    ] = None
    until: Annotated[InstantText | None, Field(description="By default now.")] = None
    job: Annotated[
        str | None,
        Field(min_length=1, max_length=100, description="Filter by job id or name."),
    ] = None
    monitor: Annotated[
        str | None, Field(min_length=1, max_length=100, description="Filter by monitor id or name.")
    ] = None


class EventFilter(BaseModel):
    """Query parameters of the event stream."""

    types: Annotated[
        str | None,
        Field(
            max_length=500,
            description="Comma-separated: `job`, `execution`, or single types such as "
            "`execution.failed`.",
        ),
    ] = None
    job: Annotated[
        str | None, Field(min_length=1, max_length=100, description="Filter by job id or name.")
    ] = None
    last_event_id: Annotated[
        str | None,
        Field(max_length=100, description="As the header, for clients that cannot send it."),
    ] = None
    max_rate: Annotated[
        int | None,
        Field(
            ge=1,
            le=1_000_000,
            description="The most events in a second. One `reset` replaces the rest.",
        ),
    ] = None


class PageQuery(BaseModel):
    """Pagination parameters."""

    limit: Limit = DEFAULT_LIMIT
    cursor: CursorText = None


class AuditFilter(PageQuery):
    """Query parameters of the audit log."""

    actor: Annotated[
        str | None, Field(min_length=1, max_length=100, pattern=_NO_NUL, description="Id or name.")
    ] = None
    action: Annotated[
        str | None,
        Field(
            min_length=1,
            max_length=50,
            pattern=_NO_NUL,
            description="`job.create`, or `job` for all job actions.",
        ),
    ] = None
    subject: Annotated[
        str | None, Field(min_length=1, max_length=100, pattern=_NO_NUL, description="Id or name.")
    ] = None
    since: Annotated[InstantText | None, Field(description="The earliest, included.")] = None
    until: Annotated[InstantText | None, Field(description="The latest, excluded.")] = None


class EchoQuery(BaseModel):
    """Query parameters that make the demo echo endpoint fail or respond slowly."""

    fail: Annotated[
        int, Field(ge=0, le=100, description="Respond with 503 to this many attempts first.")
    ] = 0
    delay: Annotated[str, Field(max_length=64, description="Response delay; up to 10 s.")] = "0s"
    fail_at: Annotated[
        str | None,
        Field(
            max_length=64,
            description="Respond with 503 to the run with this `Tocsin-Fire-Time`, but not to "
            "its repair.",
        ),
    ] = None


JobFilterQuery: TypeAlias = Annotated[JobFilter, Query()]
JobExtrasQuery: TypeAlias = Annotated[JobExtras, Query()]
HistoryFilterQuery: TypeAlias = Annotated[HistoryFilter, Query()]
ExecutionFilterQuery: TypeAlias = Annotated[ExecutionFilter, Query()]
PreviewParameters: TypeAlias = Annotated[PreviewQuery, Query()]
WindowParameters: TypeAlias = Annotated[WindowQuery, Query()]
StatsParameters: TypeAlias = Annotated[StatsQuery, Query()]
RecentParameters: TypeAlias = Annotated[RecentExecutionsQuery, Query()]
CalendarParameters: TypeAlias = Annotated[CalendarQuery, Query()]
TimelineParameters: TypeAlias = Annotated[TimelineQuery, Query()]
JobTimelinesParameters: TypeAlias = Annotated[JobTimelinesQuery, Query()]
TimelinePeriodParameters: TypeAlias = Annotated[TimelinePeriodQuery, Query()]
EventParameters: TypeAlias = Annotated[EventFilter, Query()]
PageParameters: TypeAlias = Annotated[PageQuery, Query()]
AuditParameters: TypeAlias = Annotated[AuditFilter, Query()]
EchoParameters: TypeAlias = Annotated[EchoQuery, Query()]


def read_instant(text: str | None, field: str) -> Millis | None:
    """Parse an optional timestamp parameter; raise ``InvalidInput`` if it is malformed."""
    if text is None:
        return None
    try:
        return parse_instant(text)
    except ValueError as error:
        raise InvalidInput.of(field, str(error)) from None


def read_window(text: str) -> Millis:
    """Parse the ``window`` duration; raise ``InvalidInput`` unless it is 1 minute to 7 days."""
    return parse_bounded_duration(text, "window", MINUTE, MAX_WINDOW, "1m to 7d")


def read_step(text: str) -> Millis:
    """Parse the ``step`` duration; raise ``InvalidInput`` unless it is 1 to 1,440 whole minutes."""
    step = parse_bounded_duration(text, "step", MINUTE, DAY, "1m to 1d")
    if step % MINUTE:
        raise InvalidInput.of("step", f"{text!r} is not a whole number of minutes")
    return step


def parse_bounded_duration(text: str, field: str, low: Millis, high: Millis, bounds: str) -> Millis:
    """Parse a duration parameter; raise ``InvalidInput`` if it is malformed or out of bounds."""
    try:
        duration = parse_duration(text)
    except ValueError as error:
        raise InvalidInput.of(field, str(error)) from None
    if not low <= duration <= high:
        raise InvalidInput.of(field, f"{text!r} is out of range; use {bounds}", "out_of_range")
    return duration


def read_on_repeat(*, repeat: bool, refuse_repeat: bool) -> OnRepeat:
    """Return what a request wants if it may do work twice; raises ``InvalidInput`` for both."""
    if repeat and refuse_repeat:
        raise InvalidInput.of("repeat", "cannot be combined with refuse_repeat", "conflict")
    if repeat:
        return OnRepeat.RUN
    return OnRepeat.REFUSE if refuse_repeat else OnRepeat.UNSAID
