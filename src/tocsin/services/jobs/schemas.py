"""Request schemas for jobs, used for validation and for OpenAPI.

Further rules are in ``definitions`` and ``targets``. A null field counts as omitted.
"""

from typing import Annotated, Any, Final, Literal, Required, TypeAlias

from pydantic import BeforeValidator, Field, WithJsonSchema, with_config
from typing_extensions import TypedDict

from tocsin.domain.dependencies.model import MAX_PARENTS, ON_MISS, ON_SUCCESS
from tocsin.services.common.links import LinksIn
from tocsin.services.common.notes import NoteIn
from tocsin.services.common.number_rules import ExpectIn, UsualIn
from tocsin.services.common.pauses import PausedTimes, PauseEnd
from tocsin.services.common.schemas import (
    DURATION_SCHEMA,
    INSTANT_SCHEMA,
    Duration,
    OptionalInstant,
    ShortText,
    Tag,
)
from tocsin.services.common.validation import STRICT
from tocsin.services.jobs.parameters import OutputsIn, ParamsIn, ParamValue
from tocsin.services.jobs.targets.registry import SCHEMAS

MAX_METADATA: Final = 16_384
"""Bytes of a job's metadata as JSON: 16 KiB."""

MAX_METADATA_DEPTH: Final = 16

MAX_DESCRIPTION: Final = 2_000
"""The maximum length of a description, in characters."""

NAME_PATTERN: Final = "^[a-z0-9][a-z0-9._-]{0,99}$"


OverlapName: TypeAlias = Literal["allow", "skip", "queue", "replace"]
DeliveryName: TypeAlias = Literal["at_least_once", "at_most_once"]
MisfireName: TypeAlias = Literal["latest", "all", "skip"]
_RuleText: TypeAlias = Annotated[str, Field(min_length=3, max_length=20)]
_Rule: TypeAlias = Annotated[
    _RuleText,
    BeforeValidator(
        lambda rule: str(rule) if type(rule) is int else rule,
        json_schema_input_type=_RuleText | Annotated[int, Field(ge=100, le=599)],
    ),
]
RuleList: TypeAlias = Annotated[list[_Rule], Field(max_length=50)]


def _nullable(schema: dict[str, Any]) -> dict[str, Any]:
    return {"anyOf": [schema, {"type": "null"}]}


def _schedule_variant(word: str, kind: dict[str, Any], text: str) -> dict[str, Any]:
    return {
        "type": "object",
        "description": text,
        "required": [word],
        "additionalProperties": False,
        "properties": kind
        | {
            "timezone": _nullable({"type": "string", "maxLength": 64})
            | {"description": "An IANA name such as `Europe/Berlin`; by default `UTC`."},
            "starts_at": _nullable(INSTANT_SCHEMA)
            | {"description": "Earliest scheduled time, inclusive."},
            "ends_at": _nullable(INSTANT_SCHEMA)
            | {"description": "Latest scheduled time, inclusive."},
            "jitter": _nullable(DURATION_SCHEMA)
            | {"description": "Maximum delay of a run; up to 24 hours."},
            "description": _nullable({"type": "string"})
            | {"description": "Returned in responses; ignored in requests."},
        },
    }


_DAY_FIELDS: Final = {
    "calendar": _nullable({"type": "string", "pattern": NAME_PATTERN})
    | {"description": "The calendar that says which days are open."},
    "when_closed": _nullable({"type": "string", "enum": ["skip", "next", "previous"]})
    | {
        "description": "Skip the runs of a closed day, or move them to an open one. Required for a "
        "job that runs weekly or less often; otherwise the default is `skip`."
    },
    "business_day": _nullable({"type": "integer", "minimum": -31, "maximum": 31})
    | {"description": "Run only on this business day of each month; -1 is the last."},
    "repeat": _nullable({"$ref": "#/components/schemas/RepeatIn"})
    | {"description": "Run only every so many `days` or `weeks`, counted `from` a date."},
}

_TIMED_SCHEDULES: Final = [
    {"$ref": f"#/components/schemas/{name}"}
    for name in ("CronIn", "OnCalendarIn", "EveryIn", "AtIn")
]

