"""What people and programs may send about monitors: names, types and bounds."""

from typing import Annotated, Any, Final, Literal, Required, TypeAlias

from pydantic import Field, TypeAdapter, with_config
from typing_extensions import TypedDict

from tocsin.services.common.checking import STRICT
from tocsin.services.common.shapes import Duration, OptionalInstant
from tocsin.services.jobs.shapes import MAX_DESCRIPTION, NAME_PATTERN, TAG_PATTERN, ScheduleIn

MAX_BODY: Final = 100_000
"""Bytes of what comes with a report that are kept."""

Word: TypeAlias = Annotated[str, Field(min_length=1, max_length=200)]


@with_config(STRICT)
class LinkIn(TypedDict):
    """An address that helps, such as a runbook."""

    title: Annotated[str, Field(min_length=1, max_length=100)]
    url: Annotated[str, Field(min_length=1, max_length=2_000, examples=["https://example.com"])]


@with_config(STRICT)
class MonitorIn(TypedDict, total=False):
    """The definition of a monitor."""

    name: Required[
        Annotated[
            str,
            Field(
                pattern=NAME_PATTERN,
                max_length=100,
                description="Unique, and not shaped like a UUID.",
                examples=["nightly-import"],
            ),
        ]
    ]
    title: Annotated[str | None, Field(max_length=200, description="What people call it.")]
    description: Annotated[str | None, Field(max_length=MAX_DESCRIPTION)]
    schedule: Annotated[
        ScheduleIn | None,
        Field(
            description="When a sign is due; an interval counts from the last one. Without it only "
            "failures and overruns count."
        ),
    ]
    grace: Annotated[
        Duration,
        Field(
            description="How long after it was due the first sign may come; up to 366 days. By "
            "default one tenth of the interval, bounded to 1 min to 1 h."
        ),
    ]
    longest_run: Annotated[
        Duration,
        Field(description="By default until the next deadline, 24 h at most; up to 100 years."),
    ]
    stale_after: Annotated[
        Duration,
        Field(
            description="After how long without a heartbeat a run counts as stale. By default 10 "
            "min, for runs that sent one."
        ),
    ]
    early: Annotated[
        Duration,
        Field(
            description="How long before a fire time a success counts for it. By default a tenth "
            "of the interval, 5 min at most."
        ),
    ]
    clock_change_grace: Annotated[
        Duration,
        Field(description="More grace where the clocks skip or repeat an hour. By default 1 h."),
    ]
    outage_after: Annotated[
        Duration,
        Field(
            description="Longer than this without a node that could store reports is an outage of "
            "Tocsin, which excuses its silence. By default 30 s; 10 s at least."
        ),
    ]
    outage_wait: Annotated[
        Duration,
        Field(
            description="How long it is waited for at least after an outage of Tocsin. By default"
            " 5 min."
        ),
    ]
    reopen_within: Annotated[
        Duration,
        Field(
            description="Down again within this after a recovery reopens the incident. By default"
            " 10 min."
        ),
    ]
    reopen_quiet: Annotated[
        Duration,
        Field(
            description="Least time between two messages that it is down again. By default 30 min."
        ),
    ]
    max_reports: Annotated[
        int | None, Field(ge=10, le=100_000, description="How many reports are kept; 1,000.")
    ]
    retention: Annotated[
        Duration,
        Field(
            description="How long reports and changes of health are kept; 1 h to 10 years. By "
            "default `TOCSIN_MONITOR_RETENTION`, 30 days."
        ),
    ]
    failures: Annotated[
        int | None, Field(ge=1, le=100, description="How many in a row bring it down; 1.")
    ]
    misses: Annotated[
        int | None, Field(ge=1, le=100, description="How many in a row bring it down; 1.")
    ]
    resume_on_report: Annotated[
        bool | None,
        Field(description="Whether a report ends a pause; by default only `resume` does."),
    ]
    post_only: Annotated[
        bool | None,
        Field(
            description="Whether pings count only where they are sent by POST: programs that look "
            "at every address they come across then report nothing."
        ),
    ]
    owner: Word | None
    mention: Annotated[
        str | None, Field(max_length=100, description="A Slack user id who is mentioned in alerts.")
    ]
    links: Annotated[list[LinkIn] | None, Field(max_length=10)]
    channels: Annotated[
        list[Word] | None,
        Field(max_length=20, description="Who is told; by default what rules and defaults say."),
    ]
    parent: Annotated[
        str | None,
        Field(
            max_length=100, description="The monitor without which this one cannot work, by name."
        ),
    ]
    tags: Annotated[
        list[Annotated[str, Field(pattern=TAG_PATTERN, max_length=50)]] | None,
        Field(max_length=20),
    ]
    metadata: Annotated[
        dict[str, Any] | None,
        Field(description="Anything else, for your own use: up to 16 KiB of JSON, 16 levels."),
    ]
    ping_id: Annotated[
        str | None,
        Field(
            pattern="^[0-9a-fA-F]{8}-?([0-9a-fA-F]{4}-?){3}[0-9a-fA-F]{12}$",
            description="The secret part of its address for pings, to keep one that is in use; by "
            "default a random UUID.",
        ),
    ]
    slug: Annotated[
        str | None,
        Field(
            max_length=200,
            description="Finds it beside a ping key; by default its name.",
        ),
    ]


