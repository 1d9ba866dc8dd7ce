"""Reminders, escalations and silences."""

from collections.abc import AsyncIterator
from functools import partial

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, HOUR, MINUTE, NOW, cron, every
from tests.support.store.stores import InMemory
from tocsin.domain.alerts.incident import Severity
from tocsin.domain.alerts.incident_lifecycle import acknowledge_incident
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.monitors.state import ReportStatus
from tocsin.store.port.documents import DocumentKind


@pytest.fixture
async def desk() -> AsyncIterator[AlertDesk]:
    store = InMemory()
    yield await AlertDesk(store, channels=("ops",)).open()
    await store.close()


async def take_care(desk: AlertDesk) -> None:
    await desk.by_hand(partial(acknowledge_incident, by="ana", now=desk.clock.now()))


# --- reminders and escalations


async def test_reminders_repeat_until_the_incident_is_acknowledged(desk: AlertDesk) -> None:
    await desk.rule(remind=HOUR)
    await desk.fail("import")
    await desk.wait(2 * HOUR)
    assert desk.news() == ["ops opened import", *["ops reminder import"] * 2]
    await take_care(desk)
    assert desk.news() == ["ops acknowledged import"]
    await desk.wait(DAY - 1)
    assert desk.news() == []
    await desk.wait(HOUR)
    assert desk.news() == ["ops reminder import"]


async def test_an_unacknowledged_incident_escalates(desk: AlertDesk) -> None:
    await desk.channel("boss", default=False)
    await desk.rule(escalate_after=30 * MINUTE, escalate_to=("boss",))
    await desk.fail("import")
    await desk.wait(HOUR)
    assert desk.news() == ["ops opened import", "boss escalated import"]
    await desk.succeed("import")
    assert sorted(desk.news()) == ["boss closed", "ops closed"]


async def test_an_acknowledgement_postpones_the_escalation(desk: AlertDesk) -> None:
    await desk.channel("boss", default=False)
    await desk.rule(escalate_after=30 * MINUTE, escalate_to=("boss",))
    await desk.fail("import")
    await take_care(desk)
    desk.news()
    await desk.wait(DAY - 2_000)
    assert desk.news() == []
    await desk.wait(2_000)
    assert desk.news() == ["boss escalated import"]


async def test_a_relapse_escalates_again(desk: AlertDesk) -> None:
    await desk.channel("boss", default=False)
    await desk.rule(escalate_after=30 * MINUTE, escalate_to=("boss",))
    await desk.fail("import")
    await desk.succeed("import")
    await desk.fail("import")
    assert desk.news()[-1] == "ops reopened import"
    await desk.wait(HOUR)
    assert desk.news() == ["boss escalated import"]


async def test_an_escalating_subject_joins_no_incident_without_that_escalation(
    desk: AlertDesk,
) -> None:
    await desk.channel("boss", default=False)
    await desk.rule(
        scope=SubjectSelector(names=("b",)), escalate_after=MINUTE, escalate_to=("boss",)
    )
    for name in ("a", "b"):
        await desk.monitor(name, schedule=every(HOUR), grace=0)
    await desk.succeed("a", "b")
    await desk.wait(2 * HOUR)
    assert "boss escalated b" in desk.news()


# --- silences


async def test_a_subject_still_down_when_a_silence_ends_is_notified_then(desk: AlertDesk) -> None:
    await desk.quiet(ends_at=NOW + 8 * HOUR)
    await desk.fail("a", "b")
    await desk.succeed("b")
    await desk.wait(8 * HOUR)
    (told,) = desk.channels.news
    assert (str(told), told.at) == ("ops opened a", NOW + 8 * HOUR)


async def test_recoveries_are_sent_in_a_silence_too(desk: AlertDesk) -> None:
    await desk.fail("import")
    await desk.quiet()
    await desk.succeed("import")
    assert desk.news() == ["ops opened import", "ops closed"]


