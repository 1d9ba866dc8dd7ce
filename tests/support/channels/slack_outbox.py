"""Incidents that are told in a Slack of one's own, as the engine tells them."""

from dataclasses import replace
from typing import Any

from tests.support.alerts.alerts import NOW, incident, notice, subject
from tests.support.channels.slack import TOKEN, FakeSlack
from tocsin.channels.port import Channel, NotificationError, Transport
from tocsin.channels.slack.channel import Slack
from tocsin.domain.alerts.incident import Closing, Incident
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.instant import MINUTE, SECOND

DOWN = incident()
"""nightly-import failed once, at 01:30."""


def failing(count: int, **changes: Any) -> Incident:
    one = subject(count=count, last_at=NOW + count * MINUTE)
    return replace(DOWN, subjects=(one,), **changes)


def recovered(**changes: Any) -> Incident:
    at = NOW + 12 * MINUTE
    one = subject(recovered_at=at)
    return replace(DOWN, subjects=(one,), closed_at=at, closing=Closing.RECOVERED, **changes)


def made(slack: FakeSlack, transport: Transport, **changes: Any) -> Channel:
    settings = {"token": TOKEN, "channel": "#ops", "api_url": slack.url, **changes}
    assert Slack().validate(settings) == []
    return Slack().make(settings, transport)


class Outbox:
    """Tells one incident after the other, again where that is asked for, as the engine does."""

    def __init__(self, slack: FakeSlack, channel: Channel) -> None:
        self.slack = slack
        self.channel = channel
        self.reference: str | None = None
        self.told = 0
        self.failures: list[NotificationError] = []

    async def notify(
        self, notification_type: NotificationType, what: Incident, **changes: Any
    ) -> None:
        self.told += 1
        self.slack.now += 60
        asked = notice(
            notification_type, key=f"{what.id}.{self.told}", notified=self.told > 1, **changes
        )
        asked = replace(asked, incident=what)
        for attempt in range(5):
            try:
                self.reference = await self.channel.notify(
                    replace(asked, reference=self.reference, repeated=attempt > 0)
                )
            except NotificationError as failure:
                self.failures.append(failure)
                self.reference = failure.reference or self.reference
                self.slack.now += (failure.retry_after or 10 * SECOND) / 1_000
            else:
                return
        raise AssertionError(self.failures)
