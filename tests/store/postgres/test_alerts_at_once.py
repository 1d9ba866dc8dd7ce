"""Several nodes that hear reports and raise the alarm at once: nothing twice, nothing lost."""

import asyncio
from collections import Counter
from collections.abc import Callable, Sequence

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import HOUR, MINUTE, NOW, every, fail
from tests.support.monitors.monitors import monitor, report
from tests.support.store import drive
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.pauses_and_edits import initial_state
from tocsin.domain.monitors.state import ReportStatus
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.postgres import PostgresStore

pytestmark = pytest.mark.needs("postgres")

COUNT = 90
NODES = 3


async def test_each_trouble_is_told_once_by_one_node(
    stores: Sequence[PostgresStore],
    deadlocks: Callable[[], int],
) -> None:
    nodes = [AlertDesk(store) for store in stores[:NODES]]
    await nodes[0].open()
    now = nodes[0].clock.now()
    failing = [monitor(f"fails-{number}") for number in range(COUNT // 2)]
    silent = [monitor(f"silent-{number}", every(HOUR), grace=0) for number in range(COUNT // 2)]
    monitors = [*failing, *silent]
    for one in monitors:
        await stores[0].add_monitor(
            MonitorWithState(monitor=one, state=initial_state(one.spec, now)), limit=1_000
        )
    first = [(one.id, report(ReportStatus.SUCCEEDED, now)) for one in monitors]
    await asyncio.gather(
        stores[0].ingest_reports(first[: COUNT // 2], apply_report),
        stores[1].ingest_reports(first[COUNT // 2 :][::-1], apply_report),
    )
    for node in nodes:
        node.clock.pass_by(HOUR)
        await node.store.record_availability(node.clock.now(), gap=2 * HOUR)

    async def report_failures(store: PostgresStore, shift: int) -> None:
        """The monitors of each call overlap those of the others, in another order."""
        for start in range(0, len(failing), 10):
            part = [failing[(start + shift + place) % len(failing)] for place in range(20)]
            order = part if shift else part[::-1]
            await store.ingest_reports(
                [(one.id, report(ReportStatus.FAILED, now + HOUR)) for one in order], apply_report
            )

    async def watch(node: AlertDesk) -> None:
        for _ in range(20):
            await node.step()
            node.clock.pass_by(10)

    await asyncio.gather(
        *(report_failures(stores[place], 7 * place) for place in range(NODES)),
        *(watch(node) for node in nodes),
    )
    for node in nodes:
        await node.wait(2 * MINUTE)
    told = [one.notice for node in nodes for one in node.channels.news]
    assert max(Counter(notice.key for notice in told).values()) == 1
    assert {
        subject.name
        for notice in told
        for one in notice.combined or [notice.incident]
        for subject in one.down
    } == {one.name for one in monitors}
    opened = Counter(
        one.id
        for notice in told
        if notice.notification_type == "opened"
        for one in notice.combined or [notice.incident]
    )
    assert max(opened.values()) == 1
    assert len(opened) == len(failing) + 1, "all that are silent are one incident"
    numbers = [view.state.number for view in await nodes[0].incidents()]
    assert sorted(numbers) == list(range(1, len(numbers) + 1))
    stored = [len(await stores[0].list_reports(one.id)) for one in failing]
    assert sum(stored) == len(failing) + NODES * 5 * 20
    assert deadlocks() == 0


@pytest.mark.slow
async def test_jobs_that_fail_while_they_are_deleted_leave_no_incident_and_no_deadlock(
    stores: Sequence[PostgresStore],
    deadlocks: Callable[[], int],
) -> None:
    desk = await AlertDesk(stores[0]).open()
    await drive.join(desk.store)
    for number in range(20):
        await desk.job(f"job-{number}", retry=RetryPolicy(max_attempts=1))
    claims = await drive.claim_all(desk.store)
    for goes, stays in zip(claims[::2], claims[1::2], strict=True):
        await asyncio.gather(
            drive.record(stores[1], fail(goes, NOW), fail(stays, NOW)),
            drive.delete(stores[2], goes.job),
            desk.fail("import"),
        )
    down = {name for names in (await desk.down()).values() for name in names}
    assert down == {"import", *(one.job.name for one in claims[1::2])}
    assert deadlocks() == 0
