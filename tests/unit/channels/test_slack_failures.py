"""Incidents in Slack while something fails: refusals, lost answers, deleted messages."""

import random

import pytest

from tests.support.alerts.alerts import incident, notice, subject
from tests.support.channels.slack import TOKEN, FakeSlack
from tests.support.channels.slack_outbox import DOWN, Outbox, failing, made, recovered
from tests.support.scale import seeds
from tocsin.channels.port import Channel, NotificationError, Transport
from tocsin.channels.slack.channel import ThreadState
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.instant import SECOND


async def test_where_slack_refuses_the_blocks_the_text_is_told(
    slack: FakeSlack, outbox: Outbox
) -> None:
    slack.errors["chat.postMessage"] = ["invalid_blocks"]
    await outbox.notify(NotificationType.OPENED, incident(subject(mention="U0000042")))
    [post] = slack.ops.posts
    assert post.blocks == []
    assert post.seen.startswith("🔴 *Failed: nightly-import* @U0000042\nSince Thu 01:30 (UTC)\n")
    assert post.notified == {"@U0000042"}


async def test_a_message_that_was_deleted_is_posted_again(slack: FakeSlack, outbox: Outbox) -> None:
    await outbox.notify(NotificationType.OPENED, DOWN)
    slack.ops.posts.clear()
    await outbox.notify(NotificationType.REMINDER, failing(2))
    await outbox.notify(NotificationType.CHANGED, failing(3))
    [post] = slack.ops.read
    assert "3 in a row" in post.seen
    assert len(slack.ops.thread(post)) == 1


async def test_where_a_message_cannot_be_edited_its_thread_goes_on(
    slack: FakeSlack, outbox: Outbox
) -> None:
    await outbox.notify(NotificationType.OPENED, DOWN)
    slack.errors["chat.update"] = ["edit_window_closed"] * 2
    await outbox.notify(NotificationType.CHANGED, failing(2))
    await outbox.notify(NotificationType.CLOSED, recovered())
    assert [post.seen[:12] for post in slack.ops.read] == ["🔴 Failed: ni", "✅ Recovered:"]
    assert len(slack.ops.posts) == 3


@pytest.mark.parametrize("seed", seeds(8))
async def test_whatever_fails_on_the_way_nothing_is_lost_and_nothing_comes_twice(
    slack: FakeSlack, outbox: Outbox, seed: int
) -> None:
    chance = random.Random(seed)
    await outbox.notify(NotificationType.OPENED, DOWN)
    broadcasts = []
    for count in range(2, 30):
        for method in ("chat.update", "chat.postMessage"):
            slack.errors[method] = chance.choices([[], ["internal_error"], ["ratelimited"]])[0]
        slack.swallow = chance.randrange(2)
        notification_type = chance.choice(
            [NotificationType.CHANGED, NotificationType.REMINDER, NotificationType.GREW]
        )
        broadcasts += {NotificationType.REMINDER: ["Still"], NotificationType.GREW: ["Faile"]}.get(
            notification_type, []
        )
        await outbox.notify(notification_type, failing(count))
    slack.swallow = 1
    await outbox.notify(NotificationType.CLOSED, recovered())
    first, *others = slack.ops.read
    assert first.seen.startswith("✅ Recovered")
    assert [post.seen[2:7] for post in others] == [*broadcasts, "Recov"]
    notified = [post.seen for post in slack.ops.thread(first)]
    assert len(set(notified)) >= len(notified) - broadcasts.count("Still")
    assert len(outbox.failures) > 5


@pytest.mark.parametrize("where", ["#ops", "C0000001"])
async def test_a_post_whose_answer_was_lost_is_found_and_not_posted_twice(
    slack: FakeSlack, slack_transport: Transport, where: str
) -> None:
    outbox = Outbox(slack, made(slack, slack_transport, channel=where))
    slack.swallow = 1
    await outbox.notify(NotificationType.OPENED, DOWN)
    slack.swallow = 1
    await outbox.notify(NotificationType.REMINDER, DOWN)
    assert [str(failure)[:23] for failure in outbox.failures] == ["Slack is unreachable: 1"] * 2
    assert len(slack.ops.posts) == 2
    await outbox.notify(NotificationType.CLOSED, recovered())
    assert slack.ops.posts[0].seen.startswith("✅")