async def test_a_silence_does_not_hold_back_what_it_does_not_cover(desk: AlertDesk) -> None:
    """Nor is one that it covers told with the others."""
    await desk.quiet(scope=SubjectSelector(names=("test-*",)))
    for name in ("test-1", "import", "test-2", "export"):
        await desk.monitor(name, schedule=every(HOUR), grace=0)
        await desk.succeed(name)
    await desk.wait(2 * HOUR)
    assert desk.news() == ["ops opened import", "ops grew import export"]
    assert await desk.down() == {1: ["test-1", "test-2"], 2: ["import", "export"]}


async def test_a_severe_enough_alert_passes_a_silence(desk: AlertDesk) -> None:
    await desk.quiet(passes=Severity.CRITICAL)
    await desk.monitor("import", schedule=every(HOUR))
    await desk.wait(2 * HOUR)
    assert desk.news() == []
    await desk.fail("import")
    assert desk.news() == ["ops opened import"]


async def test_an_alert_passes_a_silence_once_its_severity_rises(desk: AlertDesk) -> None:
    await desk.quiet(passes=Severity.CRITICAL)
    await desk.monitor("import", longest_run=HOUR)
    await desk.say(ReportStatus.STARTED, "import")
    await desk.wait(2 * HOUR)
    assert desk.news() == []
    await desk.fail("import")
    assert desk.news() == ["ops opened import"]


async def test_a_deleted_silence_suppresses_nothing(desk: AlertDesk) -> None:
    await desk.quiet()
    await desk.fail("import")
    await desk.wait(HOUR)
    await desk.store.delete_document(DocumentKind.SILENCE, "default", "quiet")
    await desk.wait(MINUTE)
    assert desk.news() == ["ops opened import"]


async def test_escalations_count_from_the_first_notification(desk: AlertDesk) -> None:
    await desk.channel("boss", default=False)
    await desk.rule(escalate_after=30 * MINUTE, escalate_to=("boss",))
    await desk.quiet(ends_at=NOW + 8 * HOUR)
    await desk.fail("import")
    await desk.wait(10 * HOUR)
    assert [(str(one), one.at - NOW) for one in desk.channels.news] == [
        ("ops opened import", 8 * HOUR),
        ("boss escalated import", 8 * HOUR + 30 * MINUTE),
    ]


@pytest.mark.parametrize(
    ("hour", "until"), [(21, None), (22, 30), (23, 30), (29, 30), (30, None), (46, 54)]
)
def test_quiet_hours_recur(hour: int, until: int | None) -> None:
    quiet = Silence(name="quiet", recurring=cron("0 22 * * *"), duration=8 * HOUR)
    ends = quiet.active_until(NOW + hour * HOUR)
    assert ends == (None if until is None else NOW + until * HOUR)


def test_quiet_hours_apply_only_between_their_start_and_end() -> None:
    quiet = Silence(
        name="quiet",
        recurring=cron("0 22 * * *"),
        duration=8 * HOUR,
        starts_at=NOW + DAY,
        ends_at=NOW + 2 * DAY,
    )
    hours = (23, 23 + 24, 23 + 48)
    assert [quiet.active_until(NOW + hour * HOUR) for hour in hours] == [None, NOW + 2 * DAY, None]


@pytest.mark.parametrize(
    ("starts", "ends", "expected"), [(48, None, 48), (60, None, 70), (60, 65, None), (0, 20, None)]
)
def test_the_next_start_of_a_recurring_silence_lies_within_its_bounds(starts, ends, expected):
    starts, ends, expected = (
        None if one is None else NOW + one * HOUR for one in (starts, ends, expected)
    )
    quiet = Silence(
        name="q", recurring=cron("0 22 * * *"), duration=8 * HOUR, starts_at=starts, ends_at=ends
    )
    assert quiet.next_start(NOW) == expected


async def test_a_new_rule_respects_an_acknowledgement(desk: AlertDesk) -> None:
    await desk.fail("import")
    await take_care(desk)
    desk.news()
    await desk.rule(remind=HOUR, escalate_after=MINUTE, escalate_to=("ops",))
    await desk.wait(DAY - MINUTE)
    assert desk.news() == []
    await desk.wait(MINUTE)
    assert desk.news() == ["ops escalated import"]
