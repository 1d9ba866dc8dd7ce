"""Response schemas for incidents and alert configuration."""

from typing import Annotated, Any, Literal, NotRequired

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.http.schemas import DurationText, Instant, NamesParents, PhraseOut, page_schema
from tocsin.api.jobs.schemas import ScheduleOut
from tocsin.api.resources.documents import DocumentOut
from tocsin.domain.alerts.announcements.status import AlertStatus
from tocsin.domain.alerts.incident import AlertType, Closing, Severity, SubjectKind
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.alerts.timeline import IncidentEventKind
from tocsin.domain.monitors.proof import Waiver
from tocsin.services.alerts.schemas import AlertTypeName


class SubjectAlertOut(TypedDict):
    """Whether and when people are notified of a subject. Webhooks do not wait."""

    status: Annotated[
        AlertStatus,
        Field(
            description="`sent`: a message has named it. `due`: one is queued. `second_chance`, "
            "`if_blocked`, `silenced`: one follows at `at` if the problem lasts. `covered`: the "
            "alert about its cause stands for it. `forgiven`, `none`: none is sent."
        ),
    ]
    at: Annotated[Instant | None, Field(description="When it is due, or the wait ends.")]
    phrase: PhraseOut


class SubjectOut(NamesParents):
    """A job or monitor that is affected by an incident."""

    kind: SubjectKind
    id: str
    name: str
    title: str
    trouble: AlertType
    label: Annotated[str, Field(description="`trouble` in words.")]
    phrase: PhraseOut
    waits_for_parent: Annotated[bool, Field(description="Whether `error` names what it waits for.")]
    alert: Annotated[SubjectAlertOut | None, Field(description="Null in lists.")]
    since: Instant
    last_at: Instant
    missed_since: Annotated[
        Instant | None, Field(description="The first run that was missed after the last failure.")
    ]
    count: Annotated[int, Field(description="Consecutive failures or misses.")]
    error: str | None
    host: Annotated[
        str | None, Field(description="The host that a job calls or ran on, or a monitor's.")
    ]
    target: Annotated[
        str | None, Field(description="What a job calls or runs; a URL is without its query.")
    ]
    description: Annotated[str, Field(description="The beginning of a job's description.")]
    output: Annotated[
        str | None,
        Field(description="Excerpt of the response or the reported output; null in lists."),
    ]
    last_line: Annotated[
        str | None, Field(description="Of a command's output, unless `error` includes it.")
    ]
    hint: Annotated[str | None, Field(description="A suggestion of what to check.")]
    execution_id: str | None
    owner: str | None
    links: list[dict[str, str]]
    tags: list[str]
    changed: Annotated[str | None, Field(description="When it was edited last, and by whom.")]
    last_success_at: Annotated[
        Instant | None, Field(description="Null if unknown, after a recovery, and in lists.")
    ]
    definition_updated_at: Annotated[
        Instant | None, Field(description="Null after a recovery, and in lists.")
    ]
    recovered_at: Instant | None
    set_aside: Annotated[
        bool,
        Field(description="Whether a pause, correction or deletion removed it from the incident."),
    ]
    marked_by: Annotated[
        str | None,
        Field(description="Who ended its alert by marking a period as done, without a success."),
    ]
    paused_by_rule: bool
    caused_by: Annotated[
        list[str],
        Field(description="Ids of what a job waits for, or of a monitor's parent; listed earlier."),
    ]


class ActiveSilenceOut(TypedDict):
    """A silence that is in effect for some jobs or monitors."""

    name: str
    until: Annotated[Instant | None, Field(description="Null if unlimited.")]
    reason: str
    passes: Annotated[Severity | None, Field(description="The lowest severity that is still sent.")]
    quick: Annotated[bool, Field(description="Whether an operator can end it.")]
    subject_ids: Annotated[list[str], Field(description="Those asked about that it covers.")]


ActiveSilenceList = page_schema(
    "ActiveSilenceList", ActiveSilenceOut, "Active silences, the longest first."
)


