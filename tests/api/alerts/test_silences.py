"""Which silences are accepted, and which are in effect."""

import pytest

from tests.api.access.callers import guarded
from tests.api.monitors.single_monitor import SYNC, ping_url
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, HOUR, MINUTE, NOW, every
from tocsin.domain.instant import FOREVER, format_instant
from tocsin.engine.maintenance.retention import MonitorRetention

QUIET, TOMORROW = "/api/v1/silences/quiet", format_instant(NOW + DAY)


@pytest.mark.parametrize(
    ("body", "field"),
    [
        ({"starts_at": TOMORROW, "ends_at": TOMORROW}, "ends_at"),
        ({"recurring": {"every": "1d"}}, "duration"),
        ({"duration": "1h"}, "duration"),
        ({"recurring": {"at": TOMORROW}, "duration": "1h"}, "recurring.at"),
    ],
)
async def test_a_silence_with_contradictory_times_is_refused(api, body, field):
    assert [name for name, _ in await api.problems("PUT", QUIET, json=body)] == [field]


@pytest.mark.parametrize("enabled", [True, False])
async def test_only_an_enabled_silence_covers_an_incident(api, enabled):
    await api.ask("PUT", QUIET, status=201, json={"enabled": enabled})
    await AlertDesk(api.store).fail("sync")
    shown = await api.get("/api/v1/incidents/1")
    assert (shown["suppressed"], bool(shown["silences"])) == (enabled, enabled)


async def test_ending_a_silence_that_is_over_does_not_extend_it(api):
    await ping_url(api)
    [silence] = (await api.client.post(f"{SYNC}/silence", json={"duration": "1h"})).json()["items"]
    api.clock.now += DAY
    ended = await api.ask("POST", f"/api/v1/silences/{silence['name']}/end")
    assert ended.json()["ends_at"] == silence["ends_at"]


async def test_a_quick_silence_takes_a_note_or_a_reason(api):
    await ping_url(api)
    body = {"duration": "1h", "note": "deploy", "reason": "outage"}
    assert await api.problems("POST", f"{SYNC}/silence", json=body) == [("reason", "conflict")]


async def test_a_large_policy_follows_a_deletion_and_an_edit_of_a_calendar(api):
    async def ends():
        policy = (await api.store.refresh_policies())["default"]
        return {silence.name: silence.active_until(NOW + DAY) for silence in policy.silences}

    desk, bank = AlertDesk(api.store), "/api/v1/calendars/bank"
    for number in range(21):
        await desk.rule(f"rule-{number}")
    await desk.quiet("deploy")
    await api.ask("PUT", bank, status=201, json={})
    await api.ask(
        "PUT",
        QUIET,
        status=201,
        json={"recurring": {"cron": "0 0 * * *", "calendar": "bank"}, "duration": "1h"},
    )
    for _ in range(2):  # Only from the second reading on is the policy known to be large.
        assert await ends() == {"deploy": FOREVER, "quiet": NOW + DAY + HOUR}
    await api.ask("DELETE", "/api/v1/silences/deploy", status=204)
    await api.ask("PUT", bank, json={"closed": ["2026-01-02"]})
    assert await ends() == {"quiet": None}


async def test_an_incident_of_over_a_hundred_subjects_gets_several_silences(api):
    desk, names = AlertDesk(api.store), [f"shard-{number:03}" for number in range(102)]
    for name in names:
        await desk.monitor(name, schedule=every(MINUTE))
    await desk.wait(2 * MINUTE)
    created = await api.client.post("/api/v1/incidents/1/silence", json={"duration": "1h"})
    assert [silence["when"]["names"] for silence in created.json()["items"]] == [
        names[:100],
        names[100:],
    ]


async def quick_silence(api, duration):
    return await api.client.post(f"{SYNC}/silence", json={"duration": duration})


async def test_a_quick_silence_lasts_from_a_minute_to_a_week(api):
    await ping_url(api)
    for duration, status in (("59s", 422), ("1m", 201), ("7d", 201), ("7d1s", 422)):
        assert (await quick_silence(api, duration)).status_code == status


async def test_a_quick_silence_of_a_monitor_spares_the_job_of_the_same_name(api):
    await ping_url(api)
    namesake = await api.create(name="sync")
    await quick_silence(api, "1h")
    assert (await api.get("/api/v1/silences:active", job=namesake["id"]))["items"] == []


async def test_a_closed_incident_shows_the_quick_silences_that_it_left_longest_first(api):
    await AlertDesk(api.store).fail("sync")
    await api.ask("PUT", QUIET, status=201, json={})
    for duration in ("1h", "1d"):
        await quick_silence(api, duration)
    await api.ask("POST", "/api/v1/incidents/1/close")
    api.clock.now += MINUTE
    await quick_silence(api, "2d")
    left = (await api.get("/api/v1/incidents/1"))["silences"]
    assert [silence["until"] for silence in left] == [TOMORROW, format_instant(NOW + HOUR)]


async def test_a_limited_key_sees_only_the_silences_of_its_own_monitors(store):
    desk = AlertDesk(store)
    ids = [(await desk.monitor(tag, tags=(tag,))).id for tag in ("finance", "ops")]
    await desk.quiet()
    async with guarded(store) as server:
        client = await server.of(tags=["ops"])
        active = await client.get("/api/v1/silences:active", params={"monitor": ids})
        assert [silence["subject_ids"] for silence in active.json()["items"]] == [ids[1:]]


@pytest.mark.parametrize(
    ("trusted", "kept"), [(True, ["endless", "recent"]), (False, ["endless", "old", "recent"])]
)
async def test_retention_deletes_old_silences_of_any_namespace_if_the_clock_is_trusted(
    api, trusted, kept
):
    for name, end in {"endless": None, "old": format_instant(NOW), "recent": TOMORROW}.items():
        await api.ask(
            "PUT", f"/api/v1/silences/{name}?namespace=shop", status=201, json={"ends_at": end}
        )
    await MonitorRetention(store=api.store, keep=DAY, trusts=lambda _: trusted).step(NOW + 2 * DAY)
    listed = await api.get("/api/v1/silences", namespace="shop")
    assert [silence["name"] for silence in listed["items"]] == kept
