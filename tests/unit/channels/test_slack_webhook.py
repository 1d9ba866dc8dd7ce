"""Slack by an incoming webhook, on a workspace of one's own that refuses what Slack refuses."""

from dataclasses import replace
from typing import Any

import pytest

from tests.support.alerts.alerts import HOSTILE, NOW, incident, notice, subject
from tests.support.channels.slack import HOOK, FakeSlack, fake_slack
from tocsin.channels.port import Channel, NotificationError, Transport
from tocsin.channels.slack.webhook import SlackWebhook
from tocsin.domain.alerts.incident import Closing
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.instant import SECOND


def made(slack_transport: Transport, **settings: Any) -> Channel:
    assert SlackWebhook().validate(settings) == []
    return SlackWebhook().make(settings, slack_transport)


async def test_what_needs_attention_is_posted_and_changes_are_not(
    slack: FakeSlack, slack_transport: Transport
) -> None:
    channel = made(slack_transport, url=slack.hook, mention="@here")
    for notification_type in (
        one
        for one in NotificationType
        if one not in {NotificationType.BOARD, NotificationType.DIGEST, NotificationType.OUTPUT}
    ):
        notified = notice(
            notification_type, notified=notification_type is not NotificationType.OPENED
        )
        if notification_type is NotificationType.CLOSED:
            what = incident(closed_at=NOW, closing=Closing.RECOVERED)
            notified = replace(notified, incident=what)
        assert await channel.notify(notified) is None
        slack.now += 1
    assert [post.seen.splitlines()[0] for post in slack.ops.posts] == [
        "🔴 Failed: nightly-import @here",
        "🔴 Failed: nightly-import @here",
        "🔴 Down again: nightly-import @here",
        "🔴 Still down: nightly-import, since Thu 01:30 (UTC) @here",
        "🔴 Still down: nightly-import, since Thu 01:30 (UTC) @here",
        "🔴 Acknowledged: nightly-import · Open in Tocsin",
        "✅ Recovered: nightly-import, after 10 min · Open in Tocsin",
        "🔔 Test: alerts from Tocsin arrive here",
    ]


async def test_a_change_of_what_was_never_told_is_posted(
    slack: FakeSlack, slack_transport: Transport
) -> None:
    await made(slack_transport, url=slack.hook).notify(notice(NotificationType.CHANGED))
    assert len(slack.ops.posts) == 1


@pytest.mark.parametrize("text", HOSTILE.values(), ids=HOSTILE.keys())
async def test_what_users_typed_stays_text(
    slack: FakeSlack, slack_transport: Transport, text: str
) -> None:
    one = subject(text, title=text, error=text, mention=text)
    await made(slack_transport, url=slack.hook).notify(notice(NotificationType.OPENED, one))
    assert slack.ops.posts[0].notified == set()


async def test_where_slack_refuses_the_blocks_the_text_is_told(
    slack: FakeSlack, slack_transport: Transport
) -> None:
    slack.errors["webhook"] = ["invalid_blocks"]
    await made(slack_transport, url=slack.hook).notify(notice())
    assert slack.ops.posts[0].blocks == []
    assert slack.ops.posts[0].seen.startswith("🔴 *Failed: nightly-import*\n")


@pytest.mark.parametrize(
    ("error", "permanent", "words"),
    [
        ("no_service", True, "create a new one"),
        ("channel_is_archived", True, "is archived: restore it"),
        ("action_prohibited", True, "ask an admin"),
        ("rollup_error", False, "an internal error"),
        ("<html>", True, "copy the Webhook URL again"),
    ],
)
async def test_an_error_names_the_cause_and_the_cure(
    slack: FakeSlack, slack_transport: Transport, error: str, permanent: bool, words: str
) -> None:
    slack.errors["webhook"] = [error]
    with pytest.raises(NotificationError, match=words) as failure:
        await made(slack_transport, url=slack.hook).notify(notice())
    assert failure.value.permanent is permanent
    assert HOOK not in str(failure.value)


async def test_slack_may_ask_to_wait(slack: FakeSlack, slack_transport: Transport) -> None:
    channel = made(slack_transport, url=slack.hook)
    await channel.notify(notice())
    with pytest.raises(NotificationError, match="rate limit exceeded") as failure:
        await channel.notify(notice())
    assert failure.value.retry_after == SECOND


async def test_a_webhook_that_is_none_is_named_so(
    slack: FakeSlack, slack_transport: Transport
) -> None:
    with pytest.raises(NotificationError, match="does not know this webhook") as failure:
        await made(slack_transport, url=f"{slack.hook}x").notify(notice())
    assert failure.value.permanent


async def test_a_server_that_the_rules_forbid_is_not_called(
    slack: FakeSlack, slack_transport: Transport
) -> None:
    with fake_slack() as forbidden:
        with pytest.raises(NotificationError, match="is unreachable") as failure:
            await made(slack_transport, url=forbidden.hook).notify(notice())
        assert failure.value.permanent
        assert forbidden.calls == []


def test_the_url_is_a_secret_and_needed() -> None:
    assert SlackWebhook().secret_names == {"url"}
    [problem] = SlackWebhook().validate({"mention": "@here"})
    assert (problem.field, problem.code) == ("url", "required")
