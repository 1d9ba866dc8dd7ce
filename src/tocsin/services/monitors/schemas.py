"""Request schemas for monitors and reports."""

from typing import Annotated, Any, Final, Literal, Required

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.services.common.links import LinksIn
from tocsin.services.common.notes import Note
from tocsin.services.common.number_rules import ExpectIn, UsualIn
from tocsin.services.common.pauses import PauseEnd
from tocsin.services.common.schemas import Duration, KeywordList, OptionalInstant, ShortText, Tag
from tocsin.services.common.validation import STRICT
from tocsin.services.jobs.schemas import MAX_DESCRIPTION, NAME_PATTERN, ScheduleIn

MAX_BODY: Final = 100_000
"""Maximum stored bytes of a report's body."""

_PartId = Annotated[str, Field(pattern="^[A-Za-z0-9_-]{1,36}$")]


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
    title: Annotated[str | None, Field(max_length=200, description="The display name.")]
    description: Annotated[str | None, Field(max_length=MAX_DESCRIPTION)]
    schedule: Annotated[
        ScheduleIn | None,
        Field(
            description="When reports are due; an interval counts from the last one. Without it "
            "only failures and overruns count."
        ),
    ]
    grace: Annotated[
        Duration,
        Field(
            description="How late a run's first report may be; up to 366 days. By default one "
            "tenth of the interval, bounded to 1 min to 1 h."
        ),
    ]
    longest_run: Annotated[
        Duration,
        Field(description="By default learned, and at most until the next deadline or 24 h."),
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
            description="How long before a scheduled time a success counts for it. By default a "
            "tenth of the interval, 5 min at most."
        ),
    ]
    clock_change_grace: Annotated[
        Duration,
        Field(description="Extra grace when the clocks skip or repeat an hour. By default 1 h."),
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
            description="Minimum wait for a report after an outage of Tocsin. By default 5 min, or "
            "until the next run if that is due within an hour."
        ),
    ]
    reopen_within: Annotated[
        Duration,
        Field(
            description="Going down within this time after a recovery reopens the incident. By "
            "default 10 min."
        ),
    ]
    reopen_quiet: Annotated[
        Duration,
        Field(
            description="Minimum time between notifications of a reopened incident. By default 30 "
            "min."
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
        int | None,
        Field(ge=1, le=100, description="Consecutive failures before it is down; by default 1."),
    ]
    misses: Annotated[
        int | None,
        Field(ge=1, le=100, description="Consecutive misses before it is down; by default 1."),
    ]
    resume_on_report: Annotated[
        bool | None,
        Field(description="Whether a report ends a pause; by default only `resume` does."),
    ]
    post_only: Annotated[
        bool | None,
        Field(description="Count only POST pings, so that link scanners cannot report."),
    ]
    accept_unproven: Annotated[
        bool | None,
        Field(description="Check only that runs start: unknown results and skips do not warn."),
    ]
    accept_status_1: Annotated[
        bool | None,
        Field(description="Count a guarded crontab line's exit status 1 as a skipped run."),
    ]
    any_host: Annotated[
        bool | None, Field(description="Do not warn if several hosts report the same runs.")
    ]
    shortest_run: Annotated[
        Duration, Field(description="A success of a run known to be shorter is a failure.")
    ]
    expect: ExpectIn
    usual: UsualIn
    success_codes: Annotated[
        list[Annotated[int, Field(ge=0, le=255)]] | None,
        Field(max_length=256, description="Exit codes that count as success in addition to 0."),
    ]
    start_keywords: Annotated[
        KeywordList, Field(description="A plain ping whose body contains one is a start.")
    ]
    success_keywords: Annotated[
        KeywordList, Field(description="The body of a success must contain one of these.")
    ]
    failure_keywords: Annotated[
        KeywordList, Field(description="A report whose body contains one is a failure.")
    ]
    unmatched: Annotated[
        Literal["succeed", "fail", "ignore"] | None,
        Field(
            description="How a success without a keyword counts. By default `fail` if there are "
            "success keywords, otherwise `succeed`."
        ),
    ]
    ignore_keywords: Annotated[
        bool | None, Field(description="Keep the keywords and `unmatched`, but do not apply them.")
    ]
    owner: ShortText | None
    mention: Annotated[
        str | None, Field(max_length=100, description="A Slack user id to mention in alerts.")
    ]
    links: LinksIn
    channels: Annotated[
        list[ShortText] | None,
        Field(
            max_length=20, description="Channels to alert; by default chosen by rules and defaults."
        ),
    ]
    parent: Annotated[
        str | None,
        Field(max_length=100, description="The name of the monitor that this one depends on."),
    ]
    tags: Annotated[list[Tag] | None, Field(max_length=20)]
    metadata: Annotated[
        dict[str, Any] | None,
        Field(description="Custom data: up to 16 KiB of JSON, 16 levels."),
    ]
    ping_id: Annotated[
        str | None,
        Field(
            pattern="^[0-9a-fA-F]{8}-?([0-9a-fA-F]{4}-?){3}[0-9a-fA-F]{12}$",
            description="The secret part of the ping URL, to keep an existing one; by default a "
            "random UUID.",
        ),
    ]
    slug: Annotated[
        str | None,
        Field(
            max_length=200,
            description="Identifies it in URLs with a ping key; by default its name.",
        ),
    ]


class MonitorPatch(MonitorIn, total=False):
    """A partial definition. Omitted fields are unchanged; null restores the default."""

    name: str  # type: ignore[misc]  # what a monitor needs, a patch does not


@with_config(STRICT)
class ReportMonitorIn(MonitorIn, total=False):
    """A monitor definition sent with a report."""

    name: str  # type: ignore[misc]  # that of the address


@with_config(STRICT)
class ReportIn(TypedDict, total=False):
    """A report from a monitored program."""

    status: Required[
        Annotated[
            Literal["started", "succeeded", "failed", "heartbeat", "log", "ended", "skipped"],
            Field(description="`ended` and `skipped` end a run without a result."),
        ]
    ]
    run: Annotated[
        str | None,
        Field(max_length=100, description="Ties a start to its heartbeats and its end."),
    ]
    at: Annotated[
        OptionalInstant,
        Field(
            description="When it happened, by the client's clock. Deadlines go by the time of "
            "arrival, unless the report is late: by the header `Tocsin-Sent-At`, or without "
            "it, by more than 15 minutes."
        ),
    ]
    skip_reason: Annotated[
        Literal["nothing_to_do", "locked", "inferred"] | None,
        Field(
            description="With `skipped`. Only `nothing_to_do` proves that no work is left undone. "
            "It is the default, except for a source's monitor, where the default is `inferred`."
        ),
    ]
    guarded: Annotated[
        bool | None,
        Field(
            description="With `ended`: the exit status was 1, from a guard or from the work. It "
            "warns at once, unless the monitor has `accept_status_1`."
        ),
    ]
    hint: Annotated[
        str | None,
        Field(
            max_length=10_000,
            description="With `ended` or `skipped`: the cure, for the warning about unproven runs. "
            "With `started`: the monitor's `advice`. "
            "The first 300 characters are kept.",
        ),
    ]
    will_retry: Annotated[
        bool | None,
        Field(description="The failed attempt is no result: it is logged, and its run goes on."),
    ]
    resumes_in: Annotated[
        Duration,
        Field(description="The delay of the retry or of new parts; moves the default time limit."),
    ]
    blocked: Annotated[
        bool | None,
        Field(description="With `log`: the run fails unless it starts again within the grace."),
    ]
    part: Annotated[_PartId | None, Field(description="Which part of the run, if not the first.")]
    new_parts: Annotated[
        list[_PartId] | None,
        Field(max_length=100, description="With `succeeded`: further parts that must succeed."),
    ]
    environment: Annotated[
        str | None,
        Field(max_length=100, description="That of the source's instance which sent the run."),
    ]
    manual: Annotated[
        bool | None,
        Field(description="The result of a run outside the schedule: it satisfies no due time."),
    ]
    exit_status: Annotated[int | None, Field(ge=-(2**31), le=2**31)]
    duration: Annotated[Duration, Field(description="Of the run that ended.")]
    error: Annotated[str | None, Field(max_length=10_000, description="One line for people.")]
    message: Annotated[
        str | None,
        Field(
            max_length=1_000_000,
            description="Attached text, such as output. The last 100 kB are kept.",
        ),
    ]
    output_unseen: Annotated[
        bool | None,
        Field(
            description="`message` lacks the standard output. If a number or a success keyword is "
            "then missing, the result is unknown instead of a failure."
        ),
    ]
    monitor: Annotated[
        ReportMonitorIn | None,
        Field(
            description="Creates the monitor if missing, and updates one that a report created. "
            "The report is stored even if this is invalid."
        ),
    ]


@with_config(STRICT)
class PauseIn(TypedDict, total=False):
    """How long a pause lasts, and why."""

    until: PauseEnd
    note: Note


class RegistrationIn(TypedDict, total=False):
    """A program's registration. Other fields are listed in the response's `ignored_fields`."""

    scheduler_id: Required[ShortText]
    service_name: Required[ShortText]
    job_name: Required[ShortText]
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
    """A registered program's status. Other fields are listed in the response's `ignored_fields`."""

    scheduler_id: str | None
    service_name: str | None
    job_name: str | None
    status: Required[Literal["pending", "running", "completed", "failed"]]
    timestamp: str | float | None
    execution_time_ms: float | None
    error_message: Annotated[str | None, Field(description="Only one line is kept.")]
    metadata: Any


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
        "condition",
        "runs",
        "ping_url",
        "created_at",
        "updated_at",
        "version",
        "error",
        "failures_in_a_row",
        "no_result",
        "missed_since",
        "advice",
        "paused_until",
        "ignored_fields",
        "source",
        "entry",
        "warning",
    }
)
"""Monitor fields that only responses may contain."""