SCHEDULE_SCHEMAS: Final[dict[str, dict[str, Any]]] = {
    "ScheduleIn": {
        "description": "When the job runs: one of `cron`, `oncalendar`, `every` and `at`.",
        "oneOf": _TIMED_SCHEDULES,
    },
    "CronIn": _schedule_variant(
        "cron",
        {
            "cron": {
                "type": "string",
                "maxLength": 1_000,
                "description": "5 fields, 6 with seconds first, or a macro such as `@hourly`.",
                "examples": ["0 2 * * *"],
            },
            **_DAY_FIELDS,
        },
        "Runs when the local time matches.",
    ),
    "OnCalendarIn": _schedule_variant(
        "oncalendar",
        {
            "oncalendar": {
                "type": "string",
                "description": "systemd calendar expressions, one per line.",
                "examples": ["Mon..Fri 09:00"],
            },
            **_DAY_FIELDS,
        },
        "Runs like a systemd timer with `OnCalendar=`.",
    ),
    "RepeatIn": {
        "type": "object",
        "description": "One of `days` and `weeks`, and the first date.",
        "required": ["from"],
        "additionalProperties": False,
        "properties": {
            "days": _nullable({"type": "integer", "minimum": 1, "maximum": 366}),
            "weeks": _nullable({"type": "integer", "minimum": 1, "maximum": 52}),
            "from": {"type": "string", "format": "date", "maxLength": 10},
        },
    },
    "EveryIn": _schedule_variant(
        "every",
        {
            "every": DURATION_SCHEMA | {"examples": ["15m"]},
            "anchor": _nullable(INSTANT_SCHEMA)
            | {
                "description": "The instant the interval counts from; by default the job's "
                "creation. Edits keep it."
            },
        },
        "Runs at a fixed interval.",
    ),
    "AtIn": _schedule_variant("at", {"at": INSTANT_SCHEMA}, "Runs once."),
    "OnDemandIn": _schedule_variant(
        "on_demand",
        {"on_demand": {"type": "boolean"}},
        "No schedule, as when a job omits `schedule`, but with a `timezone` for `{{ fire_date }}`.",
    ),
    "JobScheduleIn": {"oneOf": [*_TIMED_SCHEDULES, {"$ref": "#/components/schemas/OnDemandIn"}]},
}
"""Written manually, because ``domain.schedule`` parses schedules."""

ScheduleIn: TypeAlias = Annotated[
    dict[str, Any], WithJsonSchema({"type": "object", "title": "ScheduleIn"})
]
JobScheduleIn: TypeAlias = Annotated[
    dict[str, Any], WithJsonSchema({"type": "object", "title": "JobScheduleIn"})
]


_NAME_SCHEMA: Final = {"type": "string", "pattern": NAME_PATTERN}

ParentIn: TypeAlias = Annotated[
    Any,
    WithJsonSchema(
        {
            "anyOf": [
                _NAME_SCHEMA | {"description": "The name of a job."},
                {
                    "type": "object",
                    "description": "One of `job` and `monitor`.",
                    "additionalProperties": False,
                    "properties": {
                        "job": _NAME_SCHEMA,
                        "monitor": _NAME_SCHEMA,
                        "on": {
                            "type": "string",
                            "enum": [ON_SUCCESS, ON_MISS],
                            "description": "`missed` runs the job when the monitor misses a run.",
                        },
                    },
                },
            ]
        }
    ),
]
"""Written manually, because errors about a union would name each of its members."""


@with_config(STRICT)
class TargetIn(*(schema.request for schema in SCHEMAS)):  # type: ignore[misc]  # all kinds
    """What a fire does: exactly one kind, such as an HTTP request (`url`) or a log line (`log`).

    URL, header values and the strings of the body may hold the placeholders `{{ fire_time }}`,
    `{{ fire_time_ms }}`, `{{ fire_time_s }}`, `{{ fire_date }}`, `{{ fire_date-1 }}`,
    `{{ period_date }}`, `{{ since }}`, `{{ execution_id }}`, `{{ job_id }}`, `{{ job_name }}`,
    `{{ attempt }}`, `{{ param.NAME }}` and `{{ secret.NAME }}`; `{{{{` writes `{{`.
    """


