"""Pause, outage and silence periods in the API."""

from typing import Any

from tests.api.harness import JOBS, Api
from tests.support.build import HOUR, MINUTE, NOW
from tocsin.domain.instant import format_instant

BANDS = "/api/v1/timeline/bands"


async def bands(api: Api, **params: Any) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = (await api.get(BANDS, **params))["items"]
    return found


async def test_a_pause_period_names_its_actor(api: Api) -> None:
    job = await api.create(name="import")
    await api.create(name="other")
    await api.ask("POST", f"{JOBS}/import/pause")
    api.clock.now += HOUR
    (lasting,) = await bands(api)
    assert lasting == {
        "kind": "pause",
        "since": format_instant(NOW),
        "until": None,
        "job_id": job["id"],
        "job_name": "import",
        "by": "anonymous",
        "name": None,
        "when": None,
        "reason": "",
    }
    await api.ask("POST", f"{JOBS}/import/resume")
    api.clock.now += MINUTE
    (over,) = await bands(api, job="import")
    assert over["until"] == format_instant(NOW + HOUR)
    assert await bands(api, job="other") == []
    assert await bands(api, since=format_instant(NOW + HOUR)) == []


async def test_an_outage_concerns_every_job(api: Api) -> None:
    await api.create(name="import")
    await api.store.record_availability(NOW, gap=MINUTE)
    api.clock.now += HOUR
    await api.store.record_availability(api.clock.now, gap=MINUTE)
    (outage,) = await bands(api, job="import")
    assert (outage["kind"], outage["since"]) == ("outage", format_instant(NOW))
    assert outage["until"] == format_instant(NOW + HOUR)


async def test_a_silence_applies_only_to_its_subjects(api: Api) -> None:
    await api.create(name="import", tags=["nightly"])
    await api.create(name="other")
    silence = {"when": {"tags": ["nightly"]}, "reason": "new disks"}
    await api.ask("PUT", "/api/v1/silences/disks", status=201, json=silence)
    api.clock.now += HOUR
    (found,) = await bands(api, job="import")
    assert (found["name"], found["reason"], found["until"]) == ("disks", "new disks", None)
    assert found["when"] == {"kinds": [], "names": [], "tags": ["nightly"]}
    assert await bands(api, job="other") == []


async def test_a_periods_query_is_bounded(api: Api) -> None:
    later = {"params": {"since": format_instant(NOW + HOUR)}}
    assert await api.problems("GET", BANDS, **later) == [("since", "out_of_range")]
    await api.ask("GET", BANDS, status=404, params={"job": "nobody"})


async def test_a_monitor_has_its_own_pauses_and_silences(api: Api) -> None:
    for name in ("backup", "other"):
        await api.ask("POST", "/api/v1/monitors", status=201, json={"name": name})
    await api.ask("PUT", "/api/v1/silences/s", status=201, json={"when": {"names": ["backup"]}})
    for verb in ("pause", "resume"):
        api.clock.now += HOUR
        await api.ask("POST", f"/api/v1/monitors/backup/{verb}")
    silence, pause = await bands(api, monitor="backup")
    assert (silence["name"], pause["by"]) == ("s", "anonymous")
    assert pause["until"] == format_instant(NOW + 2 * HOUR)
    assert await bands(api, monitor="other") == []


async def test_a_short_outage_concerns_only_monitors_that_say_so(api: Api) -> None:
    for one in ({"name": "usual"}, {"name": "keen", "outage_after": "10s"}):
        await api.ask("POST", "/api/v1/monitors", status=201, json=one)
    for _ in range(2):
        await api.store.record_availability(api.clock.now, gap=10_000)
        api.clock.now += 20_000
    assert [one["kind"] for one in await bands(api, monitor="keen")] == ["outage"]
    assert await bands(api, monitor="usual") == await bands(api) == []


async def test_a_recurring_silence_is_shown_only_between_its_start_and_end(api):
    def at(minute):
        return format_instant(NOW + minute * MINUTE)

    silence = {"recurring": {"cron": "0 * * * *"}, "duration": "30m"}
    silence |= {"starts_at": at(130), "ends_at": at(200)}
    await api.ask("PUT", "/api/v1/silences/quiet", status=201, json=silence)
    api.clock.now += 6 * HOUR
    periods = sorted((one["since"], one["until"]) for one in await bands(api))
    assert periods == [(at(130), at(150)), (at(180), at(200))]


async def test_adjacent_recurrences_are_one_period_and_a_disabled_silence_has_none(api):
    silence = {"recurring": {"cron": "0 1,2 * * *"}, "duration": "1h"}
    for name, enabled in (("on", True), ("off", False)):
        await api.ask(
            "PUT", f"/api/v1/silences/{name}", status=201, json=silence | {"enabled": enabled}
        )
    api.clock.now += 6 * HOUR
    assert [(band["name"], band["until"]) for band in await bands(api)] == [
        ("on", format_instant(NOW + 3 * HOUR))
    ]
