"""Channels end up knowing what is down, within their rate limits, on every store."""

import json
from functools import partial

import pytest

from tests.store.rows import sql
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, at, every
from tests.support.monitors.monitors import report
from tests.support.store import drive
from tests.support.store.migrations import convert_alert_rows
from tocsin.domain.alerts.incident_lifecycle import acknowledge_incident, close_manually
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.state import ReportStatus
from tocsin.engine.notifier_port import NotificationError
from tocsin.store.port.documents import DocumentKind


async def ack(desk):
    await desk.by_hand(partial(acknowledge_incident, by="ana", now=desk.clock.now()))


def most_within(desk, window):
    times = [one.at for one in desk.channels.news]
    return max(sum(start <= time <= start + window for time in times) for start in times)


def open_alerts(desk):
    """The keys that a paging service holds open."""
    last = {one.notice.incident.id: one.notice.incident for one in desk.channels.news}
    return {key for key, incident in last.items() if incident.open}


async def undeliverable(desk):
    found, down = await desk.store.undeliverable_incidents("default"), await desk.down()
    return [name for number in found.values() for name in down[number]]


# --- restraint


@pytest.mark.slow
async def test_a_storm_is_bounded_names_an_unrelated_alert_and_resolves(desk):
    names = [f"shard-{number}" for number in range(120)]
    for start in range(0, 120, 8):
        # Each has its own exit status, so that the errors are similar but share no incident.
        for status in range(start, start + 7):
            watched = await desk.monitor(names[status])
            failure = report(
                ReportStatus.FAILED, desk.clock.now(), error=f"exit status {status}: refused"
            )
            await desk.store.ingest_reports([(watched.id, failure)], apply_report)
        await desk.fail(names[start + 7], error=f"exit status {start + 7}: refused")
        if start == 56:
            failed_at = desk.clock.now()
            await desk.fail("payroll", error="disk full")
    await desk.wait(30 * SECOND)
    first = next(one for one in desk.channels.news if "payroll" in str(one))
    assert first.at - failed_at <= 30 * SECOND
    assert first.notice.incident.subjects[0].name == "payroll"
    assert sum(one.notice.incident.down_count for one in desk.channels.news) == 121
    view = await desk.store.find_incident("default", first.notice.combined[0].id)
    assert [one.at for one in await desk.store.incident_deliveries(view.state)] == [first.at]
    await desk.succeed(*names)
    await desk.wait(3 * MINUTE)
    assert open_alerts(desk) == {first.notice.incident.id}
    await desk.succeed("payroll")
    await desk.wait(MINUTE)
    assert open_alerts(desk) == set()
    assert most_within(desk, MINUTE) <= 20
    assert most_within(desk, SECOND) <= 4


