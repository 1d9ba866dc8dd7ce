"""Quick silences, the details of an incident, and the summary of namespaces."""

import pytest

from tests.api.access.callers import guarded
from tests.api.job_runs import fail, run
from tests.support.build import HOUR, MINUTE
from tests.support.store.stores import InMemory
from tocsin.domain.instant import format_instant
from tocsin.services.alerts import quick_silences

INCIDENT = "/api/v1/incidents/1"
HOUR_LONG = {"duration": "1h"}


@pytest.fixture
async def server():
    async with guarded(InMemory()) as made:
        yield made


@pytest.mark.slow
async def test_silence_and_retry_reach_more_jobs_than_an_incident_lists(server):
    names = [f"job-{number:03}" for number in range(101)]
    for name in names:
        await fail(server.api, name, "shop")
    operator = await server.of(name="ana", role="operator")
    created = (await operator.post(f"{INCIDENT}/silence", json=HOUR_LONG)).json()["items"]
    assert [name for one in created for name in one["when"]["names"]] == names
    assert {(one["active"], one["reason"]) for one in created} == {(True, "Silenced by ana")}
    await server.api.store.process_alerts(now=server.api.clock.now)
    assert (await server.api.get(INCIDENT))["suppressed"]
    assert (await operator.post(f"{INCIDENT}/retry")).json()["started"] == 101

    await operator.post(f"{INCIDENT}/close")
    closed = await server.api.get(INCIDENT)
    assert (len(closed["silences"]), closed["unfinished_retries"]) == (2, 101)
    events = (await server.api.get(f"{INCIDENT}/timeline"))["items"]
    assert "Silenced job-000, job-001, job-002 and 98 more" in [one["summary"] for one in events]

    for one in created * 2:
        ended = await operator.post(f"/api/v1/silences/{one['name']}/end")
        assert ended.json()["active"] is False
    assert (await server.api.get(INCIDENT))["silences"] == []


async def test_a_key_limited_to_tags_acts_on_its_own_jobs_only(server):
    await fail(server.api, "payroll", "finance")
    await fail(server.api, "cleanup", "ops")
    ids = {one["name"]: one["id"] for one in (await server.api.get(INCIDENT))["subjects"]}
    client = await server.of(role="operator", tags=["ops"])
    assert (await client.post("/api/v1/jobs/payroll/silence", json=HOUR_LONG)).status_code == 404
    (own,) = (await client.post(f"{INCIDENT}/silence", json=HOUR_LONG)).json()["items"]
    assert own["when"]["names"] == ["cleanup"]
    assert (await client.post(f"{INCIDENT}/retry")).json()["started"] == 1

    for path, status in ((INCIDENT, 403), ("/api/v1/jobs/payroll", 404)):
        made = await server.api.ask("POST", f"{path}/silence", status=201, json=HOUR_LONG)
        name = made.json()["items"][0]["name"]
        assert (await client.post(f"/api/v1/silences/{name}/end")).status_code == status
    active = await client.get("/api/v1/silences:active", params={"job": list(ids.values())})
    assert [one["subject_ids"] for one in active.json()["items"]] == [[ids["cleanup"]]] * 2
    assert (await client.post(f"/api/v1/silences/{own['name']}/end")).status_code == 200


async def test_an_operator_cannot_silence_for_long_or_end_other_silences(server):
    await fail(server.api, "payroll", "finance")
    await server.api.ask("PUT", "/api/v1/silences/maintenance", status=201, json={})
    operator = await server.of(role="operator")
    assert (await operator.post("/api/v1/silences/maintenance/end")).status_code == 409
    for path, body in (("silence", {"duration": "8d"}), ("retry", {"interval": "2m"})):
        response = await operator.post(f"{INCIDENT}/{path}", json=body)
        assert [one["field"] for one in response.json()["errors"]] == list(body)
    (silence,) = (await server.api.get(INCIDENT))["silences"]
    assert (silence["name"], silence["until"], silence["quick"]) == ("maintenance", None, False)


async def test_only_an_unchanged_quick_silence_can_be_ended(server):
    api, operator = server.api, await server.of(role="operator")
    await api.create(name="job")
    await api.ask("PUT", "/api/v1/silences/quick-fix", status=201, json={})
    assert (await operator.post("/api/v1/silences/quick-fix/end")).status_code == 409
    for change, status in (({}, 200), ({"ends_at": None}, 409)):
        (made,) = (await operator.post("/api/v1/jobs/job/silence", json=HOUR_LONG)).json()["items"]
        path = f"/api/v1/silences/{made['name']}"
        fields = {key: made[key] for key in ("when", "starts_at", "ends_at", "reason")}
        await api.ask("PUT", path, json=fields | change)
        assert (await operator.post(f"{path}/end")).status_code == status


