"""Slack is posted to once a second, in virtual time."""

import asyncio

import pytest

from tests.support.alerts.alerts import notice
from tests.support.channels.slack import TOKEN
from tests.support.engine.engine_lab import play
from tocsin.channels.port import ChannelKind, NotificationError
from tocsin.channels.slack.channel import Slack
from tocsin.channels.slack.webhook import SlackWebhook
from tocsin.channels.transport import TransportFactory
from tocsin.domain.alerts.notification import NotificationType


@pytest.mark.parametrize("kind", [Slack(), SlackWebhook()], ids=lambda kind: kind.name)
def test_posts_to_one_channel_are_a_second_apart_and_hold_up_no_other(kind: ChannelKind) -> None:
    async def story() -> None:
        time, posted = asyncio.get_running_loop().time, []

        async def call(_: object) -> None:
            posted.append(time())
            raise NotificationError("no response")

        transports = TransportFactory(call=call, guard=None, resolver=None, signers=None)

        async def notify(name: str) -> None:
            bot = {"token": TOKEN, "channel": f"#{name}"}
            settings = bot if kind.name == "slack" else {"url": f"https://hooks.example/{name}"}
            with pytest.raises(NotificationError, match="no response"):
                await kind.make(settings, transports.for_namespace("default")).notify(
                    notice(NotificationType.OPENED)
                )

        await asyncio.gather(*map(notify, ("ops", "ops", "ops", "other")))
        assert [at - posted[0] for at in posted] == pytest.approx([0, 0, 1.1, 2.2])

    play(story)
