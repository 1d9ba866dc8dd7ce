"""The services behind channels, and what a person who reads them believes."""

import asyncio
from collections import Counter
from dataclasses import dataclass, field
from math import inf

from tests.support.stories.clock import now

RETRY_AFTER = 90


@dataclass
class Message:
    """The state of one incident, as a request to a channel or an API response gives it."""

    incident: str
    event: str
    down: set = field(default_factory=set)
    recovered: set = field(default_factory=set)
    unnamed: int = 0
    """Subjects that are down and only counted."""
    acknowledged: bool = False
    is_combined: bool = False
    is_open: bool = True
    names_known: bool = False
    """For a pager, whose combined messages name no incidents: it repeats a known subject."""

    @classmethod
    def of(cls, incident, event=""):
        names = {subject["name"] for subject in incident["subjects"]}
        if incident["closed_at"]:
            return cls(incident["id"], event, recovered=names, is_open=False)
        down = {one["name"] for one in incident["subjects"] if not one["recovered_at"]}
        unnamed = incident["down_count"] - len(down)
        acknowledged = bool(incident["acknowledged_at"])
        return cls(incident["id"], event, down, names - down, unnamed, acknowledged)

    def __str__(self):
        return (
            f"{self.event} {self.incident[-6:]} down={sorted(self.down)[:8]}"
            f"+{max(0, len(self.down) - 8) + self.unnamed} recovered={sorted(self.recovered)[:8]}"
            f"{' acknowledged' * self.acknowledged}{' (combined)' * self.is_combined}"
        )


class Receiver:
    permanent_errors = (403, 410)

    def __init__(self, name, host):
        self.name = name
        self.host = host
        self.default = False
        self.enabled = True
        self.error = None
        """An HTTP status, or ``timeout``."""
        self.repaired_at = -inf
        self.limited_until = -inf
        self.requested_at = []
        self.accepted_at = []
        self.bodies = []
        self.incidents = {}
        """The last message about each incident."""
        self.alerts = Counter()
        """For people, how many messages each incident has sent."""

    def __repr__(self):
        return self.host.partition(".")[0]

    async def reject(self):
        if self.error == "timeout":
            await asyncio.Future()
        if self.error == 429:
            self.limited_until = now() + RETRY_AFTER
            return 429, str(RETRY_AFTER)
        return self.error, None

    @property
    def is_revoked(self):
        """Whether it rejects messages permanently, with no retry of an earlier error pending."""
        return self.error in self.permanent_errors and now() - self.repaired_at > RETRY_AFTER

    @property
    def open_incidents(self):
        """A pager's keys begin with the id of the incident."""
        return {key[:36] for key, one in self.incidents.items() if one.is_open}

    @property
    def join_time(self):
        """How long a subject that joins an incident may wait. For people, the gaps grow."""
        sent = max((self.alerts[key] for key in self.open_incidents), default=1)
        return min(60 * 4 ** max(0, sent - 1), 7_200)

    def alerting(self):
        """The names that are down and unacknowledged, and how many more are only counted."""
        messages = [one for one in self.incidents.values() if not one.acknowledged]
        return set().union(*(one.down for one in messages)), sum(one.unnamed for one in messages)


class Webhook(Receiver):
    """The last message that names a subject counts, whichever incident it is about."""

    kind = "webhook"
    permanent_errors = (410,)
    """According to channels.md, every other status is temporary."""

    @property
    def settings(self):
        return {"url": f"https://{self.host}/"}

    def accept(self, body):
        combined = body["data"].get("digest")
        messages = [Message.of(one, body["type"]) for one in combined or [body["data"]["incident"]]]
        recovered = set().union(*(message.recovered for message in messages))
        for earlier in self.incidents.values():
            earlier.down -= recovered
        for message in messages:
            message.is_combined = bool(combined)
            self.incidents[message.incident] = message
        return messages


class PagerDuty(Receiver):
    """Events API v2: a trigger for an acknowledged alert pages nobody."""

    kind = "pagerduty"

    @property
    def settings(self):
        return {"routing_key": "0" * 32, "api_url": f"https://{self.host}"}

    def accept(self, body):
        key, action = body["dedup_key"], body["event_action"]
        message = Message(key, action)
        if action == "resolve":
            self.incidents.pop(key, None)
        elif action == "trigger":
            details = body["payload"]["custom_details"]
            message.unnamed = int(details.pop("more", "0").split()[0].replace(",", ""))
            over = ("recovered", "no longer")
            message.down = {
                name
                for name, text in details.items()
                if name.islower() and not text.startswith(over)
            }
            message.names_known = not message.down.isdisjoint(self.alerting()[0])
            message.acknowledged = key in self.incidents and self.incidents[key].acknowledged
            self.incidents[key] = message
            self.alerts[key[:36]] += 1
        elif key in self.incidents:
            self.incidents[key].acknowledged = True
        return [message]
