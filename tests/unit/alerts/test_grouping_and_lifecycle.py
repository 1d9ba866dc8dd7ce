"""How incidents open, grow and close, and which notifications follow."""

from collections.abc import AsyncIterator

import pytest

from tests.support import build
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, at, cron, every
from tests.support.store import drive
from tests.support.store.stores import InMemory
from tocsin.channels.alert_body import body_text
from tocsin.channels.port import NotificationError
from tocsin.domain.alerts.incident import AlertType, Closing, Severity, SubjectKind
from tocsin.domain.alerts.incident_lifecycle import close_manually
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.domain.executions.model import ResponseExcerpt
from tocsin.domain.executions.retry_policy import RetryPolicy


@pytest.fixture
async def desk() -> AsyncIterator[AlertDesk]:
    store = InMemory()
    yield await AlertDesk(store).open()
    await store.close()


async def closing(desk: AlertDesk) -> Closing | None:
    return (await desk.incidents())[0].state.closing


async def test_the_first_failure_and_the_recovery_are_notified_at_once(desk: AlertDesk) -> None:
    await desk.fail("import", error="disk full")
    assert [(one.at, str(one)) for one in desk.channels.news] == [(NOW, "ops opened import")]
    assert desk.channels.news[0].notice.incident.subjects[0].error == "disk full"
    desk.news()
    await desk.fail("import")
    assert desk.news() == []
    await desk.succeed("import")
    assert desk.news() == ["ops closed"]
    assert await closing(desk) is Closing.RECOVERED


async def test_a_recovery_is_not_notified_if_that_is_turned_off(desk: AlertDesk) -> None:
    await desk.rule(recovered=False)
    await desk.fail("import")
    await desk.succeed("import")
    assert (desk.news(), await desk.down()) == (["ops opened import"], {})


async def test_each_failed_monitor_gets_its_own_incident(desk: AlertDesk) -> None:
    await desk.fail("a", "b")
    assert await desk.down() == {1: ["a"], 2: ["b"]}


async def test_monitors_that_fall_silent_together_are_one_incident(desk: AlertDesk) -> None:
    names = [f"m{number}" for number in range(3)]
    for name in names:
        await desk.monitor(name, schedule=every(HOUR), grace=0)
    await desk.succeed(*names)
    await desk.wait(HOUR)
    assert (await desk.down(), desk.news()) == ({1: names}, ["ops opened m0 m1 m2"])


async def test_subjects_that_join_later_are_notified_together_after_a_quiet_period(
    desk: AlertDesk,
) -> None:
    for number in range(4):
        await desk.monitor(f"m{number}", schedule=every(HOUR + number * 9 * SECOND), grace=0)
    await desk.succeed("m0", "m1", "m2", "m3")
    await desk.wait(2 * HOUR)
    assert desk.news() == ["ops opened m0", "ops grew m0 m1 m2 m3"]


async def test_jobs_that_fail_alike_at_one_host_are_one_incident(desk: AlertDesk) -> None:
    for name in ("a", "b", "c"):
        await desk.job(name)
        await desk.job_ends(name, cause="5xx" if name != "c" else "dns", count=1)
    assert await desk.down() == {1: ["a", "b"], 2: ["c"]}


async def test_a_dependent_of_a_down_monitor_joins_its_incident(desk: AlertDesk) -> None:
    await desk.fail("database")
    await desk.monitor("import", parent="database")
    await desk.fail("import")
    assert await desk.down() == {1: ["database", "import"]}


async def test_monitors_with_different_channels_get_separate_incidents(
    desk: AlertDesk,
) -> None:
    await desk.channel("sales", default=False)
    await desk.monitor("ours", schedule=every(HOUR), grace=0)
    await desk.monitor("theirs", schedule=every(HOUR), grace=0, channels=("sales",))
    await desk.succeed("ours", "theirs")
    await desk.wait(HOUR)
    assert sorted(desk.news()) == ["ops opened ours", "sales opened theirs"]


async def test_a_relapse_within_ten_minutes_reopens_the_incident(desk: AlertDesk) -> None:
    await desk.fail("import")
    await desk.succeed("import")
    await desk.wait(10 * MINUTE - 5 * SECOND)
    await desk.fail("import")
    assert await desk.down() == {1: ["import"]}
    await desk.succeed("import")
    await desk.wait(11 * MINUTE)
    await desk.fail("import")
    assert await desk.down() == {2: ["import"]}


