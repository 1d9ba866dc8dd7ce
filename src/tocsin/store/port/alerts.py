"""The store contract for incidents and the delivery history of alert channels."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.alerts.announcements.status import SubjectAlert
from tocsin.domain.alerts.incident import Severity, Subject
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.policy.rule_pauses import JobPauseRequest
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.value import Value
from tocsin.store.port.page import Page

MAX_LISTED_SUBJECTS = 50
"""Maximum subjects listed per incident; the rest are only counted."""


@dataclass(frozen=True, kw_only=True, slots=True)
class IncidentView:
    """An incident with a capped list of its affected jobs and monitors, unrecovered ones first."""

    state: IncidentState
    subjects: Sequence[Subject]


@dataclass(frozen=True, kw_only=True, slots=True)
class IncidentQuery:
    """Filters for incidents, which are listed newest first."""

    namespace: str | None = "default"
    open: bool | None = None
    severity: Severity | None = None
    subject: str | None = None
    """The id or the name of a job or a monitor."""
    any_tags: tuple[str, ...] | None = None
    """Only subjects with one of these tags are listed and counted; ``None``: all.

    The state of an incident, and the filter ``open``, then follow ``limit_to_subjects``.
    """
    incident_id: str | None = None
    number: int | None = None
    limit: int = 100
    before: str | None = None
    """The last id of the previous page."""


@dataclass(frozen=True, kw_only=True, slots=True)
class AlertProcessingResult:
    """The result of one ``process_alerts`` transaction."""

    more: bool
    """Whether more work is already due."""
    pauses: Sequence[JobPauseRequest] = ()
    """Jobs to pause; each further failure repeats the request."""


# `rename` keeps the stored format.
class Delivery(
    Value,
    frozen=True,
    kw_only=True,
    omit_defaults=True,
    rename={"notification_type": "telling", "combined_numbers": "digest_of"},
):
    """The result of one attempt to send an alert message to a channel."""

    id: str
    namespace: str
    channel: str
    at: Millis
    notification_type: NotificationType
    incident_id: str | None
    incident_number: int | None
    duration: Millis
    error: str | None = None
    combined_numbers: tuple[int, ...] = ()
    """The numbers of the incidents in a combined message."""
    partial: bool = False
    """Whether ``error`` concerns only some recipients, so that the message counts as sent."""
    is_recovery: bool = False
    """Whether this update has announced recoveries, while other subjects stay down."""


class DeliveryStore(Protocol):
    """The log of each channel's deliveries."""

    async def add_delivery(self, delivery: Delivery) -> None:
        """Add a delivery to a channel's history.

        A successful test delivery also triggers a retry of the channel's failed messages.
        """

    async def list_deliveries(
        self, namespace: str, channel: str, *, limit: int = 100, before: str | None = None
    ) -> Sequence[Delivery]:
        """Return a page of an alert channel's delivery attempts, newest first."""

    async def last_deliveries(
        self, namespace: str, channels: Sequence[str]
    ) -> Mapping[str, Delivery]:
        """Return the last delivery of each channel that has one."""

    async def failing_channels(self, namespace: str | None) -> Mapping[tuple[str, str], str]:
        """Return the error of each channel (namespace, name) whose last delivery failed."""


class JobAlertStore(Protocol):
    """The effect of a user's pause on a job's alerts."""

    async def set_job_aside(self, job_id: str, *, now: Millis) -> None:
        """Take a paused job out of its incident, as a user's pause of an active job does."""


