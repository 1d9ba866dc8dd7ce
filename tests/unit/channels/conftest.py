"""A real HTTP client for the channels under test, and a Slack."""

from collections.abc import AsyncIterator, Iterator

import pytest

from tests.support.alerts.alerts import NOW
from tests.support.channels import slack as workspace
from tests.support.channels.service import reaching
from tests.support.channels.slack import FakeSlack
from tests.support.channels.slack_outbox import Outbox, made
from tocsin.channels.port import Channel, Transport


@pytest.fixture
async def transport() -> AsyncIterator[Transport]:
    async with reaching() as found:
        yield found


@pytest.fixture
def slack() -> Iterator[FakeSlack]:
    with workspace.fake_slack() as slack:
        slack.now = NOW / 1_000
        yield slack


@pytest.fixture
async def slack_transport(slack: FakeSlack) -> AsyncIterator[Transport]:
    async with workspace.reaching(slack) as found:
        yield found


@pytest.fixture
def slack_channel(slack: FakeSlack, slack_transport: Transport) -> Channel:
    return made(slack, slack_transport)


@pytest.fixture
def outbox(slack: FakeSlack, slack_channel: Channel) -> Outbox:
    return Outbox(slack, slack_channel)
