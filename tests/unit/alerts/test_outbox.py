"""Delivery to channels: at least once, in order, with a fallback."""

import asyncio
from collections.abc import AsyncIterator
from functools import partial

import pytest

from tests.support.alerts.alert_desk import AlertDesk, delivered
from tests.support.build import HOUR, MINUTE, NOW, SECOND, every
from tests.support.engine.engine_lab import turns
from tests.support.monitors.monitors import report
from tests.support.store.stores import InMemory
from tocsin.domain.alerts.incident_lifecycle import acknowledge_incident
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.state import ReportStatus
from tocsin.engine.notifier_port import NotificationError


@pytest.fixture
async def desk() -> AsyncIterator[AlertDesk]:
    store = InMemory()
    yield await AlertDesk(store).open()
    await store.close()


@pytest.mark.slow
async def test_a_failed_channel_is_retried_with_the_current_state(
    desk: AlertDesk,
) -> None:
    desk.channels.broken["ops"] = NotificationError("it answered 503")
    await desk.fail("import")
    await desk.wait(HOUR)
    assert await desk.store.failing_channels("default") == {("default", "ops"): "it answered 503"}
    await desk.fail("import")
    desk.channels.broken.clear()
    await desk.wait(10 * MINUTE)
    told, update = desk.channels.news
    assert update.notice.quiet
    assert (told.notice.notification_type, told.notice.incident.subjects[0].count) == (
        NotificationType.OPENED,
        2,
    )
    assert (told.notice.notified, told.notice.repeated) == (False, True)
    assert await desk.store.failing_channels("default") == {}


async def test_an_incident_that_closes_before_delivery_is_sent_as_closed(
    desk: AlertDesk,
) -> None:
    desk.channels.broken["ops"] = NotificationError("it answered 503")
    await desk.fail("import")
    await desk.succeed("import")
    desk.channels.broken.clear()
    await desk.wait(MINUTE)
    assert desk.news() == ["ops closed"]


async def test_the_retry_delay_that_a_channel_requests_is_respected(desk: AlertDesk) -> None:
    desk.channels.broken["ops"] = NotificationError("slow down", retry_after=30 * MINUTE)
    await desk.fail("import")
    desk.channels.broken.clear()
    await desk.wait(HOUR)
    assert [one.at for one in desk.channels.news] == [NOW + 30 * MINUTE]


async def test_a_permanent_channel_failure_notifies_another_channel(desk: AlertDesk) -> None:
    await desk.channel("spare", default=False)
    desk.channels.broken["ops"] = NotificationError("the token was revoked", permanent=True)
    await desk.fail("import")
    assert desk.news() == ["spare opened import"]
    assert "ops" in str(await desk.store.failing_channels("default"))
    await desk.succeed("import")
    assert desk.news() == ["spare closed"]


async def test_a_channel_gets_a_fallback_after_two_minutes_of_failures(desk: AlertDesk) -> None:
    await desk.channel("spare", default=False)
    desk.channels.broken["ops"] = NotificationError("it answered 503")
    await desk.fail("import")
    await desk.wait(MINUTE)
    assert desk.news() == []
    await desk.wait(MINUTE)
    assert desk.news() == ["spare opened import"]


async def test_a_repaired_channel_is_no_longer_marked_as_failing(desk: AlertDesk) -> None:
    desk.channels.broken["ops"] = NotificationError("the token was revoked", permanent=True)
    await desk.fail("a")
    desk.channels.broken.clear()
    await desk.fail("b")
    assert await desk.store.failing_channels("default") == {}


async def test_a_repeat_keeps_its_key_although_the_incident_has_changed(desk: AlertDesk) -> None:
    notify = desk.channels.notify

    async def unanswered(namespace: str, channel: str, notice: Notification) -> str | None:
        await notify(namespace, channel, notice)
        if len(desk.channels.news) == 1:
            raise NotificationError("no response")
        return None

    desk.channels.notify = unanswered  # type: ignore[method-assign]
    await desk.fail("import")
    await desk.fail("import")
    await desk.wait(MINUTE)
    await desk.succeed("import")
    notices = [one.notice for one in desk.channels.news]
    assert [one.notification_type for one in notices] == ["opened", "opened", "changed", "closed"]
    assert notices[0].key == notices[1].key
    assert len({one.key for one in notices}) == 3
    history = await desk.store.list_deliveries("default", "ops")
    assert NotificationType.CHANGED not in {one.notification_type for one in history}, (
        "nothing was edited"
    )


async def test_a_broken_channel_gets_only_one_fallback(
    desk: AlertDesk,
) -> None:
    for name in ("spare", "the-board"):
        await desk.channel(name, default=False)
    desk.channels.broken["ops"] = NotificationError("revoked", permanent=True)
    for _ in range(3):
        await desk.fail("import")
    assert desk.channels.news[0].notice.incident.unreached == (("ops", "revoked"),)
    assert desk.news() == ["spare opened import"]