@pytest.mark.slow
async def test_retries_that_do_not_fit_into_the_queue_are_counted_beforehand(server):
    api = server.api
    await api.create(name="job", overlap="skip", retry={"max_attempts": 1})
    for _ in range(13):
        await run(api, "job")
        api.clock.now += MINUTE

    async def retry(**body):
        result = (await api.ask("POST", f"{INCIDENT}/retry", json=body)).json()
        return result["found"], result["started"], result["left_out"]

    assert await retry(dry_run=True) == (13, 0, 2)
    assert await retry(interval=0) == (13, 11, 2)
    assert await retry() == (2, 0, 2)
    assert (await api.get("/api/v1/executions", state="skipped"))["items"] == []
    api.clock.now += MINUTE
    for _ in range(2):
        await api.run(ok=True)
    assert await retry() == (2, 1, 1)


async def test_a_recovery_that_is_reported_late_counts_with_its_own_time(server):
    api = server.api
    await api.ask("PUT", "/api/v1/monitors/backup", status=201, json={})
    began = api.clock.now
    api.clock.now += 5 * HOUR
    for status, at in (("failed", began + HOUR), ("succeeded", began + 3 * HOUR)):
        report = {"status": status, "at": format_instant(at)}
        await api.ask("POST", "/api/v1/monitors/backup/reports", status=202, json=report)
        await api.store.process_alerts(now=api.clock.now)
    assert (await api.get("/api/v1/reliability"))["current"]["time_to_recover_ms"] == 2 * HOUR


async def test_ended_quick_silences_make_room(server, monkeypatch):
    monkeypatch.setattr(quick_silences, "KEPT_SILENCES", 3)
    api = server.api
    await api.create(name="job")
    past = {"ends_at": format_instant(api.clock.now - HOUR)}
    await api.ask("PUT", "/api/v1/silences/maintenance", status=201, json=past)
    names = []
    for _ in range(4):
        made = await api.ask("POST", "/api/v1/jobs/job/silence", status=201, json={"duration": 60})
        names.append(made.json()["items"][0]["name"])
        api.clock.now += MINUTE
    kept = {one["name"] for one in (await api.get("/api/v1/silences"))["items"]}
    assert kept == {"maintenance", *names[2:]}


async def test_an_incident_has_the_last_success_and_edit(server):
    api = server.api
    job = await api.create(name="job", retry={"max_attempts": 1})
    api.clock.now += MINUTE
    await run(api, "job", ok=True)
    succeeded = (await api.get("/api/v1/executions"))["items"][0]["finished_at"]
    api.clock.now += MINUTE
    await run(api, "job")
    (subject,) = (await api.get(INCIDENT))["subjects"]
    assert subject["last_success_at"] == succeeded
    assert subject["definition_updated_at"] == job["updated_at"]


@pytest.mark.slow
async def test_statistics_belong_to_their_namespace(server):
    api = server.api
    await fail(api, "payroll", "finance")
    await api.ask("PUT", "/api/v1/monitors/backup?namespace=storage", status=201, json={})
    failing, healthy = (await api.get("/api/v1/namespaces:summary"))["items"]
    assert (failing["failed"], failing["open_incidents"], failing["monitors"]) == (1, 1, 0)
    assert (healthy["name"], healthy["failed"], healthy["incidents"]) == ("storage", 0, [])
    assert (await api.get("/api/v1/stats"))["recent"]["degraded"]
    assert not (await api.get("/api/v1/stats", namespace="storage"))["recent"]["degraded"]
    api.clock.now += 12 * MINUTE
    assert not (await api.get("/api/v1/stats"))["recent"]["degraded"]

    team = await server.of(namespace="storage")
    assert (await team.get("/api/v1/namespaces:summary")).json()["items"] == [healthy]
    execution = failing["incidents"][0]["subjects"][0]["execution_id"]
    for query in ("incident 1", "#1", "incident payroll", execution):
        assert len((await api.get("/api/v1/search", q=query))["items"]) == 1, query
        assert (await team.get("/api/v1/search", params={"q": query})).json()["items"] == []
