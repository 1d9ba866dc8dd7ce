"""Response schemas for monitors."""

from typing import Annotated, Any, Literal, NotRequired, TypeAlias

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.attention.health_reasons import HealthWordsOut
from tocsin.api.http.schemas import Instant, LinkOut, PhraseOut, page_schema
from tocsin.api.jobs.schemas import ScheduleOut
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import SkipReason


class RunOut(TypedDict):
    """A run of a monitored program that has started and not yet ended."""

    run: Annotated[str, Field(description="The program's id for the run; empty if it sent none.")]
    started_at: Instant
    heard_at: Annotated[Instant, Field(description="The time of its last report.")]


IgnoredFields: TypeAlias = Annotated[
    list[str], Field(description="The fields of this report or registration that had no effect.")
]


class SourceEntryOut(TypedDict):
    """The entry of a source that a monitor follows."""

    key: str
    status: Literal["enabled", "disabled", "removed"]
    fields: Annotated[list[str], Field(description="What the source sets, and users cannot.")]
    max_wait: NotRequired[Annotated[str, Field(description="Lengthens the default grace.")]]
    max_duration: NotRequired[
        Annotated[str, Field(description="Lengthens the default time limit.")]
    ]


class HealthReasonOut(HealthWordsOut):
    """What people see of a monitor's health."""

    phrase: PhraseOut
    no_result_detail: Annotated[str | None, Field(description="The cause within `no_result`.")]
    lost_runs: Annotated[
        list[RunOut],
        Field(description="Recent runs that never ended, although a later one has started."),
    ]


class MonitorOut(TypedDict):
    """A monitor and its health."""

    id: str
    name: str
    title: str
    description: str
    schedule: ScheduleOut | None
    grace: str | None
    longest_run: str | None
    early: str | None
    clock_change_grace: str | None
    outage_after: str | None
    outage_wait: str | None
    reopen_within: str | None
    reopen_quiet: str | None
    stale_after: str | None
    max_reports: int | None
    retention: str | None
    failures: int
    misses: int
    resume_on_report: bool
    post_only: bool
    accept_unproven: bool
    accept_status_1: bool
    any_host: bool
    shortest_run: str | None
    success_codes: list[int]
    start_keywords: list[str]
    success_keywords: list[str]
    failure_keywords: list[str]
    unmatched: Literal["succeed", "fail", "ignore"] | None
    ignore_keywords: bool
    expect: list[str]
    usual: list[str]
    owner: str | None
    mention: str | None
    links: list[LinkOut]
    channels: list[str] | None
    parent: Annotated[
        str | None,
        Field(
            description="A name. A key with tags gets the id of a parent that it cannot see, and "
            "`a parent` for one that does not exist. Sending either back keeps the parent."
        ),
    ]
    tags: list[str]
    metadata: dict[str, Any]
    slug: str
    source: Annotated[str | None, Field(description="The source that maintains it.")]
    entry: SourceEntryOut | None
    status: Literal["active", "paused"]
    health: Health
    since: Annotated[Instant, Field(description="When it entered this health.")]
    reason: Annotated[
        AlertType | Literal["status_1"] | None,
        Field(description="Why it is down, or unknown. `status_1`: a guarded line exited with 1."),
    ]
    error: Annotated[str | None, Field(description="Of the last failure.")]
    no_result: Annotated[str | None, Field(description="Why the last run has left it `unknown`.")]
    advice: Annotated[
        str | None,
        Field(
            description="How the last run's command hides failures, or why its schedule is refused."
        ),
    ]
    failures_in_a_row: int
    due_at: Annotated[Instant | None, Field(description="When the next report is due.")]
    deadline_at: Annotated[Instant | None, Field(description="The deadline for that report.")]
    missed_since: Annotated[
        Instant | None, Field(description="The first run that was missed after the last failure.")
    ]
    paused_until: Instant | None
    last_report_at: Instant | None
    last_duration_ms: int | None
    runs: Annotated[list[RunOut], Field(description="Live runs.")]
    ping_url: Annotated[
        str | None,
        Field(description="The ping URL; only for keys that may report."),
    ]
    version: int
    created_at: Instant
    updated_at: Instant
    condition: NotRequired[
        Annotated[HealthReasonOut, Field(description="Only with `include=condition`.")]
    ]
    ignored_fields: NotRequired[IgnoredFields]
    warning: NotRequired[
        Annotated[str, Field(description="After a report: what was not applied, and why.")]
    ]


MonitorPage = page_schema("MonitorPage", MonitorOut, "A page of monitors.")


class ReportOut(TypedDict):
    """A report from a monitored program."""

    id: str
    status: Literal["started", "succeeded", "failed", "heartbeat", "log", "ended", "skipped"]
    at: Instant
    told_at: Annotated[
        Instant | None, Field(description="When it happened, by the sender's clock.")
    ]
    run: str
    exit_status: int | None
    duration_ms: int | None
    error: str | None
    skip_reason: Annotated[SkipReason | None, Field(description="If the sender gave one.")]
    host: Annotated[str | None, Field(description="The sender's name, or else its address.")]
    source: str | None
    size: Annotated[int, Field(description="Size in bytes of the body at `…/reports/{id}/body`.")]


ReportPage = page_schema(
    "ReportPage", ReportOut, "A page of the reports that a monitor received, newest first."
)


class TransitionOut(TypedDict):
    """A change in a monitor's health, such as from up to down."""

    id: str
    at: Instant
    before: Health
    health: Health
    reason: AlertType | None
    summary: Annotated[str, Field(description="The reason in a few words; it may be empty.")]
    detail: str | None


TransitionPage = page_schema(
    "TransitionPage", TransitionOut, "A page of a monitor's health changes, newest first."
)


class HealthCountOut(TypedDict):
    """Monitor counts by health."""

    new: int
    up: int
    late: int
    down: int
    unknown: int
    paused: int


class SchedulerOut(TypedDict):
    """A program that registered itself for monitoring, with its latest status."""

    scheduler_id: str
    service_name: str
    job_name: str
    status: Literal["pending", "running", "completed", "failed"]
    timestamp: Instant | None
    execution_time_ms: int | None
    error_message: str | None
    metadata: Any
    last_heartbeat: Instant | None
    created_at: Instant
    updated_at: Instant
    owner_email: str | None
    alert_user_id: str | None
    warning: NotRequired[
        Annotated[str, Field(description="Why a registration left the definition unchanged.")]
    ]
    ignored_fields: NotRequired[IgnoredFields]


class SchedulerReportOut(TypedDict):
    """A status report from a program that registered itself for monitoring."""

    scheduler_id: str
    status: str
    timestamp: Instant
    execution_time_ms: int | None
    error_message: str | None
    metadata: Any


class HeartbeatOut(TypedDict):
    """Confirmation of a heartbeat."""

    message: str
    scheduler_id: str
    timestamp: Instant
    ignored_fields: NotRequired[IgnoredFields]
