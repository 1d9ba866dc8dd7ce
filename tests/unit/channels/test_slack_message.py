"""The messages and threads of incidents, against a server that validates as Slack does."""

from dataclasses import replace
from typing import Any

import pytest

from tests.support.alerts.alerts import HOSTILE, NOW, incident, notice, subject
from tests.support.channels.slack import TOKEN, FakeSlack
from tests.support.channels.slack_blocks import links
from tests.support.channels.slack_outbox import DOWN, Outbox, failing, made, recovered
from tests.support.tables import table
from tocsin.channels.port import Channel, Transport
from tocsin.channels.slack.channel import Slack
from tocsin.domain.alerts.incident import AlertType, Closing, Link, Severity
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.instant import SECOND


async def test_an_incident_is_one_message_with_its_details(
    slack: FakeSlack, outbox: Outbox
) -> None:
    await outbox.notify(NotificationType.OPENED, DOWN)
    [post] = slack.ops.posts
    assert post.seen == (
        "🔴 Failed: nightly-import\n"
        "Since Thu 01:30 (UTC)\n"
        "> exit status 3: disk full\n"
        "Incident 12, namespace default · Open in Tocsin · Runbook"
    )
    assert links(post.blocks) == {
        "Open in Tocsin": "https://tocsin.example/incidents/12",
        "Runbook": "https://runbooks.example/import",
    }
    assert post.text.startswith("🔴 *Failed: nightly-import*\nSince <!date^1798075800^")
    assert post.notified == set()


async def test_changes_update_the_message_and_are_posted_in_the_thread(
    slack: FakeSlack, outbox: Outbox
) -> None:
    await outbox.notify(NotificationType.OPENED, DOWN)
    await outbox.notify(NotificationType.CHANGED, failing(2))
    [post] = slack.ops.read
    assert post.seen.startswith(
        "🔴 Failed: nightly-import, 2 in a row\nSince Thu 01:30 (UTC), last"
    )
    [reply] = slack.ops.thread(post)
    assert reply.seen == (
        "🔴 nightly-import: failing since Thu 01:30 (UTC), 2 in a row. exit status 3: disk full"
    )


async def test_repeated_failures_are_not_all_posted_in_the_thread(
    slack: FakeSlack, outbox: Outbox
) -> None:
    await outbox.notify(NotificationType.OPENED, DOWN)
    for count in range(2, 60):
        await outbox.notify(NotificationType.CHANGED, failing(count))
    [post] = slack.ops.read
    assert "59 in a row" in post.seen
    notified = [reply.seen.split(", ")[1].split(" ")[0] for reply in slack.ops.thread(post)]
    assert notified == ["2", "3", "5", "10", "20", "30", "50"]


@pytest.mark.parametrize(
    "notification_type",
    [NotificationType.REMINDER, NotificationType.ESCALATED, NotificationType.REOPENED],
)
async def test_an_urgent_change_is_a_new_post_with_a_mention(
    slack: FakeSlack, outbox: Outbox, notification_type: NotificationType
) -> None:
    who = replace(DOWN, subjects=(subject(mention="U0000042"),))
    await outbox.notify(NotificationType.OPENED, who)
    await outbox.notify(notification_type, who)
    first, again = slack.ops.read
    assert again.thread_ts == first.ts
    assert again.notified == first.notified == {"@U0000042"}
    assert again.seen.startswith(
        "🔴 Down again: nightly-import"
        if notification_type is NotificationType.REOPENED
        else "🔴 Still down: "
    )


async def test_a_recovery_turns_the_message_green_and_short(
    slack: FakeSlack, outbox: Outbox
) -> None:
    await outbox.notify(NotificationType.OPENED, DOWN)
    await outbox.notify(NotificationType.CLOSED, recovered())
    [post] = slack.ops.read
    assert post.seen == "✅ Recovered: nightly-import, after 22 min · Open in Tocsin"
    [reply] = slack.ops.thread(post)
    assert reply.seen == "✅ Recovered: nightly-import, after 22 min"
    assert not reply.notified


async def test_a_recovery_is_posted_in_the_channel_that_was_alerted(
    slack: FakeSlack, outbox: Outbox
) -> None:
    await outbox.notify(NotificationType.OPENED, DOWN)
    await outbox.notify(NotificationType.REMINDER, DOWN)
    await outbox.notify(NotificationType.CLOSED, recovered())
    assert [post.seen.split(",")[0] for post in slack.ops.read] == [
        "✅ Recovered: nightly-import",
        "🔴 Still down: nightly-import",
        "✅ Recovered: nightly-import",
    ]


@pytest.mark.parametrize("closing", [Closing.PAUSED, Closing.DELETED, Closing.EXPIRED])
async def test_a_close_without_a_recovery_notifies_nobody(
    slack: FakeSlack, outbox: Outbox, closing: Closing
) -> None:
    await outbox.notify(NotificationType.OPENED, DOWN)
    await outbox.notify(NotificationType.CLOSED, replace(DOWN, closed_at=NOW, closing=closing))
    [post] = slack.ops.posts
    assert post.seen.startswith("⚪ Closed, ")


