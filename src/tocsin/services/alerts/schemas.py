"""Request schemas for channels, rules, silences and boards."""

from typing import Annotated, Any, Literal, Required, TypeAlias

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.services.common.documents import NameField
from tocsin.services.common.schemas import Duration, OptionalInstant, Tag
from tocsin.services.common.validation import STRICT
from tocsin.services.jobs.schemas import ScheduleIn

SeverityName: TypeAlias = Literal["info", "warning", "critical"]
AlertTypeName: TypeAlias = Literal[
    "failed", "missed", "late", "overrun", "stale", "never_reported", "silent", "unproven"
]
Names: TypeAlias = list[Annotated[str, Field(min_length=1, max_length=100)]]
Enabled: TypeAlias = Annotated[bool | None, Field(description="By default true.")]


@with_config(STRICT)
class ScopeIn(TypedDict, total=False):
    """Selects the jobs and monitors that match every given field."""

    kinds: Annotated[
        list[Literal["job", "monitor", "component"]] | None,
        Field(max_length=3, description="By default all."),
    ]
    names: Annotated[Names | None, Field(max_length=100, description="`*` matches any characters.")]
    tags: Annotated[
        list[Tag] | None, Field(max_length=20, description="Matches any of these tags.")
    ]


@with_config(STRICT)
class EscalationIn(TypedDict):
    """Whom to notify if nobody acknowledges."""

    after: Annotated[Duration, Field(description="Time since the first alert; up to 7 days.")]
    channels: Annotated[
        Names, Field(min_length=1, max_length=20, description="Channels to notify.")
    ]


@with_config(STRICT)
class RuleIn(NameField, total=False):
    """An alert rule. The first matching rule applies."""

    when: ScopeIn | None
    on: Annotated[
        list[AlertTypeName] | None, Field(max_length=10, description="Alert types; by default all.")
    ]
    failures: Annotated[
        int | None,
        Field(ge=1, le=1_000, description="Consecutive failures required; by default 1."),
    ]
    late: Annotated[
        Duration,
        Field(description="For jobs: alert if a run starts later than this; off by default."),
    ]
    longest_run: Annotated[
        Duration,
        Field(description="For jobs: alert if a run takes longer; off by default."),
    ]
    skipped_percent: Annotated[
        int | None,
        Field(
            ge=0,
            le=99,
            description="For jobs: alert if the overlap policy skipped or replaced more than this "
            "percentage of the last 20 runs; off by default.",
        ),
    ]
    failed_percent: Annotated[
        int | None,
        Field(
            ge=0,
            le=100,
            description="Warn if more than this percentage of the last 20 runs failed. By default "
            "40 if `failures` is above 1; 100 turns it off.",
        ),
    ]
    severity: Annotated[SeverityName | None, Field(description="By default set by alert type.")]
    channels: Annotated[
        Names | None, Field(max_length=20, description="By default the default channels.")
    ]
    recovered: Annotated[
        bool | None, Field(description="Whether to notify on recovery; by default true.")
    ]
    remind: Annotated[
        Duration,
        Field(description="Reminder interval until acknowledged; at least 5 min."),
    ]
    escalate: EscalationIn | None
    pause_after: Annotated[
        int | None,
        Field(ge=1, le=1_000, description="Pause a job after this many consecutive failures."),
    ]
    position: Annotated[
        int | None,
        Field(ge=0, le=10_000, description="Rules are evaluated in this order, then by name."),
    ]
    enabled: Enabled


@with_config(STRICT)
class SilenceIn(NameField, total=False):
    """Suppresses alerts once (`starts_at`, `ends_at`) or on a schedule."""

    when: ScopeIn | None
    starts_at: Annotated[OptionalInstant, Field(description="By default now.")]
    ends_at: Annotated[OptionalInstant, Field(description="By default never.")]
    recurring: Annotated[
        ScheduleIn | None,
        Field(
            description="When it begins, as a schedule with `cron`, `oncalendar` or "
            "`every`. `duration` says how long it lasts."
        ),
    ]
    duration: Annotated[Duration, Field(description="Length of each recurrence; up to 7 days.")]
    passes: Annotated[
        SeverityName | None,
        Field(description="The lowest severity that is still sent; by default none."),
    ]
    reason: Annotated[str | None, Field(max_length=500, description="Why alerts are suppressed.")]
    enabled: Enabled


@with_config(STRICT)
class ChannelIn(NameField, total=False):
    """An alert destination."""

    kind: Required[
        Annotated[
            str,
            Field(
                min_length=1,
                max_length=50,
                examples=["slack"],
                description="The service that is notified.",
            ),
        ]
    ]
    settings: Annotated[
        dict[str, Any] | None,
        Field(
            description="The settings of its kind (`/api/v1/channel-kinds`). Secret values are "
            "stored encrypted and returned as `***`. Send `***` to keep the stored value, unless "
            "a URL or host changes."
        ),
    ]
    default: Annotated[
        bool | None,
        Field(
            description="Whether it receives alerts that name no channel; by default true for the "
            "first channel."
        ),
    ]
    enabled: Enabled


@with_config(STRICT)
class BoardIn(NameField, total=False):
    """A table of monitors that is kept up to date in a Slack channel."""

    channel: Required[
        Annotated[str, Field(min_length=1, max_length=100, description="One of kind `slack`.")]
    ]
    title: Annotated[str | None, Field(max_length=100, description="The heading of the table.")]
    window: Annotated[
        str,
        Field(
            max_length=20,
            examples=["00:00-06:00"],
            description="The hours of the day that it covers.",
        ),
    ]
    timezone: Annotated[str | None, Field(max_length=64, description="The time zone of `window`.")]
    days: Annotated[
        list[Annotated[str, Field(max_length=10)]] | None,
        Field(max_length=7, description="Active days, `mon` to `sun`; by default all."),
    ]
    tags: Annotated[
        list[Tag] | None,
        Field(max_length=20, description="Only monitors with one of these; by default all."),
    ]
    every: Annotated[Duration, Field(description="Maximum time between updates; by default 1 h.")]
    enabled: Enabled
