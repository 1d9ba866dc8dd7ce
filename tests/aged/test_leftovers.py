"""Past incidents, webhook deliveries, deleted jobs and counts do not slow down current work."""

import pytest
from sqlalchemy import select

from tests.aged.meter import Meter
from tests.aged.test_cost import OLD, YOUNG, require_same_cost
from tests.api.harness import JOBS
from tests.support.alert_desk import AlertDesk
from tests.support.build import DAY, HOUR, MINUTE, NOW, every
from tocsin.domain.execution import execution_id
from tocsin.domain.hooks import DELIVERY
from tocsin.domain.instant import format_instant
from tocsin.store.port import JobQuery, JobSort
from tocsin.store.sql import job_list
from tocsin.store.sql.monitoring_tables import incident_subjects
from tocsin.store.sql.tables import health, job_tags, jobs, requests, tallies


async def insert(api, table, rows):
    def write(conn):
        conn.execute(table.insert(), rows)
        if conn.dialect.name == "postgresql":
            conn.exec_driver_sql(f"ANALYZE {table.name}")

    await api.store._db.write(write)


async def first_row(api, table, **values):
    query = select(table).filter_by(**values)
    return await api.store._db.read(lambda conn: conn.execute(query).first()._asdict())


async def require_no_growth(api, grow, work):
    """Compare each of ``work`` at two sizes; ``grow`` adds a row for each number that it gets."""
    meter, costs = Meter(api.store), [{}, {}]
    for cost, first, end in zip(costs, (0, 10 * YOUNG), (10 * YOUNG, 10 * OLD), strict=True):
        await grow(range(first, end))
        for name, run in work.items():
            await run()
            _, cost[name] = await meter.cost_of(run())
    require_same_cost(*costs)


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


@pytest.mark.parametrize("filters", [{}, {"tags": ("a",)}, {"any_tags": ("a",)}], ids=str)
async def test_lists_and_the_overview_do_not_read_all_deleted_jobs(api, monkeypatch, filters):
    monkeypatch.setattr(job_list, "MAX_SORTED_JOBS", 20)
    await api.create(name="kept", tags=["a"])
    deleted = await api.create(name="deleted", tags=["a"])
    await api.ask("DELETE", f"{JOBS}/deleted", status=204)
    row = await first_row(api, jobs, id=deleted["id"])

    async def grow(numbers):
        ids = [execution_id(deleted["id"], NOW - number) for number in numbers]
        await insert(api, jobs, [row | {"id": one} for one in ids])
        await insert(api, job_tags, [{"tag": "a", "job_id": one} for one in ids])
        succeeded = {"last_state": "succeeded", "since": NOW}
        await insert(api, health, [succeeded | {"job_id": one} for one in ids])

    async def read(sort):
        page = await api.store.list_jobs(JobQuery(sort=sort, now=NOW, **filters))
        assert [one.job.name for one in page.items] == ["kept"]

    work = {sort: lambda sort=sort: read(sort) for sort in JobSort}
    await require_no_growth(api, grow, work | {"overview": lambda: api.get("/api/v1/stats")})