@pytest.mark.slow
async def test_flapping_reports_the_first_relapse_and_the_last_recovery(desk: AlertDesk) -> None:
    for _ in range(14):
        await desk.fail("import")
        await desk.wait(MINUTE)
        await desk.succeed("import")
        await desk.wait(MINUTE)
    assert desk.news() == ["ops opened import", "ops closed", "ops reopened import"]
    await desk.wait(9 * MINUTE)
    assert desk.news() == ["ops closed"]


async def test_a_failure_after_a_manual_close_opens_a_new_incident(desk: AlertDesk) -> None:
    await desk.fail("import")
    await desk.by_hand(lambda state: close_manually(state, desk.clock.now()))
    assert await closing(desk) is Closing.BY_HAND
    await desk.fail("import")
    assert await desk.down() == {2: ["import"]}


async def test_an_incident_ends_with_its_subject_without_a_notification(desk: AlertDesk) -> None:
    await desk.fail("a", "b")
    await desk.pause("a")
    assert await closing(desk) is None
    await desk.delete("b")
    assert [view.state.closing for view in await desk.incidents()] == [
        Closing.DELETED,
        Closing.PAUSED,
    ]


async def test_a_corrected_schedule_closes_the_incident_of_its_misses(desk: AlertDesk) -> None:
    await desk.monitor("import", schedule=every(HOUR), grace=0)
    await desk.succeed("import")
    await desk.wait(HOUR)
    await desk.revise("import", schedule=every(DAY))
    assert await desk.down() == {}


async def test_the_incident_of_a_one_off_job_expires_after_a_day(desk: AlertDesk) -> None:
    await desk.job("once", schedule=at(NOW))
    await desk.job_ends("once", count=1)
    await desk.wait(DAY)
    assert await closing(desk) is Closing.EXPIRED


async def test_a_one_off_jobs_incident_does_not_expire_while_its_channels_fail(desk):
    desk.channels.broken["ops"] = NotificationError("the service is down")
    await desk.job("once", schedule=at(NOW))
    await desk.job_ends("once", count=1)
    await desk.wait(10 * MINUTE)
    await desk.sleep(DAY)
    await desk.wait(MINUTE)
    assert await desk.down() == {1: ["once"]}


@pytest.mark.slow
async def test_one_off_and_recurring_jobs_have_separate_incidents(
    desk: AlertDesk,
) -> None:
    await desk.job("once", schedule=at(NOW))
    await desk.job("often")
    await desk.job_ends("once", cause="5xx", count=1)
    await desk.job_ends("often", cause="5xx", count=1)
    await desk.wait(2 * DAY)
    assert await desk.down() == {2: ["often"]}


async def test_a_successful_retry_closes_the_incident_of_a_one_off_job(
    desk: AlertDesk,
) -> None:
    await desk.job("once", schedule=at(NOW))
    await desk.job_ends("once", count=1)
    await desk.job_ends("once")
    assert await closing(desk) is Closing.RECOVERED


async def test_the_failure_threshold_of_a_rule_applies_each_time(desk: AlertDesk) -> None:
    await desk.rule(failures=3)
    await desk.job("a")
    await desk.job("b")
    for name, count in (("a", 2), ("a", 3), ("b", 3), ("a", 0), ("a", 1)):
        await desk.job_ends(name, cause="5xx", count=count)
    assert await desk.down() == {1: ["b"]}


async def test_a_rule_selects_alert_types_and_their_severity(desk: AlertDesk) -> None:
    await desk.rule(
        "deaf", scope=SubjectSelector(names=("test-*",)), alert_types=(AlertType.MISSED,)
    )
    await desk.rule(
        "mild", scope=SubjectSelector(kinds=(SubjectKind.MONITOR,)), severity=Severity.INFO
    )
    await desk.fail("test-a", "b")
    assert [view.state.severity for view in await desk.incidents()] == [Severity.INFO]


async def test_misses_alert_after_a_failure_below_the_threshold(
    desk: AlertDesk,
) -> None:
    await desk.rule(failures=3)
    await desk.monitor("import", schedule=every(HOUR), grace=0)
    await desk.fail("import")
    assert desk.news() == []
    await desk.wait(3 * HOUR)
    assert desk.news() == ["ops opened import"]
    (subject,) = (await desk.incidents())[0].subjects
    assert (subject.trouble, subject.count) == (AlertType.MISSED, 3)


async def test_a_miss_after_a_manual_close_is_notified_again(desk: AlertDesk) -> None:
    await desk.monitor("import", schedule=every(DAY), grace=0)
    await desk.succeed("import")
    await desk.wait(DAY)
    await desk.by_hand(lambda state: close_manually(state, desk.clock.now()))
    await desk.wait(DAY)
    assert await desk.down() == {2: ["import"]}


