"""A small batch that is staged, and the requests that conflict with it."""

from tests.api.harness import JOBS
from tests.api.resources.plans import API, job
from tests.store.rows import sql
from tests.support.store.drive import jobs
from tocsin.store.sql.changes import staged_batches

BATCH = f"{JOBS}:batch"
CALENDAR = f"{API}/calendars/office"
ON_OPEN_DAYS = {"cron": "0 7 * * *", "calendar": "office"}
NEW = [
    job("child", after=["parent", "old", {"monitor": "feed"}]),
    job("large", tags=["a"], target={"url": "https://example.com/", "body": "é\n" * 50_000}),
    job("daily", schedule=ON_OPEN_DAYS),
    job("parent"),
]
ALL = ["child", "daily", "large", "old", "parent"]

CONFLICTING = {
    "a taken name": ("POST", JOBS, job("parent"), 409),
    "a name taken by a rename": ("PATCH", f"{JOBS}/old", {"name": "parent"}, 409),
    "a deleted parent": ("DELETE", f"{JOBS}/old", None, 422),
    "a deleted monitor": ("DELETE", f"{API}/monitors/feed", None, 422),
    "a renamed monitor": ("PATCH", f"{API}/monitors/feed", {"name": "other"}, 422),
    "an edited calendar": ("PUT", CALENDAR, {"closed": ["2030-01-01"]}, 409),
    "a deleted calendar": ("DELETE", CALENDAR, None, 409),
}
"""Each request, with the status of the batch if the request comes first."""

ACCEPTED_AFTERWARDS = {"a renamed monitor", "an edited calendar"}


def stage_each_job(monkeypatch):
    """Give each job of a batch its own transactions."""
    for module in ("store.sql.changes.large_writes", "services.jobs.creation"):
        monkeypatch.setattr(f"tocsin.{module}.MAX_WRITE_COST", 1)
    monkeypatch.setattr(staged_batches, "SECTION_COST", 1)


async def prepare(api):
    """Create what ``NEW`` refers to."""
    await sql(api.store, "DELETE FROM nodes")
    await api.create(name="old")
    await api.ask("PUT", CALENDAR, json={}, status=201)
    await api.ask("PUT", f"{API}/monitors/feed", json={}, status=201)


async def names(store):
    return [view.job.name for view in await jobs(store)]


async def count_parts(store):
    query = "SELECT count(*) FROM job_batch_sections"
    return await store._db.read(lambda conn: conn.exec_driver_sql(query).scalar())
