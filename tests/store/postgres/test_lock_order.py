"""The PostgreSQL store of the conformance and API tests notices a wrong order of locks."""

import pytest

from tests.support import build
from tests.support.store import drive
from tests.support.store.stores import make_store
from tocsin.store.sql.alerts.signals import lock_incidents
from tocsin.store.sql.results import finished_runs


@pytest.mark.needs("postgres")
async def test_a_result_that_locks_incidents_early_fails_the_test(tmp_path, monkeypatch):
    store = make_store("postgres", tmp_path)
    await store.open()
    await drive.join(store)
    await drive.add(store, build.job())
    result = build.succeed(await drive.claim_one(store), build.NOW)
    monkeypatch.setattr(finished_runs, "advance_windows", lambda tx, _: lock_incidents(tx.conn))
    with pytest.raises(pytest.fail.Exception, match="health while it holds last_incident"):
        await drive.record(store, result)
    await store.close()