@with_config(STRICT)
class RetryIn(TypedDict, total=False):
    """The retry policy: exponential backoff."""

    max_attempts: Annotated[
        int | None, Field(ge=1, le=100, description="Includes the first attempt.")
    ]
    initial: Annotated[Duration, Field(description="Wait before the first retry; up to 24 h.")]
    factor: Annotated[float | None, Field(ge=1, le=100, description="Backoff multiplier.")]
    max: Annotated[Duration, Field(description="The longest wait; up to 7 days.")]
    jitter: Annotated[
        float | None,
        Field(ge=0, le=1, description="Random variation of a delay: 0.1 is up to 10 % either way."),
    ]
    on: Annotated[
        RuleList | None,
        Field(
            description="Errors to retry: `connection`, `dns`, `tls`, `timeout`, `protocol`, "
            "`blocked`, `keyword`, and codes such as `5xx`, `429`, `500-504`. For a command, "
            "`exit` or `exit_status` retries a failure, and `command_timeout` its timeout. "
            "`too_large` is accepted but never matches."
        ),
    ]


@with_config(STRICT)
class MisfireIn(TypedDict, total=False):
    """The policy for missed fire times.

    Fires within their grace always run, so `latest` can make two calls after an outage.
    """

    policy: MisfireName | None
    grace: Annotated[
        Duration,
        Field(
            description="Later than this is a misfire; up to 7 days. By default one interval, "
            "bounded to 5 s to 1 min."
        ),
    ]
    max: Annotated[
        int | None, Field(ge=1, le=500, description="With `all`: how many of the newest run.")
    ]


@with_config(STRICT)
class JobIn(TypedDict, total=False):
    """The definition of a job."""

    name: Annotated[
        str | None,
        Field(
            pattern=NAME_PATTERN,
            max_length=100,
            description="Unique, and not shaped like a UUID; by default the job's id.",
            examples=["nightly-report"],
        ),
    ]
    description: Annotated[str | None, Field(max_length=MAX_DESCRIPTION)]
    schedule: JobScheduleIn | None
    target: Required[TargetIn]
    preset: Annotated[
        Literal["latest", "every", "never-twice"] | None,
        Field(
            description="Shorthand that is not stored. `latest` stands for `track: latest`, and "
            "`every` for `track: every` and `overlap: queue`. `never-twice` adds `delivery: "
            "at_most_once` to those. Stated fields win."
        ),
    ]
    defaults: Annotated[
        Annotated[list[Annotated[str, Field(max_length=100)]], Field(max_length=100)] | None,
        Field(
            description="The list of this name in the job's response. If you send it back, the "
            "values that were defaults and that you have not changed stay defaults."
        ),
    ]
    use_defaults: Annotated[
        bool | None,
        Field(
            description="For a job from 0.9.0 or earlier: each field that keeps that version's "
            "default value gets the present default. In a patch, a `preset` does that too."
        ),
    ]
    retry: RetryIn | None
    misfire: MisfireIn | None
    overlap: OverlapName | None
    delivery: DeliveryName | None
    success: Annotated[
        RuleList | None,
        Field(
            min_length=1,
            description="Which status codes are a success: `2xx`, `404`, `200-204`.",
        ),
    ]
    tags: Annotated[list[Tag] | None, Field(max_length=20)]
    metadata: Annotated[
        dict[str, Any] | None,
        Field(description="Custom data: up to 16 KiB of JSON, 16 levels."),
    ]
    pool: Annotated[
        str | None,
        Field(
            pattern=NAME_PATTERN,
            max_length=100,
            description="A pool whose limits on concurrency and rate the job shares.",
        ),
    ]
    owner: Annotated[ShortText | None, Field(description="Who is responsible; shown in alerts.")]
    links: LinksIn
    params: ParamsIn
    notify_output: Annotated[
        list[Annotated[str, Field(pattern=NAME_PATTERN, max_length=100)]] | None,
        Field(max_length=10, description="Channels that get the output of each run that has any."),
    ]
    expect: ExpectIn
    usual: UsualIn
    outputs: OutputsIn
    after: Annotated[
        list[ParentIn] | None,
        Field(
            max_length=MAX_PARENTS,
            description="The jobs and monitors that each scheduled run waits for. Without a "
            "`schedule`, the job has that of the first.",
        ),
    ]
    wait: Annotated[
        Duration,
        Field(description="How long a run waits; up to 31 days. By default until the next run."),
    ]
    on_failure: Annotated[
        str | None,
        Field(
            pattern=NAME_PATTERN,
            max_length=100,
            description="The job that each failed run triggers. If it declares them, it gets the "
            "parameters `failed_job`, `failed_run`, `failed_fire_time`, `failed_error`, "
            "`failed_outcome` and `failed_runners`.",
        ),
    ]
    retention: Annotated[
        Duration,
        Field(
            description="How long its executions are kept; 1 day to 10 years. Replaces both "
            "`TOCSIN_RETENTION` and `TOCSIN_SUCCESS_RETENTION`."
        ),
    ]
    track: Annotated[
        Literal["every", "latest"] | None,
        Field(
            description="With `every`, each period that is not done stays on the list of undone "
            "work. By default, that follows from the schedule, the target and the job's parents, "
            "and an untracked job that runs hourly or less often lists only its latest time. "
            "A one-off job is tracked by default, and so is an on-demand job's run with "
            "parameters or a body. "
            "Setting `latest` gives a frequent job or a one-off call a second chance before it "
            "alerts."
        ),
    ]
    success_retention: Annotated[
        Duration,
        Field(
            description="A shorter time for successful executions; at least 1 day. Retries, "
            "backfills and the 50 newest executions are exempt."
        ),
    ]