class IncidentOut(TypedDict):
    """An open or closed incident."""

    id: str
    number: int
    title: Annotated[str, Field(description="The first subjects that have failed themselves.")]
    severity: Severity
    opened_at: Instant
    updated_at: Instant
    closed_at: Instant | None
    closing: Annotated[Closing | None, Field(description="Why it closed.")]
    closing_label: Annotated[str | None, Field(description="`closing` in words.")]
    downtime_ms: Annotated[
        int | None,
        Field(description="Once closed: how long it was down, without the time before a relapse."),
    ]
    acknowledged_at: Instant | None
    acknowledged_by: str | None
    acknowledged_until: Annotated[
        Instant | None,
        Field(description="When the acknowledgement expires; null if none is in force."),
    ]
    channels: Annotated[list[str], Field(description="Channels that are notified.")]
    undeliverable: Annotated[
        bool, Field(description="Whether it is open and has no working channel.")
    ]
    muted: Annotated[
        bool, Field(description="Whether its rules or monitors have an empty list of channels.")
    ]
    suppressed: Annotated[
        bool, Field(description="Whether silences hold back all its alerts, or did when it closed.")
    ]
    silences: Annotated[
        list[ActiveSilenceOut],
        Field(
            description="Those of the listed subjects that are down. Once it is closed, the quick "
            "silences of its subjects that began before then and have not ended."
        ),
    ]
    accept_sets: Annotated[
        Waiver, Field(description="The setting that `accept` gives its unproven monitors, if any.")
    ]
    unfinished_retries: NotRequired[
        Annotated[int, Field(description="Manual retries that wait or run; absent in lists.")]
    ]
    told_at: Annotated[
        Instant | None,
        Field(
            description="When the first message, or the last reminder or escalation, became due "
            "for webhooks; null: never. Other channels may still wait: see `subjects[].alert`."
        ),
    ]
    subject_count: int
    down_count: int
    subjects: Annotated[
        list[SubjectOut], Field(description="The first 50, those that are down before the others.")
    ]


IncidentPage = page_schema("IncidentPage", IncidentOut, "Incidents, newest first.")


class IncidentEventOut(TypedDict):
    """Something that happened to an incident, or to its jobs and monitors."""

    at: Instant
    kind: IncidentEventKind
    summary: Annotated[str, Field(examples=["Retried 6 runs of backup, export"])]
    names: Annotated[
        list[str], Field(description="The first 50 jobs, monitors, pools or channels concerned.")
    ]
    count: Annotated[int, Field(description="Like events within a minute of each other are one.")]
    by: Annotated[str | None, Field(description="A key, a user, or `rule NAME`.")]
    note: str | None
    detail: Annotated[
        str | None,
        Field(description="The problem, the type of message or its error, or why it closed."),
    ]
    label: Annotated[str | None, Field(description="The problem, or why it closed, in words.")]
    until: Annotated[Instant | None, Field(description="The end of a silence or a job's pause.")]


class IncidentTimelineOut(TypedDict):
    """The events of an incident, oldest first."""

    items: list[IncidentEventOut]
    truncated: Annotated[bool, Field(description="Whether some of the oldest may be missing.")]


class FailingChannelOut(TypedDict):
    """A channel whose last delivery failed."""

    name: str
    error: str


class ComponentProblemOut(NamesParents):
    """An open problem of a component, such as a runner that is offline."""

    id: Annotated[str, Field(description="The `subject` by which its incident can be found.")]
    kind: Annotated[str, Field(examples=["runner_offline"])]
    component: Annotated[str, Field(examples=["runner"])]
    name: str
    critical: bool
    cause: str
    remedy: str
    host: Annotated[str | None, Field(description="Its host, or the nodes that have the problem.")]
    since: Instant
    namespace: Annotated[str, Field(description="The namespace of its incident.")]


class AlertingOut(TypedDict):
    """Whether the alerts of a namespace can be delivered, and which components need attention."""

    undeliverable_count: Annotated[
        int, Field(description="Open incidents that have no working channel.")
    ]
    undeliverable_incidents: Annotated[
        list[int], Field(description="The numbers of the newest 10 of them.")
    ]
    enabled_channels: int
    active_silences: int
    failing_channels: Annotated[
        list[FailingChannelOut], Field(description="Empty for a key that is limited to tags.")
    ]
    problem_count: int
    problems: Annotated[
        list[ComponentProblemOut], Field(description="The first 50, critical ones first.")
    ]


class ScopeOut(TypedDict):
    """A filter that selects the jobs and monitors that match every non-empty field."""

    kinds: list[SubjectKind]
    names: list[str]
    tags: list[str]


class EscalationOut(TypedDict):
    """The channels to notify if an incident is still unacknowledged after a delay."""

    after: DurationText
    channels: list[str]


