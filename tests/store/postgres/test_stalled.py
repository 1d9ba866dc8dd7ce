"""A node that is cut off in the middle of a statement, where no timeout of PostgreSQL applies."""

import asyncio
from contextlib import closing

import psycopg
import pytest

from tests.store.postgres.conftest import Sql
from tests.support.build import NOW
from tests.support.processes.process import WAIT_TIMEOUT
from tests.support.store.drive import join
from tocsin.store.postgres import PostgresStore, statements
from tocsin.store.postgres.queries import NODE_EXISTS

pytestmark = pytest.mark.needs("postgres")


async def test_it_is_revoked_although_its_session_locks_its_row(
    store: PostgresStore, url: str, sql: Sql, monkeypatch: pytest.MonkeyPatch
) -> None:
    await join(store, "cut-off", "other")
    sql("UPDATE nodes SET lease_until = 0 WHERE incarnation = 'cut-off'")
    with closing(psycopg.connect(url)) as stalled, psycopg.connect(url) as bystander:
        bystander.execute(NODE_EXISTS, ["other"])
        stalled.execute(NODE_EXISTS, ["cut-off"])
        # Parse arrives; Bind, Execute and Sync never do.
        stalled.pgconn.enter_pipeline_mode()
        stalled.pgconn.send_prepare(b"", b"SELECT 1")
        stalled.pgconn.flush()
        monkeypatch.setattr(statements, "STALLED_AFTER", 3_600)
        assert not await store.revoke_expired_leases(now=NOW, by="other")
        monkeypatch.setattr(statements, "STALLED_AFTER", 0)
        async with asyncio.timeout(WAIT_TIMEOUT):
            while not (revoked := await store.revoke_expired_leases(now=NOW, by="other")):
                await asyncio.sleep(0.01)
        assert [one.incarnation for one in revoked] == ["cut-off"]
        bystander.execute("SELECT 1")