@with_config(STRICT)
class JobPauseIn(NoteIn, total=False):
    """How long a job's pause lasts, and why."""

    until: PauseEnd
    times: PausedTimes


class JobPatch(JobIn, total=False):
    """A partial definition. Omitted fields are unchanged; null restores the default."""

    target: TargetIn | None  # type: ignore[misc]  # what a job needs, a patch does not


@with_config(STRICT)
class TriggerIn(TypedDict, total=False):
    """Options for a manual run."""

    body: Annotated[
        Any,
        Field(
            description="Replaces the target's body for this execution; sent as it is, without "
            "placeholders."
        ),
    ]
    params: Annotated[
        dict[str, ParamValue] | None,
        Field(max_length=100, description="Values of the job's parameters, in place of defaults."),
    ]
    fire_time: Annotated[
        str | None,
        Field(
            max_length=64,
            description="The past time to run for: an instant, or a local time or date in the "
            "job's time zone. A date means its scheduled time on that day, or else 00:00.",
            examples=["2026-12-03"],
        ),
    ]
    runners: Annotated[
        list[Annotated[str, Field(min_length=1, max_length=100)]] | None,
        Field(
            min_length=1,
            max_length=100,
            description="The names of the only runners that may take this run. They must be among "
            "the job's. With `all_runners`, the run then completes no period, and starts no child.",
        ),
    ]


@with_config(STRICT)
class PreviewIn(TypedDict, total=False):
    """A schedule to preview."""

    schedule: Required[ScheduleIn]
    count: Annotated[int | None, Field(ge=1, le=100, description="By default 10.")]
    after: Annotated[
        OptionalInstant,
        Field(description="Start of the preview; by default now."),
    ]


@with_config(STRICT)
class BatchIn(TypedDict):
    """Definitions of jobs."""

    jobs: list[JobIn]


READ_ONLY: Final = frozenset(
    {
        "id",
        "status",
        "version",
        "created_at",
        "updated_at",
        "next_fire_at",
        "last_execution",
        "failing_since",
        "health",
        "failures_in_a_row",
        "warning",
        "paused_until",
        "skipped_fire_at",
        "managed_by",
        "inherited_schedule",
    }
)
"""Job fields that only responses may contain."""


FALLBACK_VALUES: Final[dict[tuple[str, ...], object]] = {
    ("schedule",): {"every": "1d"},
    ("target",): {"log": "-"},
    ("retry", "on", "*"): "5xx",
    ("success", "*"): "2xx",
    ("tags", "*"): "-",
    ("notify_output", "*"): "a",
    ("expect", "*"): "duration>=0",
    ("usual", "*"): "duration",
}
"""Substitutes for invalid required values, so that validation can continue."""
