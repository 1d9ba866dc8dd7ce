"""Queries for the history of notifications and pauses."""

from collections.abc import Sequence

from tests.support.access.access import build_audit
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import HOUR, MINUTE, NOW, every
from tocsin.domain.alerts.incident import AlertType, Severity
from tocsin.store.port import Store
from tocsin.store.port.alerts import IncidentQuery
from tocsin.store.sql.common.ids import min_id_at_time


async def test_deliveries_are_listed_by_incident_and_by_channel(store: Store) -> None:
    desk = await AlertDesk(store).open()
    for name in ("import_1", "report"):
        await desk.monitor(name, schedule=every(HOUR), grace=0)
        await desk.succeed(name)
        await desk.wait(30 * MINUTE)
    await desk.wait(HOUR)

    async def numbers(**query: object) -> Sequence[int]:
        found = (await store.list_incidents(IncidentQuery(**query))).items  # type: ignore[arg-type]
        return [one.state.number for one in found]

    both = await numbers()
    assert len(both) == 2
    (first,) = await numbers(subject="import_1")
    assert await numbers(subject="importx1") == []
    assert await numbers(severity=Severity.CRITICAL) == both
    assert await numbers(severity=Severity.INFO) == []
    view = await store.find_incident("default", str(first))
    assert view is not None
    told = await store.incident_deliveries(view.state)
    assert [(one.channel, str(one.notification_type), one.incident_number) for one in told] == [
        ("ops", "changed", first),  # it has missed once more
        ("ops", "opened", first),
    ]
    last = (await store.list_deliveries("default", "ops"))[0]
    assert await store.last_deliveries("default", ["ops", "none"]) == {"ops": last}


async def test_the_newest_pauses_come_in_their_order(store: Store) -> None:
    entries = [
        build_audit(
            action, id=f"{min_id_at_time(NOW + at)[:-1]}1", at=NOW + at, namespace=namespace
        )
        for at, action, namespace in (
            (0, "job.pause", "default"),
            (1, "job.resume", "default"),
            (2, "job.update", "default"),
            (3, "job.pause", "other"),
            (4, "job.pause", "default"),
            (5, "job.resume", "default"),
        )
    ]
    await store.add_audit(entries)
    found = await store.list_pauses("default", until=NOW + 5, limit=2)
    assert [(one.at - NOW, one.action) for one in found] == [(1, "job.resume"), (4, "job.pause")]


async def test_a_monitor_with_a_lone_surrogate_in_its_error_is_swept_and_found_by_name(store):
    desk = await AlertDesk(store).open()
    await desk.rule(alert_types=(AlertType.MISSED,))
    await desk.fail("feed", error="cut \ud83d")
    assert await desk.incidents() == []
    await desk.rule()
    await store.reconcile_alerts(desk.clock.now(), full=True)
    assert await desk.down() == {1: ["feed"]}
    assert (await store.list_incidents(IncidentQuery(subject="feed"))).items