class MonitorPatch(MonitorIn, total=False):
    """A part of a definition; what is left out stays as it is, null sets the default."""

    name: str  # type: ignore[misc]  # what a monitor needs, a patch does not


@with_config(STRICT)
class ReportMonitorIn(MonitorIn, total=False):
    """The definition that a program brings along."""

    name: str  # type: ignore[misc]  # that of the address


@with_config(STRICT)
class ReportIn(TypedDict, total=False):
    """What a monitored program says."""

    status: Required[Literal["started", "succeeded", "failed", "heartbeat", "log"]]
    run: Annotated[
        str | None,
        Field(max_length=100, description="Ties a start to its heartbeats and its end."),
    ]
    at: Annotated[
        OptionalInstant, Field(description="When it happened; by default now, and never later.")
    ]
    exit_status: Annotated[int | None, Field(ge=-(2**31), le=2**31)]
    duration: Annotated[Duration, Field(description="Of the run that ended.")]
    error: Annotated[str | None, Field(max_length=10_000, description="One line for people.")]
    message: Annotated[
        str | None,
        Field(
            max_length=1_000_000,
            description="What is kept with it, such as the end of the output: the last 100 kB.",
        ),
    ]
    monitor: Annotated[
        ReportMonitorIn | None,
        Field(
            description="Creates the monitor where there is none, and brings one up to date that "
            "was made so."
        ),
    ]


@with_config(STRICT)
class PauseIn(TypedDict, total=False):
    """How long a pause lasts."""

    until: Annotated[OptionalInstant, Field(description="By default until it is resumed.")]


class RegistrationIn(TypedDict, total=False):
    """A program that makes itself known; other fields are passed over."""

    scheduler_id: Required[Word]
    service_name: Required[Word]
    job_name: Required[Word]
    owner_email: str | None
    alert_user_id: Annotated[
        str | None, Field(description="A Slack user who is mentioned in alerts.")
    ]
    schedule: Annotated[
        str | dict[str, Any] | None,
        Field(description="When it runs: a cron expression, or a schedule as monitors have it."),
    ]
    timezone: str | None


class StatusIn(TypedDict, total=False):
    """What such a program does; other fields are passed over."""

    scheduler_id: str | None
    service_name: str | None
    job_name: str | None
    status: Required[Literal["pending", "running", "completed", "failed"]]
    timestamp: str | float | None
    execution_time_ms: float | None
    error_message: str | None
    metadata: Any


MONITOR: Final[TypeAdapter[MonitorIn]] = TypeAdapter(MonitorIn)
REPORT: Final[TypeAdapter[ReportIn]] = TypeAdapter(ReportIn)
PAUSE: Final[TypeAdapter[PauseIn]] = TypeAdapter(PauseIn)

READ_ONLY: Final = frozenset(
    {
        "id",
        "status",
        "health",
        "since",
        "reason",
        "due_at",
        "deadline_at",
        "last_report_at",
        "last_duration_ms",
        "runs",
        "ping_url",
        "created_at",
        "updated_at",
        "version",
        "error",
        "failures_in_a_row",
        "paused_until",
    }
)
"""Fields of a monitor that answers hold and requests must not."""

MONITOR_FIELDS: Final[dict[tuple[str, ...], tuple[str, ...]]] = {
    (): tuple(MonitorIn.__annotations__),
    ("links",): tuple(LinkIn.__annotations__),
}
REPORT_FIELDS: Final[dict[tuple[str, ...], tuple[str, ...]]] = {
    (): tuple(ReportIn.__annotations__),
    ("monitor",): tuple(MonitorIn.__annotations__),
}
PAUSE_FIELDS: Final[dict[tuple[str, ...], tuple[str, ...]]] = {
    (): tuple(PauseIn.__annotations__),
}