async def test_silence_after_a_failure_does_not_hide_its_error(desk: AlertDesk) -> None:
    await desk.monitor("import", schedule=every(HOUR))
    await desk.fail("import", error="disk full")
    await desk.wait(3 * HOUR)
    assert (await desk.incidents())[0].subjects[0].error == "disk full"
    assert desk.news() == ["ops opened import"]


@pytest.mark.slow
async def test_an_old_incident_does_not_swallow_a_new_failure(desk: AlertDesk) -> None:
    for name in ("forgotten", "payments"):
        await desk.job(name)
        await desk.job_ends(name, cause="dns", count=1)
    await desk.job_ends("payments")
    await desk.wait(DAY)
    for count in (1, 0, 1):
        await desk.job_ends("payments", cause="5xx", count=count)
    assert await desk.down() == {1: ["forgotten"], 2: ["payments"]}


async def test_a_new_channel_is_notified_of_continuing_failures(desk: AlertDesk) -> None:
    await desk.fail("import")
    await desk.channel("pager")
    await desk.fail("import")
    await desk.fail("import")
    assert desk.news() == ["ops opened import", "pager opened import"]


async def test_a_channel_that_does_not_exist_silences_nothing(desk: AlertDesk) -> None:
    await desk.monitor("mistyped", channels=("opps",))
    await desk.monitor("unwanted", channels=())
    await desk.fail("mistyped", "unwanted")
    assert desk.news() == ["ops opened mistyped"]


async def test_a_monitor_sets_its_own_reopen_period(desk: AlertDesk) -> None:
    await desk.monitor("import", reopen_within=HOUR, reopen_quiet=0)
    await desk.fail("import")
    await desk.succeed("import")
    await desk.wait(20 * MINUTE)
    await desk.fail("import")
    assert desk.news() == ["ops opened import", "ops closed", "ops reopened import"]


async def test_a_monitor_whose_only_channel_is_disabled_uses_the_default(desk):
    await desk.channel("team", default=False, enabled=False)
    await desk.monitor("import", channels=("team",))
    await desk.fail("import")
    assert desk.news() == ["ops opened import"]


async def test_the_first_channel_receives_the_incidents_that_are_open():
    store = InMemory()
    desk = AlertDesk(store, channels=())
    await desk.fail("import")
    await desk.wait(HOUR)
    await desk.channel("ops")
    await desk.wait(SECOND)
    assert desk.news() == ["ops opened import"]
    await store.close()


async def test_the_alert_of_a_job_has_its_host_and_masked_response(desk):
    job = await desk.job("sync", schedule=every(MINUTE), retry=RetryPolicy(max_attempts=1))
    await drive.join(desk.store)
    (claim,) = await drive.claim_all(desk.store, NOW)
    response = ResponseExcerpt(excerpt="postgres://app:hunter2@db: pool exhausted", truncated=False)
    await drive.record(desk.store, build.fail(claim, NOW, response=response), now=NOW)
    await desk.wait(SECOND)
    text = body_text(desk.channels.news[0].notice)
    assert f"Host: {job.spec.target.host}" in text
    assert "postgres://app:***@db: pool exhausted" in text


async def test_the_alert_after_successes_hours_off_schedule_suggests_the_time_zone(desk):
    await desk.monitor("import", schedule=cron("0 12 * * *"))
    await desk.wait(14 * HOUR)
    for _ in range(2):
        await desk.succeed("import")
        await desk.wait(DAY - SECOND)
    assert "2 h late. Check that the machine uses" in body_text(desk.channels.news[-1].notice)


async def test_monitors_that_fail_together_each_keep_their_time_for_a_relapse(desk):
    await desk.monitor("patient", reopen_within=2 * HOUR)
    await desk.fail("patient", "usual")
    await desk.succeed("patient", "usual")
    await desk.wait(HOUR)
    await desk.fail("patient", "usual")
    assert await desk.down() == {1: ["patient"], 3: ["usual"]}


@pytest.mark.parametrize(("age", "is_mentioned"), [(7 * DAY, True), (7 * DAY + 1, False)])
async def test_an_alert_mentions_an_edit_of_the_last_week(desk, age, is_mentioned):
    await desk.job("sync", created_at=NOW - 30 * DAY, updated_at=NOW - age)
    await desk.job_ends("sync", count=1)
    [view] = await desk.incidents()
    assert (view.subjects[0].changed is not None) is is_mentioned


async def test_setting_a_job_aside_closes_its_incident_without_a_recovery(desk):
    job = await desk.job("sync")
    await desk.job_ends("sync", count=1)
    await desk.store.set_job_aside(job.id, now=desk.clock.now())
    assert [view.state.closing for view in await desk.incidents()] == ["paused"]
