"""``tocsin doctor`` finds the jobs that 0.4.0 stored in another namespace than their creator's."""

import pytest
from sqlalchemy import delete, update

from tests.api.harness import JOBS, serving
from tocsin.node.doctor.namespaces import check_namespaces
from tocsin.store.sql.access.tables import audit
from tocsin.store.sql.jobs.tables import jobs

URL = "https://red.example.com/"
IN_HEADER = {"url": URL, "headers": {"Authorization": "Bearer {{ secret.TOKEN }}"}}
IN_TEXT = {"url": URL, "body_text": "key={{ secret.TOKEN }}"}


@pytest.fixture
async def blue(store, monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.common.scans.SCAN_LIMIT", 2)
    async with serving(store, headers={"Tocsin-Namespace": "blue"}) as api:
        await rotate(api, "TOKEN")
        await rotate(api, "OTHER")
        yield api


async def rotate(api, name):
    api.clock.now += 1
    body = {"value": f"value {api.clock.now}", "in_body": True}
    (await api.client.put(f"/api/v1/secrets/{name}", json=body)).raise_for_status()


async def misplace(api, target):
    job = await api.create(name="send", target=target)
    for name in ("own", "other", "third"):
        await api.create(name=name, target=target)
    await execute(api, update(audit).filter_by(subject_id=job["id"]).values(namespace="red"))
    api.clock.now += 1
    return job


async def execute(api, statement):
    await api.store._db.write(lambda conn: conn.execute(statement).rowcount)


async def list_findings(api):
    return [str(finding) for finding in (await check_namespaces(api.store)).findings]


@pytest.mark.slow(except_for=["sqlite"])
async def test_a_misplaced_job_is_reported_until_it_is_deleted_and_its_secrets_rotated(blue):
    await misplace(blue, IN_TEXT)
    await rotate(blue, "TOKEN")  # Too early: the job would send the new value.
    (finding,) = await list_findings(blue)
    assert "stored jobs in blue that were created by anonymous in red: send;" in finding
    assert "`tocsin jobs delete NAME --namespace blue`" in finding
    assert finding.endswith("of blue, whose current values may have been sent: TOKEN")

    blue.clock.now += 1
    await blue.ask("DELETE", f"{JOBS}/send", status=204)
    (finding,) = await list_findings(blue)
    assert ("jobs delete" in finding, finding.endswith(": TOKEN")) == (False, True)
    assert "send (deleted)" in finding

    await rotate(blue, "TOKEN")
    assert await list_findings(blue) == []
    assert "used TOKEN [blue]" in (await check_namespaces(blue.store)).detail


@pytest.mark.parametrize(("target", "names"), [(IN_HEADER, "TOKEN"), (IN_TEXT, "OTHER, TOKEN")])
async def test_the_secrets_are_named_after_an_edit_and_after_retention(blue, target, names):
    job = await misplace(blue, target)
    await blue.ask("PUT", f"{JOBS}/send", json={"target": {"log": "whose job is this?"}})
    (edited,) = await list_findings(blue)

    await blue.ask("DELETE", f"{JOBS}/send", status=204)
    await execute(blue, delete(jobs).filter_by(id=job["id"]))
    (removed,) = await list_findings(blue)

    assert [finding.rpartition(": ")[2] for finding in (edited, removed)] == [names, names]


async def test_a_search_that_runs_out_of_time_is_not_reported_as_ok(blue, monkeypatch):
    await misplace(blue, IN_HEADER)
    monkeypatch.setattr("tocsin.node.doctor.namespaces.SCAN_TIMEOUT", 0)
    assert (await check_namespaces(blue.store)).status == "skipped"
