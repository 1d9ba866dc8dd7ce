"""Notes on pauses, cancellations, acknowledgements and silences, and an incident's timeline."""

import pytest

from tests.api.access.callers import ADMIN, guarded
from tests.api.harness import EXECUTIONS, JOBS, serving
from tests.support.build import HOUR, MINUTE, SECOND
from tests.support.store.stores import STORES, InMemory, make_store
from tocsin.client import AsyncClient
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.instant import format_instant
from tocsin.services.alerts import incident_timeline
from tocsin.services.common.ids import Uuid7
from tocsin.store.port.alerts import Delivery

INCIDENT = "/api/v1/incidents/1"
MONITOR = "/api/v1/monitors/backup"
POOL = "/api/v1/pools/db"
YEARLY = {"cron": "0 0 1 1 *"}


@pytest.fixture
async def server():
    async with guarded(InMemory()) as made:
        yield made


@pytest.fixture(params=STORES)
async def any_server(request, tmp_path):
    store = make_store(request.param, tmp_path, inline=True)
    await store.open()
    try:
        async with guarded(store) as made:
            yield made
    finally:
        await store.close()


async def run(api, *names, ok=False):
    for name in names:
        await api.ask("POST", f"{JOBS}/{name}/trigger", status=202)
    api.clock.now += SECOND
    await api.run(ok=ok)


async def fail(api, **tags):
    """Create a job for each keyword, with its value as a tag, and let them all fail."""
    for name, tag in tags.items():
        await api.create(
            name=name, tags=[tag], schedule=YEARLY, overlap="allow", retry={"max_attempts": 1}
        )
    await run(api, *tags)


async def timeline(client, incident=INCIDENT):
    items = (await client.get(f"{incident}/timeline")).json()["items"]
    return [(one["summary"], one["by"], one["note"]) for one in items]


async def test_the_timeline_says_who_did_what_and_why(any_server):
    api, ana = any_server.api, await any_server.of(name="ana", role="operator")

    async def act(path, **body):
        api.clock.now += 2 * MINUTE
        response = await ana.post(path, json=body)
        assert (response.is_success, response.headers.get("tocsin-warning")) == (True, None)
        return response.json()

    await api.ask("PUT", "/api/v1/channels/ops", status=201, json={
        "kind": "webhook", "settings": {"url": "https://hooks.example/alerts"}
    })  # fmt: skip
    await api.create(name="unrelated", schedule=YEARLY)
    await fail(api, export="shop", payroll="finance")
    incident = await api.get(INCIDENT)
    for kind, error in (("opened", "no response"), ("opened", None), ("changed", None)):
        api.clock.now += SECOND
        await api.store.add_delivery(
            Delivery(
                id=Uuid7(api.clock)(), namespace="default", channel="ops", at=api.clock.now,
                notification_type=NotificationType(kind), incident_id=incident["id"],
                incident_number=1, duration=12, error=error,
            )
        )  # fmt: skip
    await act(f"{INCIDENT}/acknowledge", note="Looking <b>{now}</b>")
    (silence,) = (await act(f"{INCIDENT}/silence", duration="4h", note="Known outage"))["items"]
    await act(f"{JOBS}/unrelated/pause", note="Something else")
    await act(f"{JOBS}/unrelated/silence", duration="1h")
    triggered = await act(f"{JOBS}/export/trigger")
    await act(f"{EXECUTIONS}/{triggered['id']}/cancel", reason="Too early")
    await act(f"{INCIDENT}/retry", interval=0)
    await api.run(ok=False)
    api.clock.now += MINUTE
    await run(api, "export", ok=True)
    await act(f"{JOBS}/payroll/cancel", reason="Replaced by payroll-v2")
    await act(f"{JOBS}/export/pause", note="After the incident")
    await act(f"/api/v1/silences/{silence['name']}/end")

    viewer = await any_server.of(role="viewer")
    assert (await viewer.get("/api/v1/audit")).status_code == 403
    admin = (await api.get("/api/v1/audit", action="job.create"))["items"][0]["actor"]["name"]
    assert await timeline(viewer) == [
        ("export, payroll went down", None, None),
        ("Opened", None, None),
        ("Could not notify ops", None, None),
        ("Notified ops", None, None),
        ("Acknowledged", "ana", "Looking <b>{now}</b>"),
        ("Silenced export, payroll", "ana", "Known outage"),
        ("Triggered a run of export", "ana", None),
        ("Cancelled a run of export", "ana", "Too early"),
        ("Retried 2 runs of export, payroll", "ana", None),
        ("Triggered a run of export", admin, None),
        ("export recovered", None, None),
        ("Cancelled payroll", "ana", "Replaced by payroll-v2"),
        ("Closed", None, None),
        ("Ended the silence of export, payroll", "ana", None),
    ]
    assert (await api.get(f"{JOBS}/export/pause"))["pause"]["note"] == "After the incident"