class RuleOut(DocumentOut):
    """An alert rule."""

    when: ScopeOut
    on: list[AlertTypeName]
    failures: int
    late: DurationText | None
    longest_run: DurationText | None
    skipped_percent: int | None
    failed_percent: int | None
    severity: Severity | None
    channels: list[str] | None
    recovered: bool
    remind: DurationText | None
    escalate: EscalationOut | None
    pause_after: int | None
    position: int
    error: Annotated[
        str | None, Field(description="Set if an earlier rule hides it, or its channel is gone.")
    ]
    notifies: Annotated[list[str], Field(description="The channels that get its alerts now.")]
    escalates_to: Annotated[list[str], Field(description="The channels that escalation adds now.")]
    notes: Annotated[
        list[str],
        Field(description="Which subjects earlier rules take, and which channels it cannot use."),
    ]


class SilenceOut(DocumentOut):
    """A period in which alerts are suppressed."""

    when: ScopeOut
    starts_at: Instant | None
    ends_at: Instant | None
    recurring: ScheduleOut | None
    duration: DurationText | None
    passes: Severity | None
    reason: str
    quick: Annotated[bool, Field(description="Whether an operator can end it.")]
    active: Annotated[bool, Field(description="Whether it is in effect.")]
    until: Annotated[
        Instant | None,
        Field(description="End of the current period; null if inactive or unlimited."),
    ]
    next_at: Annotated[Instant | None, Field(description="When it begins next.")]


class DeliveryOut(TypedDict):
    """A message sent to a channel."""

    id: str
    channel: str
    at: Instant
    telling: NotificationType
    incident: Annotated[int | None, Field(description="Its number.")]
    duration_ms: int
    error: str | None
    partial: Annotated[bool, Field(description="Whether `error` concerns only some recipients.")]


_Unselected = Annotated[
    str | None,
    Field(
        description="Why the channel receives no alerts, if it is enabled and nothing selects it."
    ),
]


class ChannelOut(DocumentOut):
    """An alert destination. Secret values are shown as `***`."""

    kind: str
    default: bool
    settings: dict[str, Any]
    error: Annotated[str | None, Field(description="Why a waiting message could not be delivered.")]
    last_delivery: Annotated[
        DeliveryOut | None, Field(description="The last delivery, successful or not.")
    ]
    unselected: _Unselected


ChannelList = page_schema("ChannelList", ChannelOut, "All alert channels, sorted by name.")


class BoardOut(DocumentOut):
    """A board: a Slack message with a regularly updated table of monitor statuses."""

    channel: str
    title: str
    window: str
    timezone: str
    days: list[str]
    tags: list[str]
    every: str
    error: Annotated[str | None, Field(description="Why the last update could not be sent.")]


BoardList = page_schema("BoardList", BoardOut, "All Slack status boards, sorted by name.")


class SettingOut(TypedDict):
    """The description of one setting that a kind of alert channel accepts."""

    name: str
    about: Annotated[str, Field(description="What the setting is and where to find its value.")]
    form: Annotated[
        Literal["text", "id", "url", "number", "switch", "choice", "texts", "headers", "template"],
        Field(
            description="`id`: a text or a whole number; `texts`: a list; `headers`: an object of "
            "names and values; `template`: lines with placeholders."
        ),
    ]
    required: bool
    secret: Annotated[bool, Field(description="A secret value: returned as `***`.")]
    default: Any
    example: str | None
    section: NotRequired[Annotated[str, Field(description="Groups settings that few need.")]]
    choices: NotRequired[list[str]]
    lowest: NotRequired[int]
    highest: NotRequired[int]


RuleList = page_schema(
    "RuleList",
    RuleOut,
    "All alert rules, sorted by name. Rules are evaluated in order of `position`.",
)


SilenceList = page_schema("SilenceList", SilenceOut, "All alert silences, sorted by name.")


class ChannelKindOut(TypedDict):
    """A channel kind and its settings."""

    kind: str
    title: str
    unavailable: Annotated[
        str | None, Field(description="Why this kind is unavailable on this server.")
    ]
    settings: list[SettingOut]


ChannelKindList = page_schema(
    "ChannelKindList", ChannelKindOut, "All supported kinds of alert channel."
)


class TestOut(TypedDict):
    """The result of sending a test message through a channel."""

    arrived: bool
    error: str | None
    unselected: _Unselected


DeliveryPage = page_schema("DeliveryPage", DeliveryOut, "A channel's deliveries, newest first.")
