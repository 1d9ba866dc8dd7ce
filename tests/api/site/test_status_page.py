"""What everybody may see of monitors, where that was switched on; and what Prometheus sees."""

import pytest

from tests.api.harness import Api, serving
from tests.support.build import HOUR, MINUTE
from tests.support.store.stores import InMemory, make_store
from tocsin.domain.monitors.deadlines import check_deadlines


async def with_monitors(api: Api) -> None:
    for name, title in (("import", "<b>Nightly</b> import"), ("backup", "")):
        await api.ask(
            "POST",
            "/api/v1/monitors",
            status=201,
            json={"name": name, "title": title, "schedule": {"every": "1h"}, "tags": ["night"]},
        )
    for name in ("import", "backup"):
        path = f"/api/v1/monitors/{name}/reports"
        await api.ask("POST", path, status=202, json={"status": "succeeded", "duration": "3s"})
    failed = {"status": "failed", "error": "secret of the owner"}
    await api.ask("POST", "/api/v1/monitors/import/reports", status=202, json=failed)


async def test_nothing_is_public_by_default(api: Api) -> None:
    await with_monitors(api)
    for path in ("/status", "/status/default", "/badge/default/import.svg"):
        await api.ask("GET", path, status=404)


async def test_the_status_page_shows_names_and_health_only() -> None:
    async with serving(InMemory(), public_status=("default",)) as api:
        await with_monitors(api)
        page = await api.ask("GET", "/status")
        assert "1 of 2 is down" in page.text
        assert "&lt;b&gt;Nightly&lt;/b&gt; import" in page.text
        assert "secret" not in page.text
        assert page.headers["content-security-policy"].startswith("default-src")
        await api.ask("GET", "/status/other", status=404)


@pytest.mark.parametrize(
    ("name", "word"), [("import", "down"), ("backup", "up"), ("tag:night", "down")]
)
async def test_a_badge_shows_the_health_of_a_monitor_or_tag(name: str, word: str) -> None:
    async with serving(InMemory(), public_status=("default",)) as api:
        await with_monitors(api)
        badge = await api.ask("GET", f"/badge/default/{name}.svg")
        assert badge.headers["content-type"] == "image/svg+xml"
        assert f": {word}</title>" in badge.text


async def test_a_monitor_name_takes_precedence_over_a_tag() -> None:
    async with serving(InMemory(), public_status=("default",)) as api:
        await with_monitors(api)
        await api.ask("PATCH", "/api/v1/monitors/import", json={"tags": ["backup"]})
        assert ": up</title>" in (await api.ask("GET", "/badge/default/backup.svg")).text
        assert ": down</title>" in (await api.ask("GET", "/badge/default/tag:backup.svg")).text


async def test_badges_are_available_as_json_and_for_shields() -> None:
    async with serving(InMemory(), public_status=("default",)) as api:
        await with_monitors(api)
        counts = {"status": "down", "total": 2, "grace": 0, "down": 1}
        assert await api.get("/badge/default/*.json") == counts
        shield = {"schemaVersion": 1, "label": "backup", "message": "up", "color": "success"}
        assert await api.get("/badge/default/backup.shields") == shield
        api.clock.now += HOUR + MINUTE
        late = {**shield, "message": "late", "color": "important"}
        assert await api.get("/badge/default/backup.shields") == late
        assert await api.get("/badge/default/backup.shields", states="2") == shield
        await api.ask("GET", "/badge/default/backup.png", status=422)


@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
async def test_a_monitor_that_never_reported_is_down_after_its_deadline(kind, tmp_path):
    store = make_store(kind, tmp_path)
    await store.open()
    async with serving(store, public_status=("default",)) as api:
        for name, every in (("hourly", "1h"), ("daily", "1d")):
            monitor = {"name": name, "schedule": {"every": every}, "tags": [name]}
            await api.ask("POST", "/api/v1/monitors", status=201, json=monitor)
        assert "Everything works" in (await api.ask("GET", "/status")).text
        api.clock.now += 2 * HOUR
        await api.store.check_monitors(check_deadlines, now=api.clock.now)
        assert "1 of 2 is down" in (await api.ask("GET", "/status")).text
        for name in ("hourly", "tag:hourly", "*"):
            assert (await api.get(f"/badge/default/{name}.json"))["status"] == "down"
            assert ": down<" in (await api.ask("GET", f"/badge/default/{name}.svg")).text
        for name in ("daily", "tag:daily"):
            assert (await api.get(f"/badge/default/{name}.json"))["status"] == "up"
    await store.close()


async def test_monitors_beyond_the_page_are_counted_and_have_badges(monkeypatch):
    monkeypatch.setattr("tocsin.api.site.status_page.MAX_ROWS", 1)
    async with serving(InMemory(), public_status=("default",)) as api:
        await with_monitors(api)
        page = (await api.ask("GET", "/status")).text
        assert "1 of 2 is down" in page
        assert "and 1 more" in page
        for name, total in (("backup", 1), ("tag:night", 2), ("*", 2)):
            assert (await api.get(f"/badge/default/{name}.json"))["total"] == total
        for path in ("default/other", "default/tag:other", "default/tag:", "shop/*", "shop/backup"):
            await api.ask("GET", f"/badge/{path}.json", status=404)


async def test_monitors_are_exposed_as_metrics(api: Api) -> None:
    await with_monitors(api)
    lines = (await api.ask("GET", "/api/v1/monitors:metrics")).text.splitlines()
    assert 'tocsin_monitor_up{health="down",monitor="import"} 0.0' in lines
    assert 'tocsin_monitor_duration_seconds{monitor="backup"} 3.0' in lines
    of_all = (await api.ask("GET", "/metrics")).text.splitlines()
    assert 'tocsin_monitors{health="down"} 1.0' in of_all
    api.clock.now += 3 * HOUR
    await api.store.check_monitors(check_deadlines, now=api.clock.now)
    of_all = (await api.ask("GET", "/metrics")).text.splitlines()
    assert 'tocsin_monitors{health="down"} 2.0' in of_all