async def test_a_key_limited_to_tags_sees_only_what_concerns_its_jobs(server):
    api = server.api
    await fail(api, payroll="finance", cleanup="ops")
    api.clock.now += MINUTE
    await api.ask("POST", f"{INCIDENT}/retry")
    for path in (f"{JOBS}/payroll", INCIDENT):
        await api.ask("POST", f"{path}/silence", status=201, json={"duration": "1h", "note": path})
    await api.ask("POST", f"{JOBS}/payroll/pause", json={"note": "Salaries are wrong"})
    # The same name in another namespace.
    other = {"Tocsin-Namespace": "other"}
    await api.ask("PUT", "/api/v1/silences/all", status=201, json={}, headers=other)

    assert [(what, note) for what, _, note in await timeline(await server.of(tags=["ops"]))] == [
        ("cleanup went down", None),
        ("Opened", None),
        ("Retried a run of cleanup", None),
        ("Silenced cleanup", INCIDENT),
    ]
    stranger = await server.of(tags=["shop"])
    assert (await stranger.get(f"{INCIDENT}/timeline")).status_code == 404
    await api.ask("GET", f"{INCIDENT}/timeline", status=404, headers=other)


async def test_a_closed_incident_shows_its_retries_and_silences_until_they_end(any_server):
    api = any_server.api
    await fail(api, job="shop")
    for _ in range(2):
        await run(api, "job")
    await api.ask("PUT", "/api/v1/silences/nights", status=201, json={})
    made = await api.ask("POST", f"{INCIDENT}/silence", status=201, json={"duration": "4h"})
    await api.ask("POST", f"{INCIDENT}/close", json={"note": "Fixed upstream"})
    api.clock.now += MINUTE
    await api.ask("POST", f"{INCIDENT}/retry")
    await api.ask("POST", f"{JOBS}/job/silence", status=201, json={"duration": "1h"})

    async def left():
        incident = await api.get(INCIDENT)
        return incident["unfinished_retries"], [one["name"] for one in incident["silences"]]

    name = made.json()["items"][0]["name"]
    assert await left() == (3, [name])
    await api.run(ok=True)
    assert await left() == (2, [name])
    api.clock.now += MINUTE
    await api.run(ok=True)
    await api.ask("POST", f"/api/v1/silences/{name}/end")
    assert await left() == (0, [])
    assert [(what, note) for what, _, note in await timeline(api.client)][-3:] == [
        ("Closed", "Fixed upstream"),
        ("Retried 3 runs of job", None),
        ("Ended the silence of job", None),
    ]


async def test_the_pool_of_a_job_is_in_the_timeline_of_those_who_may_read_pools(server):
    api = server.api
    client = AsyncClient("http://tocsin.test", key=ADMIN, http=api.client)
    await client.pools.put("db", concurrency=1)
    await fail(api, job="shop")
    await api.ask("PATCH", f"{JOBS}/job", json={"pool": "db"})
    await client.pools.pause("db", note="Overloaded")
    await client.pools.purge("db", note="Stale")
    assert [(what, note) for what, _, note in await timeline(api.client)][2:] == [
        ("Edited job", None),
        ("Paused the pool db", "Overloaded"),
        ("Purged the pool db", "Stale"),
    ]
    assert (await timeline(await server.of(tags=["shop"])))[-1][0] == "Edited job"


async def test_a_long_timeline_says_that_it_lacks_its_oldest_events(api, monkeypatch):
    monkeypatch.setattr(incident_timeline, "MAX_ENTRIES", 3)
    await fail(api, job="shop")
    assert not (await api.get(f"{INCIDENT}/timeline"))["truncated"]
    for note in "abcd":
        api.clock.now += SECOND
        await api.ask("POST", f"{INCIDENT}/acknowledge", json={"note": note})
    found = await api.get(f"{INCIDENT}/timeline")
    assert (found["truncated"], [one["note"] for one in found["items"][2:]]) == (True, list("bcd"))