class AlertStore(DeliveryStore, JobAlertStore, Protocol):
    """Storage for incidents and the delivery history of alert channels.

    Every store method that ends executions or changes jobs or monitors also writes the resulting
    incidents and messages, in the same transaction. If that part fails, the health changes are
    saved for ``process_alerts`` to retry.
    """

    def add_alert_listener(self, listener: Callable[[], None]) -> None:
        """Add a function to call after this node queues a notification or a job pause."""

    async def process_alerts(
        self, *, now: Millis, paused: Sequence[str] = ()
    ) -> AlertProcessingResult:
        """Retry postponed health changes, re-evaluate due incidents, and return jobs to pause.

        Runs on one node at a time. Changes that fail again stay stored. A pause request is returned
        by every call until its job id is passed in ``paused``.

        Also starts to match, in the background, the subjects that transactions have postponed
        because their namespace has many rules and silences. The alert listener is then called.
        """

    async def reconcile_alerts(self, now: Millis, *, full: bool) -> None:
        """Raise alerts for overdue jobs.

        With ``full``, or once ``PendingWork.sweep_at`` has passed, also apply the current alert
        rules to jobs and monitors that are down without an incident, and clear ``sweep_at``. Uses
        several transactions, and writes nothing if there is nothing to do.
        """

    async def refresh_policies(self) -> Mapping[str, AlertPolicy]:
        """Load each namespace's alert policy, and cache its thresholds for late and slow runs."""

    async def load_alert_policy(self, namespace: str) -> AlertPolicy:
        """Return the policy that routes a namespace's alerts now. It may be empty."""

    async def record_overruns(self, found: Mapping[str, Signal]) -> None:
        """Raise alerts for executions (by id) that are late or slow, unless they have finished."""

    async def next_alert_due(self, now: Millis) -> Millis | None:
        """Return when ``process_alerts`` should next run; ``now`` if work is already waiting."""

    async def list_incidents(self, query: IncidentQuery) -> Page[IncidentView]:
        """List incidents, newest first. The cursor is ``(id,)``, the next query's ``before``.

        If closed incidents may match, a bounded number is examined, and a page may be short.
        """

    async def find_incident(self, namespace: str, ref: str) -> IncidentView | None:
        """Find an incident by id or number."""

    async def incident_subjects(self, incident_id: str) -> Sequence[Subject]:
        """Return all jobs and monitors of an incident; ``IncidentView`` lists only some."""

    async def explain_alerts(
        self, incident: IncidentView, *, now: Millis
    ) -> Mapping[str, SubjectAlert]:
        """Return, by id, whether and when people hear of each subject that a view lists."""

    async def list_unsuccessful(
        self, periods: Mapping[str, tuple[Millis, Millis]]
    ) -> Sequence[Execution]:
        """Return the unsuccessful executions that ended in periods, without attempts and input.

        ``periods`` maps each job id to the start and end of its period, both inclusive.
        A run may be omitted if thousands of later ones ended in the same state before the period.
        """

    async def count_unfinished_retries(self, job_ids: Sequence[str], until: Millis) -> int:
        """Count the jobs' waiting and running manual retries of fire times up to ``until``."""

    async def change_incident(
        self,
        incident_id: str,
        change: Callable[[IncidentState], IncidentState],
        *,
        audit: Sequence[AuditEntry] = (),
    ) -> IncidentView | None:
        """Apply a manual change to an incident; return ``None`` if it does not exist."""

    async def count_open_incidents(self, namespace: str | None) -> int:
        """Count open incidents."""

    async def is_alerting_stalled(self, due_before: Millis) -> bool:
        """Whether an alert has waited since ``due_before``, and no channel has delivered since.

        Covers all namespaces. An alert counts if its channel is enabled, and so does any other
        message about an incident that failed, except the edit of an earlier one. Deliveries of any
        kind count from the time at which that message became due.
        """

    async def undeliverable_incidents(self, namespace: str | None) -> Mapping[str, int]:
        """Return ``{id: number}`` for open, unmuted incidents that have no working channel."""

    async def incident_deliveries(
        self, state: IncidentState, *, limit: int = 100
    ) -> Sequence[Delivery]:
        """Return the attempts to send any message that mentions an incident, newest first."""

    async def purge_incidents(self, *, before: Millis, limit: int = 1_000) -> int:
        """Delete closed incidents and deliveries older than ``before``.

        Returns the number of incidents deleted.
        """
