"""Finds who would be alerted if a job or monitor failed."""

from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

from tocsin.domain.alerts.policy.routing import Alert
from tocsin.domain.alerts.subjects import as_subject
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.store.port import AlertStore


class Recipients(NamedTuple):
    """The alert that a failure would raise, and the channels that its escalation would add."""

    alert: Alert
    escalate_to: tuple[str, ...]
    missing: tuple[str, ...]
    """The channels that are named for it, but do not exist."""


class RecipientService:
    """Evaluates the policy that routes real alerts, for a failure that has not happened."""

    def __init__(self, *, store: AlertStore, now: Callable[[], Millis]) -> None:
        self._store = store
        self._now = now

    async def find(self, owner: Job | Monitor) -> Recipients:
        """Return who would be alerted if a job or monitor failed now."""
        policy, now = await self._store.load_alert_policy(owner.namespace), self._now()
        subject = replace(as_subject(owner), since=now, last_at=now)
        overrides = owner.spec.channels if isinstance(owner, Monitor) else None
        alert = policy.evaluate(subject, overrides, now)
        escalates = alert.rule.escalate_after is not None
        named = (alert.rule.channels or ()) if overrides is None else overrides
        missing = {*named, *alert.rule.escalate_to} - {channel.name for channel in policy.channels}
        escalate_to = policy.resolve_channels(alert.rule.escalate_to) if escalates else ()
        return Recipients(alert, escalate_to, tuple(sorted(missing)))