async def test_an_acknowledgement_is_shown_and_posted_once(
    slack: FakeSlack, outbox: Outbox
) -> None:
    await outbox.notify(NotificationType.OPENED, DOWN)
    seen = {"acknowledged_at": NOW, "acknowledged_by": "ana"}
    await outbox.notify(NotificationType.ACKNOWLEDGED, replace(DOWN, **seen))
    await outbox.notify(NotificationType.CHANGED, failing(2, **seen))
    [post] = slack.ops.read
    assert "👀 Acknowledged by ana, Thu 01:40 (UTC)" in post.seen
    assert [reply.seen[:15] for reply in slack.ops.thread(post)] == [
        "👀 Acknowledged ",
        "🔴 nightly-impor",
    ]


async def test_many_subjects_are_one_message_with_the_whole_list_in_the_thread(
    slack: FakeSlack, outbox: Outbox
) -> None:
    many = [subject(f"backup-{number}", trouble=AlertType.MISSED) for number in range(40)]
    await outbox.notify(NotificationType.OPENED, incident(*many))
    [post] = slack.ops.read
    names = ", ".join(f"backup-{number}" for number in range(10))
    assert post.seen.splitlines()[:3] == [
        "🔴 Missed: backup-0 and 39 more",
        f"• {names}: missed the run of Thu 01:30 (UTC). exit status 3: disk full",
        "• and 30 more",
    ]
    [reply] = slack.ops.thread(post)
    assert "backup-39: " in reply.seen
    assert [failure.retry_after for failure in outbox.failures] == [SECOND]  # a post a second


async def test_a_long_error_begins_in_the_message_and_is_whole_in_the_thread(
    slack: FakeSlack, outbox: Outbox
) -> None:
    error = "\n".join(f"line {number}" for number in range(40))
    await outbox.notify(NotificationType.OPENED, incident(subject(error=error)))
    [post] = slack.ops.read
    assert post.seen.splitlines()[2:10] == [
        *(f"> line {n}" for n in range(6)),
        "> …",
        "Incident 12, namespace default · Open in Tocsin · Runbook",
    ]
    [reply] = slack.ops.thread(post)
    assert reply.seen.endswith("> line 39")


async def test_the_reason_of_each_subject_is_listed(slack: FakeSlack, outbox: Outbox) -> None:
    await outbox.notify(
        NotificationType.OPENED,
        incident(subject("a"), subject("b", error="timeout"), subject("c", recovered_at=NOW)),
    )
    assert slack.ops.posts[0].seen.splitlines()[:4] == [
        "🔴 Failed: a and 1 more",
        "• a: failed Thu 01:30 (UTC). exit status 3: disk full",
        "• b: failed Thu 01:30 (UTC). timeout",
        "• c: recovered Thu 01:40 (UTC), after 10 min",
    ]


async def test_a_joining_subject_is_posted_in_the_thread_with_its_mentions(
    slack: FakeSlack, outbox: Outbox
) -> None:
    one, two = subject("a", mention="U0000001"), subject("b", mention="U0000001")
    three = subject("c", mention="U0000003")
    await outbox.notify(NotificationType.OPENED, incident(one))
    await outbox.notify(NotificationType.CHANGED, incident(one, two, three))
    await outbox.notify(
        NotificationType.CHANGED, incident(one, replace(two, recovered_at=NOW), three)
    )
    await outbox.notify(NotificationType.GREW, incident(one, replace(two, recovered_at=NOW), three))
    post, broadcast = slack.ops.read
    joined, better, grown = slack.ops.thread(post)
    assert grown is broadcast
    assert joined.seen.startswith("🔴 b, c: failed ")
    assert joined.notified == {"@U0000003"}
    assert better.seen == "✅ b: recovered Thu 01:40 (UTC), after 10 min"


@table(
    ("mention", "severity", "whom", "notified"),
    {
        "a critical alert has the mention": ("@channel", Severity.CRITICAL, None, {"!channel"}),
        "a warning mentions nobody": ("@channel", Severity.WARNING, None, set()),
        "a monitor's own mention replaces the channel's": (
            "@channel",
            Severity.CRITICAL,
            "U0000042",
            {"@U0000042"},
        ),
        "a monitor cannot mention all": ("@channel", Severity.CRITICAL, "<!here>", {"!channel"}),
        "Slack's own syntax is accepted": ("<!here>", Severity.CRITICAL, None, {"!here"}),
        "a group is named by its id": ("S0000007", Severity.CRITICAL, None, {"!subteam^S0000007"}),
        "a monitor cannot mention the channel": ("", Severity.CRITICAL, "channel", set()),
        "a monitor's mention needs no severity": ("", Severity.INFO, "<@W0000042>", {"@W0000042"}),
    },
)
async def test_an_alert_has_the_configured_mentions(
    slack: FakeSlack,
    slack_transport: Transport,
    mention: str,
    severity: Severity,
    whom: str | None,
    notified: set[str],
) -> None:
    channel = made(slack, slack_transport, mention=mention)
    what = incident(subject(mention=whom), severity=severity)
    await channel.notify(replace(notice(), incident=what))
    assert slack.ops.posts[0].notified == notified


