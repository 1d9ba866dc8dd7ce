"""Past incidents, webhook deliveries, edits and counts do not slow down current work."""

import pytest

from tests.api.harness import JOB
from tests.growth.store.costs import require_no_growth
from tests.growth.store.rows import add_ended, first_row, insert
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, HOUR, MINUTE, NOW, every
from tocsin.domain.executions.model import State, execution_id
from tocsin.domain.hooks.model import DELIVERY
from tocsin.domain.instant import format_instant
from tocsin.store.sql.access.tables import audit
from tocsin.store.sql.alerts.tables import incident_subjects
from tocsin.store.sql.common import scans
from tocsin.store.sql.common.tables import requests
from tocsin.store.sql.stats.tables import tallies


async def test_alerts_do_not_read_past_incidents(api):
    desk = await AlertDesk(api.store).open()
    await desk.monitor("watched", schedule=every(DAY))
    await desk.fail("watched")
    await desk.succeed("watched")
    job = await api.create(schedule={"every": "1m"}, retry={"max_attempts": 1})
    row = await first_row(api, incident_subjects, subject_id=desk.known["watched"].id)

    async def grow(numbers):
        past = [
            row
            | {"subject_id": subject, "incident_id": execution_id(subject, at), "recovered_at": at}
            for subject in (row["subject_id"], job["id"])
            for at in (NOW - DAY - number * HOUR for number in numbers)
        ]
        await insert(api, incident_subjects, past)

    async def flap():
        await desk.wait(HOUR)
        for ok in (False, True):
            api.clock.now = desk.clock.now() + MINUTE
            await api.run(ok=ok)
            await desk.wait(MINUTE)
            await (desk.succeed if ok else desk.fail)("watched")
            await api.store.reconcile_alerts(desk.clock.now(), full=True)
            assert len(await desk.down()) == (0 if ok else 2)

    await require_no_growth(api, grow, {"flap": flap})


async def test_retention_does_not_read_the_webhook_deliveries_that_it_keeps(api):
    row = {"namespace": "default", "operation": DELIVERY, "fingerprint": "", "result": "[]"}

    async def grow(numbers):
        rows = [row | {"key": str(n), "created_at": NOW - 2 * n * MINUTE} for n in numbers]
        await insert(api, requests, rows)

    work = {"retention": lambda: api.store.delete_history(before=NOW - 30 * DAY, limit=500)}
    await require_no_growth(api, grow, work)


async def test_the_timeline_reads_no_counts_after_its_end(api):
    await api.create(schedule={"every": "1m"})
    api.clock.now += MINUTE
    await api.run()
    row = await first_row(api, tallies)

    async def grow(numbers):
        await insert(api, tallies, [row | {"minute": NOW - n * MINUTE} for n in numbers])

    since, until = (format_instant(NOW - days * DAY) for days in (6, 5))
    work = {"timeline": lambda: api.get("/api/v1/timeline", since=since, until=until, step="1h")}
    await require_no_growth(api, grow, work)


@pytest.mark.parametrize(
    ("path", "body"),
    [("jobs/edited", JOB), ("monitors/edited", {}), ("pools/edited", {"concurrency": 1})],
)
async def test_finding_who_paused_does_not_read_later_edits(api, path, body):
    url, kind = f"/api/v1/{path}", path.partition("s/")[0]
    await api.ask("PUT", url, status=201, json=body)
    await api.ask("POST", f"{url}/pause", json={"note": "for the audit"})
    row = await first_row(api, audit, action=f"{kind}.pause") | {"action": f"{kind}.update"}

    async def grow(numbers):
        edits = [row | {"id": execution_id(row["id"], NOW + DAY + n)} for n in numbers]
        await insert(api, audit, edits)

    async def read():
        assert "for the audit" in (await api.ask("GET", f"{url}/pause")).text

    await require_no_growth(api, grow, {"read": read})


@pytest.mark.parametrize("state", [State.FAILED, State.SKIPPED])
async def test_retrying_an_incident_does_not_read_all_earlier_runs(api, monkeypatch, state):
    monkeypatch.setattr(scans, "SCAN_LIMIT", 10)
    job = await api.create(schedule={"every": "1m"}, retry={"max_attempts": 1})
    api.clock.now += MINUTE
    await api.run(ok=False)
    # A backlog that is longer than a scan, and that failed during the incident.
    backlog = range(NOW - HOUR, NOW - HOUR + 35)
    await add_ended(api, job["id"], backlog, State.FAILED, after=HOUR + 2 * MINUTE)
    api.clock.now += 2 * MINUTE

    async def grow(numbers):
        await add_ended(api, job["id"], [NOW - DAY - n * HOUR for n in numbers], state)

    async def count():
        response = await api.ask("POST", "/api/v1/incidents/1/retry", json={"dry_run": True})
        assert response.json()["found"] == 36

    await require_no_growth(api, grow, {"count": count})