@pytest.mark.parametrize("path", [f"{JOBS}/backup", MONITOR, POOL])
async def test_a_paused_resource_shows_who_paused_it_and_why(server, path):
    api, ana = server.api, await server.of(name="ana", role="operator")
    await api.create(name="backup")
    await api.ask("PUT", MONITOR, status=201, json={})
    await api.ask("PUT", POOL, status=201, json={"concurrency": 1})

    async def pause_after(action, **body):
        api.clock.now += MINUTE
        assert (await ana.post(f"{path}/{action}", json=body)).is_success
        return (await api.get(f"{path}/pause"))["pause"]

    first = await pause_after("pause", note=" Disk swap ")
    at = format_instant(api.clock.now)
    assert first == {"at": at, "by": "ana", "by_rule": False, "note": "Disk swap"}
    assert await pause_after("pause") == first
    assert (await pause_after("pause", note="Takes longer"))["note"] == "Takes longer"
    assert await pause_after("resume") is None
    assert (await pause_after("pause"))["note"] is None


@pytest.mark.parametrize(
    ("body", "note", "warning"),
    [
        ({"note": "a", "reason": "a"}, "a", None),
        ({"note": "a", "reason": "b"}, "a", 'ignored in the body: "reason"'),
        ({"note": 5}, None, 'ignored in the body: "note"; note must be a string'),
        (
            {"reason": "x" * 501},
            None,
            'ignored in the body: "reason"; reason must be at most 500 characters',
        ),
    ],
    ids=["same", "different", "number", "long"],
)
async def test_an_invalid_note_does_not_prevent_a_pause(api, body, note, warning):
    await api.create(name="job")
    response = await api.ask("POST", f"{JOBS}/job/pause", json=body)
    assert (await api.get(f"{JOBS}/job/pause"))["pause"]["note"] == note
    assert response.headers.get("tocsin-warning") == warning


async def test_the_client_sends_notes_and_reads_the_timeline(api):
    client = AsyncClient("http://tocsin.test", key="tcs_x", http=api.client)
    await api.ask("PUT", MONITOR, status=201, json={})
    for status in ("failed", "started"):
        await client.monitors.report("backup", status)
    api.clock.now += HOUR
    (incident,) = [one async for one in client.incidents.list(open=True)]
    assert incident.subjects == ("backup",)
    await client.incidents.acknowledge(1, note="a")
    await client.incidents.silence(1, "1h", note="b")
    await client.monitors.cancel("backup", note="c")
    await client.monitors.pause("backup", note="d")
    assert [(one.kind, one.note) for one in await client.incidents.timeline(incident.id)][2:] == [
        ("acknowledged", "a"),
        ("silenced", "b"),
        ("cancelled", "c"),
        ("paused", "d"),
        ("closed", None),
    ]

    await fail(api, job="shop")
    await client.incidents.close(2, note="e")
    execution = await client.jobs.trigger("job")
    for note in "fg":
        await client.executions.cancel(execution.id, note=note)
    await client.jobs.pause("job", note="h")
    await client.jobs.cancel("job", note="i")
    entries = (await api.get("/api/v1/audit"))["items"]
    notes = [(one["after"] or {}).get("note") for one in reversed(entries)]
    assert "".join(filter(None, notes)) == "acdefghi"


async def test_the_timeline_says_when_a_pause_ends(server):
    api = server.api
    await fail(api, export="shop")
    until = format_instant(api.clock.now + HOUR)
    await api.ask("POST", f"{JOBS}/export/pause", json={"until": until})
    events = (await api.get(f"{INCIDENT}/timeline"))["items"]
    assert [one["until"] for one in events if one["kind"] == "paused"] == [until]


async def test_a_new_job_with_a_deleted_ones_name_adds_nothing_to_its_timeline():
    async with serving(InMemory()) as api:
        for number in (1, 2):
            await api.create(name="sync", retry={"max_attempts": 1})
            await api.ask("POST", "/api/v1/jobs/sync/trigger", status=202)
            await api.run(ok=False)
            if number == 1:
                await api.ask("DELETE", "/api/v1/jobs/sync", status=204)
        assert (await api.client.post("/api/v1/incidents/2/retry")).json()["started"] == 1
        events = (await api.get("/api/v1/incidents/1/timeline"))["items"]
    assert "retried" not in [event["kind"] for event in events]


@pytest.mark.parametrize("silenced", ["export", "other"])
async def test_the_rename_of_a_silenced_job_is_only_an_edit_in_the_timeline(server, silenced):
    api = server.api
    await api.create(name="other", schedule=YEARLY)
    await fail(api, export="shop")
    await api.ask("POST", f"{JOBS}/{silenced}/silence", status=201, json={"duration": "1h"})
    before = await timeline(api.client)
    await api.ask("PATCH", f"{JOBS}/{silenced}", json={"name": "renamed"})
    after = [summary for summary, _, _ in await timeline(api.client)]
    edit = ["Edited"] if silenced == "export" else []
    assert [one.split()[0] for one in after] == [one[0].split()[0] for one in before] + edit
