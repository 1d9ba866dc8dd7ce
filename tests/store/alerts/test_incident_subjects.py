"""Which subjects an incident shows, and under which names, on every store."""

import pytest

from tocsin.services.common.ids import Uuid7
from tocsin.services.monitors.service import MonitorService
from tocsin.store.port.alerts import IncidentQuery


@pytest.mark.slow
async def test_a_tag_filter_pages_past_incidents_that_only_mention_the_tag(desk):
    tag = 'é"%_'
    await desk.monitor("mine", tags=(tag,))
    await desk.fail("mine")
    for number in range(11):
        await desk.monitor(f"other-{number}", title=tag)
        await desk.fail(f"other-{number}")
    (view,) = (await desk.store.list_incidents(IncidentQuery(any_tags=(tag,), limit=1))).items
    assert [subject.name for subject in view.subjects] == ["mine"]


async def test_a_recovery_uses_the_current_name(desk):
    now = desk.clock.now
    monitors = MonitorService(store=desk.store, now=now, new_id=Uuid7(now), max_monitors=10)
    await desk.fail("backup")
    await monitors.patch("backup", {"name": "db-backup"})
    await desk.succeed("backup")
    incident = desk.channels.news[-1].notice.incident
    assert (incident.open, incident.subjects[0].name) == (False, "db-backup")


async def test_each_listed_subject_has_the_status_of_its_alert(desk):
    await desk.fail("first", error="disk full")
    await desk.fail("second", error="disk full")
    (view,) = await desk.incidents()
    found = await desk.store.explain_alerts(view, now=desk.clock.now())
    statuses = {subject.name: found[subject.id].status for subject in view.subjects}
    assert statuses == {"first": "sent", "second": "due"}