async def test_an_opening_without_an_answer_that_was_overtaken_is_brought_up_to_date(
    slack: FakeSlack, slack_channel: Channel
) -> None:
    slack.swallow = 1
    with pytest.raises(NotificationError):
        await slack_channel.notify(notice(key="1"))
    slack.now += 60
    later = notice(NotificationType.CHANGED, *failing(3).subjects, key="2")
    await slack_channel.notify(later)
    [post] = slack.ops.read
    assert "3 in a row" in post.seen


async def test_a_reminder_comes_once_where_only_what_follows_it_fails(
    slack: FakeSlack, outbox: Outbox
) -> None:
    many = [subject(f"backup-{number}") for number in range(12)]
    await outbox.notify(NotificationType.OPENED, incident(many[0]))
    assert '"whole":true' in outbox.reference  # Reset it, as if the details had failed.
    outbox.reference = outbox.reference.replace('"whole":true', '"whole":false')
    await outbox.notify(NotificationType.REMINDER, incident(*many))
    assert [post.seen[2:7] for post in slack.ops.read] == ["Faile", "Still"]
    assert len(slack.ops.posts) == 3
    assert len(outbox.failures) == 1


async def test_an_incident_goes_on_in_the_channel_that_was_set_since(
    slack: FakeSlack, slack_transport: Transport
) -> None:
    outbox = Outbox(slack, made(slack, slack_transport))
    await outbox.notify(NotificationType.OPENED, DOWN)
    slack.ops.archived = True
    slack.errors["chat.update"] = ["is_archived"]
    outbox.channel = made(slack, slack_transport, channel="#quiet")
    await outbox.notify(NotificationType.REMINDER, DOWN)
    assert len(slack.rooms[1].read) == 1


async def test_without_the_scope_to_look_an_alert_comes_twice_rather_than_never(
    slack: FakeSlack, outbox: Outbox
) -> None:
    slack.scopes = {"chat:write"}
    slack.swallow = 1
    await outbox.notify(NotificationType.OPENED, DOWN)
    assert len(slack.ops.posts) == 2


@pytest.mark.parametrize(
    ("error", "permanent", "words"),
    [
        ("invalid_auth", True, "does not accept the token: install the app again"),
        ("token_revoked", True, "the token was revoked"),
        ("channel_not_found", True, "finds no channel #ops: check its name or id, and invite"),
        ("not_in_channel", True, "is not in #ops: write /invite"),
        ("is_archived", True, "#ops is archived: restore it"),
        ("missing_scope", True, "add chat:write"),
        ("restricted_action", True, "does not let the app post in #ops"),
        ("internal_error", False, "an internal error"),
        ("new_in_2030", False, "Slack refused the message (new_in_2030)"),
    ],
)
async def test_an_error_names_the_cause_and_the_cure(
    slack: FakeSlack, slack_channel: Channel, error: str, permanent: bool, words: str
) -> None:
    slack.errors["chat.postMessage"] = [error]
    with pytest.raises(NotificationError, match=error) as failure:
        await slack_channel.notify(notice())
    assert words in str(failure.value)
    assert failure.value.permanent is permanent
    assert TOKEN not in str(failure.value)


async def test_slack_may_ask_to_wait(slack: FakeSlack, slack_channel: Channel) -> None:
    await slack_channel.notify(notice())
    with pytest.raises(NotificationError, match="rate limit exceeded") as failure:
        await slack_channel.notify(notice())
    assert failure.value.retry_after == SECOND
    assert not failure.value.permanent


async def test_what_is_no_slack_is_named_so(slack: FakeSlack, slack_transport: Transport) -> None:
    channel = made(slack, slack_transport, api_url=slack.hook.rpartition("/")[0])
    with pytest.raises(
        NotificationError, match=r"not from Slack's Web API \(HTTP 404\): check api_url"
    ):
        await channel.notify(notice())


def test_a_reference_that_is_none_of_this_version_is_as_good_as_none() -> None:
    references = (None, "", "C1/1.2", "{}", "[]", '{"ts": 1}')
    assert [ThreadState.from_json(reference) for reference in references] == [None] * 6