async def test_a_notification_mentions_that_another_channel_is_broken(desk: AlertDesk) -> None:
    await desk.channel("pager")
    await desk.channel("sales", default=False)
    desk.channels.broken["pager"] = NotificationError("revoked", permanent=True)
    await desk.fail("import")
    assert desk.channels.news[-1].notice.incident.unreached == (("pager", "revoked"),)
    assert desk.news() == ["ops opened import", "ops grew import"]


async def test_a_recovered_channel_is_notified_again(desk: AlertDesk) -> None:
    desk.channels.broken["ops"] = NotificationError("not in the channel", permanent=True)
    await desk.fail("import")
    desk.channels.broken.clear()
    await desk.wait(5 * MINUTE)
    await desk.fail("import")
    assert [one.notice.quiet for one in desk.channels.news] == [False, True]


async def test_an_acknowledgement_during_a_delivery_is_sent_too(desk: AlertDesk) -> None:
    desk.outbox_sleeps = True
    await desk.fail("import")
    now = desk.clock.now()
    (due,) = await desk.claim_messages()
    await desk.by_hand(partial(acknowledge_incident, by="ana", now=now))
    await desk.store.record_attempt(due, delivered(due, desk.clock.now()))
    desk.outbox_sleeps = False
    await desk.wait(SECOND)
    assert desk.news() == ["ops acknowledged import"]


async def test_a_change_during_a_delivery_is_sent_too(desk: AlertDesk) -> None:
    """A notice has the state of when it was taken."""
    store = desk.store
    await desk.fail("database")
    await desk.succeed("database")
    await desk.wait(HOUR)
    desk.news()
    for name in ("a", "b"):
        await desk.monitor(name, parent="database")
    desk.outbox_sleeps = True
    await desk.fail("database")
    (due,) = await desk.claim_messages()
    await desk.fail("a", "b")
    desk.clock.pass_by(MINUTE)
    await desk.step()
    await store.record_attempt(due, delivered(due, desk.clock.now()))
    desk.outbox_sleeps = False
    await desk.wait(MINUTE - 1)
    assert desk.news() == []
    await desk.wait(1)
    assert desk.news() == ["ops grew database a b"]


async def test_a_stale_delivery_result_does_not_repeat_a_notification(desk: AlertDesk) -> None:
    store = desk.store
    desk.outbox_sleeps = True
    await desk.fail("import")
    (slept,) = await desk.claim_messages(MINUTE)
    desk.outbox_sleeps = False
    await desk.wait(2 * MINUTE)
    await desk.succeed("import")
    assert desk.news() == ["ops opened import", "ops closed"]
    await store.record_attempt(slept, delivered(slept, desk.clock.now()))
    await desk.wait(MINUTE)
    assert desk.news() == []


async def test_a_channel_that_hangs_is_left_to_its_node_and_holds_up_no_other(
    desk: AlertDesk,
) -> None:
    await desk.channel("slow")
    answer, notify = asyncio.Event(), desk.channels.notify

    async def hang(namespace: str, channel: str, notice: Notification) -> str | None:
        if channel == "slow":
            await answer.wait()
        return await notify(namespace, channel, notice)

    desk.channels.notify = hang  # type: ignore[method-assign]
    desk.outbox_sleeps = True
    await desk.fail(*(f"m{number}" for number in range(8)))
    nodes = [desk.outbox]
    desk.start()
    nodes.append(desk.outbox)
    for _ in range(30):
        for node in nodes:
            await node.step(desk.clock.now())
        await turns(20)
        desk.clock.pass_by(SECOND)
    assert len([one for one in desk.channels.news if one.channel == "ops"]) == 8
    answer.set()
    for node in nodes:
        await node.finish(10)
    desk.outbox_sleeps = False
    await desk.wait(MINUTE)
    slow = [one.notice for one in desk.channels.news if one.channel == "slow"]
    assert [len(one.combined) for one in slow] == [0, 7]
    keys = [one.notice.key for one in desk.channels.news]
    assert len(keys) == len(set(keys)) == 10


@pytest.mark.slow
async def test_a_join_is_reported_within_a_minute_on_a_channel_too_busy_for_edits(desk):
    for name in ("first", "second"):
        await desk.job(name)
    for number in range(22):
        await desk.fail(f"other-{number}")
        if name := {10: "first", 11: "second"}.get(number):
            await desk.job_ends(name, cause="5xx", count=1)
        await desk.wait(5 * SECOND)
    first, second = (
        next(one.at for one in desk.channels.news if name in str(one.notice.incident.down))
        for name in ("first", "second")
    )
    assert second - first == MINUTE


