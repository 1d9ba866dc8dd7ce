"""Which edits, pauses and cancellations of a monitor are accepted."""

import pytest

from tests.api.access.callers import guarded
from tests.api.monitors.single_monitor import SYNC, ping_url, send, wait_until
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, HOUR, NOW
from tests.support.monitors.monitors import monitor
from tocsin.domain.instant import format_instant


@pytest.mark.parametrize(
    ("body", "field"),
    [({"name": "other"}, "name"), ({"shortest_run": "1m", "longest_run": "1m"}, "shortest_run")],
)
async def test_a_contradictory_definition_is_refused(api, body, field):
    assert [name for name, _ in await api.problems("PUT", SYNC, json=body)] == [field]
    await ping_url(api, name="sync", shortest_run="59s", longest_run="1m")


async def test_a_name_must_not_look_like_an_id(api):
    assert await api.problems("POST", "/api/v1/monitors", json={"name": monitor().id}) == [
        ("name", "pattern")
    ]


async def test_a_patch_merges_metadata(api):
    await ping_url(api, metadata={"kept": 1, "gone": 2})
    patched = await api.ask("PATCH", SYNC, json={"metadata": {"gone": None, "new": 3}})
    assert patched.json()["metadata"] == {"kept": 1, "new": 3}


async def test_a_pause_ends_at_the_last_future_time_that_was_given(api):
    await ping_url(api)
    for until, status in ((NOW + DAY, 200), (NOW + HOUR, 200), (NOW, 422)):
        await api.ask("POST", f"{SYNC}/pause", status=status, json={"until": format_instant(until)})
    assert (await wait_until(api, NOW + HOUR - 1))["health"] == "paused"
    assert (await wait_until(api, NOW + HOUR))["health"] == "unknown"


@pytest.mark.parametrize(
    ("role", "status", "grace"), [("editor", 202, "2m"), ("operator", 409, "1m")]
)
async def test_only_an_editors_report_redefines_the_monitor_of_another_key(
    store, role, status, grace
):
    async with guarded(store) as server:
        for name, sent in (("first", "1m"), ("second", "2m")):
            client = await server.of(name=name, role=role)
            response = await client.post(
                f"{SYNC}/reports", json={"status": "succeeded", "monitor": {"grace": sent}}
            )
        assert (response.status_code, (await server.api.get(SYNC))["grace"]) == (status, grace)


async def test_a_report_names_a_ping_id_that_it_cannot_change(api):
    await ping_url(api)
    response = await api.client.post(
        f"{SYNC}/reports",
        json={"status": "started", "error": "own", "monitor": {"ping_id": monitor().ping_id}},
    )
    assert response.json()["ignored_fields"] == ["monitor.ping_id"]
    assert [stored["error"] for stored in (await api.get(f"{SYNC}/reports"))["items"]] == ["own"]


@pytest.mark.parametrize(("fields", "slug"), [({}, "renamed"), ({"slug": "own"}, "own")])
async def test_a_rename_keeps_the_ping_url_and_a_chosen_slug(api, fields, slug):
    url = await ping_url(api, **fields)
    renamed = (await api.ask("PATCH", SYNC, json={"name": "renamed"})).json()
    assert (renamed["slug"], renamed["ping_url"]) == (slug, url)


async def test_a_limited_key_cannot_give_its_monitor_the_slug_or_tags_of_others(store):
    async with guarded(store) as server:
        await AlertDesk(store).monitor("payroll")
        await ping_url(server.api, tags=["ops"])
        client = await server.of(role="editor", tags=["ops"])
        assert (await client.patch(SYNC, json={"slug": "payroll"})).is_client_error
        assert (await client.patch(SYNC, json={"tags": ["finance"]})).is_client_error
        assert (await client.patch(SYNC, json={"slug": "free"})).is_success


async def test_a_monitor_keeps_settings_that_are_empty_or_zero_through_an_edit(api):
    durations = (
        "grace",
        "early",
        "clock_change_grace",
        "outage_wait",
        "reopen_within",
        "reopen_quiet",
    )
    fields = dict.fromkeys(durations, "0s") | {"channels": []}
    await ping_url(api)
    for patch in (fields, {"title": "Sync"}):
        assert fields.items() <= (await api.ask("PATCH", SYNC, json=patch)).json().items()


async def test_cancelling_one_run_leaves_the_others(api):
    await ping_url(api)
    for run in "ab":
        await send(api, "started", run=run)
    for run, status in (("a", 200), ("a", 409), ("b", 200)):
        await api.ask("POST", f"{SYNC}/cancel", status=status, params={"run": run})