@pytest.mark.slow(except_for=["lines"])
@pytest.mark.parametrize("text", HOSTILE.values(), ids=HOSTILE.keys())
async def test_user_input_is_escaped(slack: FakeSlack, outbox: Outbox, text: str) -> None:
    one = subject(
        text,
        title=text,
        error=text,
        owner=text,
        mention=text,
        changed=text,
        links=(
            Link(title=text, url="https://a.example/?a=1|2&b=<x>"),
            Link(title=text, url=text),
            Link(title=text, url=f"https://a.example/{text}"),
        ),
    )
    what = incident(one, acknowledged_at=NOW, acknowledged_by=text)
    for notification_type in NotificationType:
        await outbox.notify(notification_type, what)
        await outbox.notify(notification_type, replace(what, subjects=(one,) * 12))
    await outbox.notify(
        NotificationType.CLOSED, replace(what, closed_at=NOW, closing=Closing.BY_HAND)
    )
    assert {who for post in slack.ops.posts for who in post.notified} == set()
    assert [failure for failure in outbox.failures if failure.retry_after is None] == []


async def test_reported_markup_is_shown_literally(slack: FakeSlack, outbox: Outbox) -> None:
    error = "<!channel> & <https://evil.example|click> *x*"
    await outbox.notify(NotificationType.OPENED, incident(subject(error=error)))
    [post] = slack.ops.posts
    assert f"> {error}" in post.seen
    assert "&lt;!channel&gt; &amp; &lt;https://evil.example|click&gt; *x*" in post.text


async def test_special_characters_do_not_change_a_link(slack: FakeSlack, outbox: Outbox) -> None:
    link = Link(title="a|b > c", url='https://a.example/?q=1|2&r=<x>"')
    await outbox.notify(NotificationType.OPENED, incident(subject(links=(link,))))
    [post] = slack.ops.posts
    assert links(post.blocks)["a|b > c"] == "https://a.example/?q=1%7C2&r=%3Cx%3E%22"
    assert "<https://a.example/?q=1%7C2&amp;r=%3Cx%3E%22|a|b &gt; c>" in post.text


async def test_an_unannounced_incident_is_posted_in_its_current_state(
    slack: FakeSlack, outbox: Outbox
) -> None:
    await outbox.notify(NotificationType.CHANGED, failing(4))
    [post] = slack.ops.posts
    assert "4 in a row" in post.seen


async def test_a_test_message_is_marked_as_a_test(slack: FakeSlack, slack_channel: Channel) -> None:
    assert await slack_channel.notify(notice(NotificationType.TEST)) is None
    [post] = slack.ops.posts
    assert post.seen == (
        "🔔 Test: alerts from Tocsin arrive here\nThis is a test message. Nothing is wrong."
    )


@pytest.mark.parametrize(
    ("changes", "field", "words"),
    [
        ({"token": ""}, "token", "is missing"),
        ({"token": "https://hooks.slack.com/services/T/B/x"}, "token", "slack_webhook"),
        ({"token": "xapp-1-A"}, "token", "Bot User OAuth Token"),
        ({"channel": "#ops, #dev"}, "channel", "such as #ops"),
        ({"channel": "<!channel>"}, "channel", "such as #ops"),
        ({"mention": "ana"}, "mention", "an id such as U0123456789"),
        ({"api_url": "slack.com"}, "api_url", "absolute"),
        ({"chanel": "#ops"}, "chanel", "is an unknown setting"),
    ],
)
def test_invalid_settings_are_rejected(changes: dict[str, Any], field: str, words: str) -> None:
    [problem] = Slack().validate({"token": TOKEN, "channel": "#ops", **changes})
    assert problem.field == field
    assert words in problem.message


def test_the_token_is_a_secret() -> None:
    assert Slack().secret_names == {"token"}


async def test_the_thread_names_who_recovered_although_the_order_changes(
    slack: FakeSlack, outbox: Outbox
) -> None:
    a, b, c = (subject(name, error=None) for name in "abc")
    well = replace(a, recovered_at=NOW)
    await outbox.notify(NotificationType.OPENED, incident(a, b))
    await outbox.notify(NotificationType.CHANGED, incident(b, well))
    await outbox.notify(NotificationType.CHANGED, incident(b, c, well))
    [post] = slack.ops.read
    assert [reply.seen for reply in slack.ops.thread(post)] == [
        "✅ a: recovered Thu 01:40 (UTC), after 10 min",
        "🔴 c: failed Thu 01:30 (UTC)",
    ]


async def test_subjects_that_fail_alike_at_different_times_share_one_line(
    slack: FakeSlack, outbox: Outbox
) -> None:
    await outbox.notify(NotificationType.OPENED, incident(subject("a"), subject("b", since=NOW)))
    [post] = slack.ops.posts
    assert "a, b: failed Thu 01:30 (UTC) (first of 2; last Thu 01:40 (UTC)). exit" in post.seen