@pytest.mark.slow
async def test_a_growing_incident_alerts_at_growing_gaps_with_the_newest_subject(desk):
    await desk.fail("database")
    for batch in range(14):
        names = [f"child-{batch}-{number}" for number in range(5)]
        for name in names:
            await desk.monitor(name, parent="database")
        await desk.fail(*names)
        await desk.wait(9 * SECOND)
    await desk.wait(HOUR)
    sent = [(one.notice.notification_type, (one.at - NOW) // SECOND) for one in desk.channels.news]
    alerts = [message for message in sent if message[0] != "changed"]
    assert alerts == [("opened", 0), ("grew", 60), ("grew", 300)]
    assert [at for _, at in sent] == [0, 1, 60, 120, 180, 300]
    assert set(names) <= {one.name for one in desk.channels.news[-1].notice.incident.down}


async def test_retry_after_holds_the_whole_channel_and_another_takes_over(desk):
    await desk.channel("spare", default=False)
    desk.channels.broken["ops"] = NotificationError("429", retry_after=5 * MINUTE)
    await desk.fail("a")
    desk.channels.broken.clear()
    desk.start()
    await desk.fail("b")
    await desk.wait(10 * MINUTE)
    assert sorted((str(one), (one.at - NOW) // MINUTE) for one in desk.channels.news) == [
        ("ops opened a", 5),
        ("ops opened b", 5),
        ("spare opened a", 2),
        ("spare opened b", 2),
    ]


async def test_nothing_is_sent_about_failures_during_a_silence(desk):
    await desk.fail("import")
    await desk.quiet(starts_at=NOW + MINUTE, ends_at=NOW + HOUR)
    await desk.wait(2 * MINUTE)
    await desk.fail("import")
    await desk.wait(30 * MINUTE)
    assert len(desk.channels.news) == 1


async def test_a_close_by_hand_survives_the_sweep(desk):
    await desk.fail("import")
    await desk.by_hand(partial(close_manually, now=desk.clock.now()))
    await desk.sleep(2 * HOUR)
    assert await desk.down() == {}


# --- acknowledgements, silences and edits


async def test_nothing_joins_an_acknowledged_incident(desk):
    await desk.monitor("cleanup", schedule=every(HOUR), grace=0)
    await desk.monitor("payroll", schedule=every(HOUR + MINUTE), grace=0)
    await desk.succeed("cleanup", "payroll")
    await desk.wait(HOUR)
    await ack(desk)
    await desk.wait(MINUTE)
    assert desk.news()[-1] == "ops opened payroll"


@pytest.mark.parametrize("reported", [False, True])
async def test_the_next_miss_after_a_close_by_hand_opens_an_incident(desk, reported):
    await desk.monitor("import", schedule=every(5 * MINUTE), grace=0)
    if reported:
        await desk.succeed("import")
    await desk.wait(6 * MINUTE)
    await desk.by_hand(partial(close_manually, now=desk.clock.now()))
    await desk.wait(3 * MINUTE)
    assert await desk.down() == {}
    await desk.wait(2 * MINUTE)
    assert await desk.down() == {2: ["import"]}


async def test_a_child_keeps_its_own_escalation(desk):
    await desk.channel("boss", default=False)
    await desk.rule(
        scope=SubjectSelector(names=("child",)), escalate_after=MINUTE, escalate_to=("boss",)
    )
    await desk.fail("database")
    await desk.monitor("child", parent="database")
    await desk.fail("child")
    await desk.wait(MINUTE)
    assert desk.news()[-1] == "boss escalated child"


async def test_a_recovery_ends_the_acknowledgement(desk):
    await desk.channel("boss", default=False)
    await desk.rule(escalate_after=MINUTE, escalate_to=("boss",))
    await desk.fail("import")
    await ack(desk)
    await desk.succeed("import")
    await desk.fail("import")
    await desk.wait(MINUTE)
    assert desk.news()[2:] == ["ops closed", "ops reopened import", "boss escalated import"]


async def test_an_acknowledged_overrun_that_crashes_is_a_new_alert(desk):
    await desk.monitor("import", longest_run=MINUTE)
    await desk.say(ReportStatus.STARTED, "import")
    await desk.wait(2 * MINUTE)
    await ack(desk)
    await desk.fail("import")
    last = desk.channels.news[-1].notice
    assert (last.worsened, last.quiet, last.incident.acknowledged_at) == (True, False, None)


async def test_a_one_off_failure_outlasts_a_long_silence(desk):
    await desk.quiet(ends_at=NOW + 2 * DAY)
    await desk.job("once", schedule=at(NOW + 9 * DAY))
    await desk.job_ends("once", count=1)
    await desk.sleep(DAY + HOUR)
    await desk.sleep(DAY)
    assert desk.news() == ["ops opened once"]


@pytest.mark.slow
async def test_edits_of_a_subject_apply_to_its_open_incident(desk):
    await desk.quiet(scope=SubjectSelector(tags=("test",)))
    await desk.monitor("import", tags=("test",))
    await desk.fail("import")
    await desk.revise("import", tags=())
    assert desk.news() == ["ops opened import"]
    job = await desk.job("old")
    await desk.job_ends("old", count=1)
    await drive.change(desk.store, job, name="new")
    await desk.job_ends("old")
    assert desk.channels.news[-1].notice.incident.subjects[0].name == "new"


# --- channels


@pytest.mark.slow(except_for=["sqlite"])
async def test_open_incidents_follow_the_channels(desk):
    await desk.monitor("muted", channels=())
    await desk.fail("import", "muted")
    desk.news()
    await desk.channel("on-call", default=False)
    await desk.store.delete_document(DocumentKind.CHANNEL, "default", "ops")
    await desk.wait(SECOND)
    assert desk.news() == ["on-call opened import"]
    await desk.channel("on-call", enabled=False)
    await desk.wait(SECOND)
    assert await undeliverable(desk) == ["import"]
    await desk.channel("ops")
    await desk.wait(SECOND)
    assert (desk.news(), await undeliverable(desk)) == (["ops opened import"], [])
    await desk.channel("ops", url="https://elsewhere.example")
    await desk.wait(SECOND)
    assert desk.news() == ["ops reminder import"]
    await desk.succeed("import")
    await desk.channel("on-call")
    await desk.wait(SECOND)
    assert desk.news() == ["ops closed", "on-call closed"]


async def test_a_refused_alert_and_resolve_arrive_after_a_repair_elsewhere(desk):
    await desk.fail("a")
    desk.channels.broken["ops"] = NotificationError("403", permanent=True)
    await desk.succeed("a")
    await desk.fail("b")
    assert await undeliverable(desk) == ["b"]
    desk.channels.broken.clear()
    await desk.wait(5 * MINUTE)
    assert desk.news() == ["ops opened a", "ops closed", "ops opened b"]
    assert await undeliverable(desk) == []


async def test_a_relapse_follows_a_recovery_that_may_have_arrived(desk):
    await desk.fail("import")
    desk.channels.broken["ops"] = NotificationError("no response")
    await desk.succeed("import")
    await desk.fail("import")
    desk.channels.broken.clear()
    await desk.wait(MINUTE)
    assert desk.news() == ["ops opened import", "ops reopened import"]


@pytest.mark.parametrize(
    ("fields", "row", "expected"),
    [
        ({}, "'changed', 1, 1, NULL", []),
        ({}, "'opened', 3, 0, '503'", ["ops opened import"]),
        ({"unreached": [["ops", "403"]]}, "'opened', 1, 1, '403'", ["ops opened import"]),
        ({"pending": "reopened"}, "'changed', 3, 3, NULL", ["ops reopened import"]),
        ({"closed_at": NOW, "closing": "by_hand"}, "'closed', 2, 1, NULL", ["ops closed import"]),
    ],
    ids=["delivered", "queued", "given up", "delayed relapse", "queued close"],
)
async def test_rows_of_version_0_1_carry_on(desk, fields, row, expected):
    await desk.fail("import")
    key = (await desk.incidents())[0].state.id
    data = {
        "id": key,
        "namespace": "default",
        "number": 1,
        "severity": "critical",
        "cause": None,
        **dict.fromkeys(("opened_at", "updated_at", "joined_at", "loud_at"), NOW),
        "down": 1,
        "subjects": 1,
        "channels": ["ops"],
        **fields,
    }
    for statement in (
        f"UPDATE incidents SET look_at = NULL, data = '{json.dumps(data)}'",
        "DELETE FROM channel_states",
        "DELETE FROM notices",
        "INSERT INTO notices (incident_id, channel, due_at, tries, since, reference, telling,"
        f" wanted, told, error) VALUES ('{key}', 'ops', {NOW}, 0, {NOW}, 'old', {row})",
    ):
        await sql(desk.store, statement)
    await desk.store._db.write(convert_alert_rows)
    desk.news()
    desk.start()
    await desk.wait(SECOND)
    assert {one.notice.reference for one in desk.channels.news} <= {"old"}
    assert desk.news() == expected
    await desk.succeed("import")
    await desk.wait(10 * MINUTE)
    assert desk.news() == ([] if "closed_at" in fields else ["ops closed"])
