"""Upgrades of a replicated cluster: migrations through the log, and restarts of its nodes."""

import asyncio
from contextlib import asynccontextmanager, closing
from types import SimpleNamespace

import pytest

from tests.integration.released.releases import RELEASES, read
from tests.simulation.replicated.acts import fact, facts, write
from tests.simulation.replicated.cluster import Cluster, scenario
from tests.support.store.copies import IDENTITY, entries, quick_folder, rows_of
from tocsin.api.runners import protocol
from tocsin.api.server.preset_response import PRESET_RESPONSE
from tocsin.domain.errors import SchemaMismatch
from tocsin.domain.formats import PREVIOUS_FORMAT
from tocsin.node.replication.routing import LeaderRouter
from tocsin.store import migrations
from tocsin.store.replicated.log import EntryKind, LogEntry
from tocsin.store.replicated.replica_file import ReplicaFile

OLD = "0005"
RELEASED = read(OLD, "sqlite.db")
COUNT_FAILURES = "UPDATE health SET failures = failures + 1 RETURNING failures"
"""Changes a column that was added with a default, in rows that are older than the column."""


@pytest.fixture
def old_copy(monkeypatch: pytest.MonkeyPatch) -> bytes:
    with quick_folder() as folder, monkeypatch.context() as patched:
        patched.setattr(migrations, "HEAD", OLD)
        with closing(ReplicaFile(folder / "old.db")) as copy:
            copy.path.write_bytes(RELEASED)
            copy.bootstrap(IDENTITY.id)
        return copy.path.read_bytes()


@pytest.mark.slow
@pytest.mark.parametrize("release", RELEASES)
@scenario
async def test_a_released_file_becomes_the_first_copy(cluster: Cluster, release: str) -> None:
    cluster.path("n1").write_bytes(read(release, "sqlite.db"))
    jobs = len(rows_of(cluster.path("n1"))["jobs"])
    for name in ("n1", "n2"):
        await cluster.start(name).opened
    assert (1,) in await write(await cluster.leader(), COUNT_FAILURES)
    assert len((await cluster.agreed())["jobs"]) == jobs > 0
    assert not cluster.taken_out


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["none", "failed commit"])
@scenario
async def test_old_programs_follow_a_migration_and_may_lead_after_it(
    cluster: Cluster, old_copy: bytes, fault: str
) -> None:
    await cluster.gather(file=old_copy, knows=OLD)
    cluster.planned += [(fault, name, "") for name in ("n2", "n3")]
    new = cluster.start("n3")
    await cluster.until(new.opened.done)
    assert (1,) in await write(await cluster.leader(), COUNT_FAILURES)
    assert (await cluster.agreed())["alembic_version"] == {("0048", None)}
    assert (await cluster.agreed())["tocsin_version"] == {(migrations.HEAD, PREVIOUS_FORMAT, None)}
    first, *later = (LogEntry.unpack(one.data) for one in entries(cluster.etcd))
    assert (first.kind, first.schema) == (EntryKind.SCHEMA, OLD)
    assert {one.schema for one in later} == {migrations.HEAD}

    new.kill()
    await cluster.start("n1", knows=OLD).opened
    await write(await cluster.leader(), fact("by an old program"))
    for name in ("n3", "n2", "n1"):
        await cluster.start(name).opened
    assert "by an old program" in facts(await cluster.agreed())
    assert not cluster.taken_out


@scenario
async def test_a_migration_that_fails_ends_its_node_and_changes_nothing(
    cluster: Cluster, old_copy: bytes
) -> None:
    old, _ = await cluster.gather(2, file=old_copy, knows=OLD)
    cluster.tamper("n2", "CREATE TABLE monitors (x)")
    before = rows_of(cluster.path("n2"))
    new = cluster.start("n2")
    with pytest.raises(SchemaMismatch, match="changed nothing"):
        await new.opened
    assert (new.rows, entries(cluster.etcd)) == (before, [])
    assert await cluster.leader() is old


@scenario
async def test_a_copy_that_cannot_follow_a_migration_takes_a_snapshot(
    cluster: Cluster, old_copy: bytes
) -> None:
    await cluster.gather(2, file=old_copy, knows=OLD)
    cluster.tamper("n1", "CREATE TABLE monitors (x)")
    await cluster.start("n2").opened
    await cluster.agreed()
    assert cluster.taken_out == [("n1", "its tables differ (table monitors already exists)")]


@scenario
async def test_a_stopping_follower_ends_a_forwarded_poll(cluster: Cluster) -> None:
    _, follower, _ = await cluster.gather()
    forwarded, statuses = asyncio.Event(), []

    @asynccontextmanager
    async def request_without_response(*_):
        forwarded.set()
        yield SimpleNamespace(read_headers=asyncio.Event().wait)

    async def app(scope, _receive, _send):
        statuses.append(scope[PRESET_RESPONSE].status_code)

    router = LeaderRouter(
        app,
        replica=follower.replica,
        wire=SimpleNamespace(request=request_without_response),
        peers=None,
        serves=lambda: False,
        forget_keys=None,
    )
    path = f"{protocol.PREFIX}/poll"
    scope = {"method": "POST", "scheme": "http", "path": path, "headers": []}
    scope |= {"raw_path": path.encode(), "query_string": b""}
    poll = asyncio.create_task(router(scope, asyncio.Event().wait, None))
    await forwarded.wait()
    follower.status.stopping = True
    follower.status.notify_waiters()
    await asyncio.wait_for(poll, 0.1)  # Virtual time.
    assert statuses == [503]