STORM = [f"shard-{number}" for number in range(11)]


async def test_a_combined_message_is_ended_once_after_the_last_of_its_incidents(desk):
    await desk.fail(*STORM, "last")
    await desk.succeed(*STORM)
    await desk.wait(MINUTE)
    opened, recovered = (news.notice for news in desk.channels.news)
    assert (recovered.notification_type, len(recovered.combined)) == ("closed", 11)
    await desk.pause("last")
    await desk.wait(10 * MINUTE)
    [end] = (news.notice for news in desk.channels.news[2:])
    assert (end.ends_combined, end.incident.id) == (True, opened.incident.id)


async def test_the_end_of_a_combined_message_is_retried_after_five_minutes(desk):
    await desk.fail(*STORM)
    await desk.succeed(*STORM[1:])
    await desk.wait(2 * MINUTE)
    desk.channels.broken["ops"], failed_at = NotificationError("503"), desk.clock.now()
    await desk.pause(STORM[0])
    assert await desk.store.failing_channels("default") == {("default", "ops"): "503"}
    desk.channels.broken.clear()
    await desk.wait(20 * MINUTE)
    assert [news.at for news in desk.channels.news if news.notice.ends_combined] == [
        failed_at + 5 * MINUTE
    ]


async def test_a_combined_message_keeps_its_id_when_another_node_takes_it_over(desk):
    desk.outbox_sleeps = True
    await desk.fail(*STORM)
    [first] = await desk.claim_messages(MINUTE)
    desk.clock.pass_by(MINUTE)
    [second] = await desk.claim_messages(MINUTE)
    assert second.combined_id == first.combined_id is not None


async def test_a_lease_that_was_taken_over_cannot_be_renewed(desk):
    desk.outbox_sleeps = True
    await desk.fail("import")
    [lost] = await desk.claim_messages(MINUTE)
    desk.clock.pass_by(MINUTE)
    await desk.claim_messages(MINUTE)
    await desk.store.renew_message(lost, until=NOW + HOUR)
    assert await desk.store.next_message_due() == desk.clock.now() + MINUTE


async def test_a_message_in_flight_does_not_count_for_a_channels_new_destination(desk):
    desk.outbox_sleeps = True
    await desk.fail("import")
    [message] = await desk.claim_messages(MINUTE)
    await desk.channel("ops", url="https://example.com/new")
    await desk.store.record_attempt(message, delivered(message, desk.clock.now()))
    desk.outbox_sleeps = False
    await desk.wait(MINUTE)
    assert desk.news() == ["ops opened import"]


async def test_an_unsent_recovery_is_dropped_if_its_subject_is_down_in_a_newer_incident(desk):
    desk.outbox_sleeps = True
    await desk.fail("import")
    await desk.succeed("import")
    await desk.wait(HOUR)
    await desk.fail("import")
    desk.outbox_sleeps = False
    await desk.wait(MINUTE)
    assert desk.news() == ["ops opened import"]


async def test_a_channels_history_is_paged_from_the_newest_delivery(desk):
    await desk.fail("a", "b", "c")
    [newest] = await desk.store.list_deliveries("default", "ops", limit=1)
    rest = await desk.store.list_deliveries("default", "ops", before=newest.id)
    assert [delivery.incident_number for delivery in (newest, *rest)] == [3, 2, 1]


async def test_nothing_is_sent_until_the_clock_is_ready(desk):
    sync = await desk.monitor("sync")
    await desk.store.ingest_reports([(sync.id, report(ReportStatus.FAILED, NOW))], apply_report)
    for ready in (False, True):
        desk.clock.ready = ready
        await desk.step()
        assert bool(desk.news()) is ready


async def test_a_failed_edit_marks_its_channel_as_failing_until_the_retry(desk):
    await desk.fail("import")
    desk.channels.broken["ops"] = NotificationError("503")
    await desk.fail("import")
    assert await desk.store.failing_channels("default") == {("default", "ops"): "503"}
    desk.clock.pass_by(MINUTE)
    [retry] = await desk.claim_messages()
    await desk.store.record_attempt(retry, delivered(retry, desk.clock.now()))
    assert await desk.store.failing_channels("default") == {}


async def test_a_message_about_missed_monitors_has_the_last_success_of_three():
    desk = await AlertDesk(InMemory()).open()
    for name in "abcd":
        await desk.monitor(name, schedule=every(HOUR))
    await desk.succeed(*"abcd")
    await desk.wait(70 * MINUTE)
    missed = desk.channels.news[-1].notice.incident.subjects
    assert [monitor.last_success_at for monitor in missed] == [NOW, NOW, NOW, None]
