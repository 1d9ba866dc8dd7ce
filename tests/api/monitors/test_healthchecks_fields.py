"""Each field and parameter of the healthchecks.io API has an effect, or the response says not."""

from dataclasses import fields

import pytest

from tests.api.monitors.healthchecks import ALL, ask, make, ping, where
from tests.support.build import HOUR, MINUTE, NOW, SECOND
from tocsin.api.monitors.healthchecks_api import QUERY_PARAMETERS
from tocsin.domain.monitors.deadlines import check_deadlines
from tocsin.services.monitors.healthchecks_fields import EMAIL_FILTERS, CheckSpec, monitor_fields

RUN = "123e4567-e89b-12d3-a456-426614174000"
FILTER = {"filter_http_body": True}


async def add_channel(api, name):
    channel = {"kind": "webhook", "settings": {"url": "https://hooks.example/alerts"}}
    await api.ask("PUT", f"/api/v1/channels/{name}", status=201, json=channel)


async def status_after(api, check, wait):
    api.clock.now += wait
    await api.store.check_monitors(check_deadlines, now=api.clock.now)
    return (await ask(api, "GET", where(check)))["status"]


def pinged(end="", body="", *, wait=0):
    async def observe(api, check):
        await ping(api, check, end, content=body)
        return await status_after(api, check, wait)

    return observe


def listed(query):
    async def observe(api, _):
        return len((await ask(api, "GET", f"{ALL}?{query}"))["checks"])

    return observe


def shown(field):
    async def observe(api, _):
        return (await api.get("/api/v1/monitors"))["items"][0][field]

    return observe


async def started(api, check):
    await ping(api, check, content="GO")
    return (await ask(api, "GET", where(check)))["started"]


async def pinged_in_a_pause(api, check):
    await ask(api, "POST", f"{where(check)}/pause")
    return await pinged()(api, check)


async def pinged_by_get(api, check):
    await api.client.get(check["ping_url"])
    return await status_after(api, check, 0)


async def notified(api, check):
    await ping(api, check, "/fail")
    return (await api.get("/api/v1/incidents/1"))["channels"]


# The value, the other fields of the check, an observation, and its result without and with it.
EFFECTS = {
    "name": ("Backups", {}, shown("title"), "", "Backups"),
    "desc": ("nightly", {}, shown("description"), "", "nightly"),
    "slug": ("db", {}, listed("slug=db"), 0, 1),
    "tags": ("prod  db", {}, listed("tag=db"), 0, 1),
    "timeout": (60, {}, pinged(wait=2 * HOUR), "up", "down"),
    "grace": (60, {}, pinged("/start", wait=2 * MINUTE), "new", "down"),
    "schedule": ("*-*-* 02:00", {}, pinged(wait=3 * HOUR), "up", "down"),
    "tz": ("Europe/Berlin", {"schedule": "0 2 * * *"}, pinged(wait=2 * HOUR), "up", "down"),
    "manual_resume": (True, {}, pinged_in_a_pause, "up", "paused"),
    "methods": ("POST", {}, pinged_by_get, "up", "new"),
    "channels": ("night", {}, notified, ["ops"], ["night"]),
    "start_kw": ("BEGIN, GO", FILTER, started, False, True),
    "success_kw": ("OK", FILTER, pinged(body="OK"), "new", "up"),
    "failure_kw": ("ERROR", FILTER, pinged(body="ERROR"), "new", "down"),
    "filter_http_body": (True, {"failure_kw": "ERROR"}, pinged(body="ERROR"), "up", "down"),
    "filter_default_fail": (True, FILTER, pinged(), "new", "down"),
}


async def test_every_field_has_a_case(api):
    assert {field.name for field in fields(CheckSpec)} == {*EFFECTS, "unique"}
    check = await make(api)
    for name in check.keys() - EFFECTS.keys() - EMAIL_FILTERS.keys():
        changed = await ask(api, "POST", where(check), json={name: "other"})
        assert changed == {**check, "ignored_fields": [name]}


@pytest.mark.slow(except_for=["grace-create"])
@pytest.mark.parametrize("how", ["left out", "create", "update", "upsert"])
@pytest.mark.parametrize("name", EFFECTS)
async def test_a_field_has_an_effect(api, name, how):
    value, others, observe, without, expected = EFFECTS[name]
    for channel in ("ops", "night"):
        await add_channel(api, channel)
    check = await make(api, **others, **({name: value} if how == "create" else {}))
    if how == "update":
        check = await ask(api, "POST", where(check), json={name: value})
    elif how == "upsert":
        key = "slug" if name == "grace" else "grace"
        check = await make(api, 200, **{name: value, key: check[key]}, unique=[key])
    assert "ignored_fields" not in check
    assert await observe(api, check) == (without if how == "left out" else expected)


@pytest.mark.parametrize("name", EMAIL_FILTERS)
async def test_email_filters_are_rejected(api, name):
    for path in (where(await make(api)), ALL):
        found = await ask(api, "POST", path, 400, json={name: type(EMAIL_FILTERS[name])(1)})
        assert f"{name} is not supported" in found["error"]


@pytest.mark.parametrize(
    ("body", "ignored"),
    [
        ({"uuid": RUN, "status": "paused"}, ["status", "uuid"]),
        ({"schedule": "0 2 * * *", "timeout": 60}, ["timeout"]),
        ({"schedule": "12:00 Asia/Tokyo", "tz": "Europe/Riga"}, ["tz"]),
        ({"schedule": " ", "tz": "", "name": ""}, ["name", "schedule", "tz"]),
        ({"unique": ["name"]}, ["unique"]),
        ({"timeout": 60, "tz": "Europe/Riga", "desc": None, "api_key": "x"}, None),
    ],
)
async def test_a_field_without_an_effect_is_named(api, body, ignored):
    for path, status in ((where(await make(api)), 200), (ALL, 201)):
        assert (await ask(api, "POST", path, status, json=body)).get("ignored_fields") == ignored


async def test_fields_that_only_another_route_reads_are_named(api):
    check = await make(api, name="a")
    for end, body in (
        ("", {"unique": ["name"]}),
        ("/pause", {"until": "2027-01-01T00:00:00Z"}),
        ("/resume", {"tags": "new"}),
    ):
        changed = await ask(api, "POST", where(check) + end, json={**body, "name": "a"})
        assert changed["ignored_fields"] == list(body)
    assert (await ask(api, "POST", f"{where(check)}/pause", content="x"))["status"] == "paused"


@pytest.mark.parametrize(("before", "change"), [([], "OK"), (["OK"], "")])
async def test_success_keywords_leave_the_other_filter_fields_alone(api, before, change):
    monitor = {"name": "a", "failure_keywords": ["ERROR"], "success_keywords": before}
    await api.ask("POST", "/api/v1/monitors", status=201, json=monitor)
    (check,) = (await ask(api, "GET", ALL))["checks"]
    changed = await ask(api, "POST", where(check), json={"success_kw": change})
    assert changed == {**check, "success_kw": change}


async def test_success_keywords_keep_an_explicit_policy_for_unmatched_pings(api):
    monitor = {"name": "a", "success_keywords": ["done"], "unmatched": "succeed"}
    await api.ask("POST", "/api/v1/monitors", status=201, json=monitor)
    (check,) = (await ask(api, "GET", ALL))["checks"]
    await ask(api, "POST", where(check), json={"success_kw": "finished"})
    assert (await api.get("/api/v1/monitors/a"))["unmatched"] == "succeed"


# --- channels


@pytest.mark.parametrize("how", ["write back", "copy", "all of none"])
async def test_a_check_is_not_muted_by_accident(api, how):
    check = await make(api, **({"channels": "*"} if how == "all of none" else {}))
    await add_channel(api, "ops")
    if how != "all of none":
        path, status = (ALL, 201) if how == "copy" else (where(check), 200)
        check = await ask(api, "POST", path, status, json={**check, "desc": "new"})
        assert "channels" in check["ignored_fields"]
    assert await notified(api, check) == ["ops"]


async def test_a_check_can_be_muted(api):
    await add_channel(api, "ops")
    check = await make(api, channels="")
    assert "ignored_fields" not in check
    assert await notified(api, check) == []


# --- query parameters

QUERIES = {
    "tag": "other",
    "slug": "other",
    "start": NOW // SECOND + 120,
    "end": NOW // SECOND - 120,
    "seconds": 60,
}


@pytest.mark.parametrize(
    ("route", "name"), [(route, one) for route, names in QUERY_PARAMETERS.items() for one in names]
)
async def test_a_query_parameter_has_an_effect(api, route, name):
    check = await make(api)
    await ping(api, check)
    api.clock.now += HOUR
    path = route.format(version=3, check=check["uuid"]) + "/"
    response = await api.client.get(path, params={name: QUERIES[name], "namespace": "default"})
    assert response.json() in ([], {"checks": []})
    assert response.json() != await ask(api, "GET", path)
    assert "tocsin-warning" not in response.headers


async def test_an_unknown_query_parameter_gets_a_warning(api):
    one = where(await make(api))
    for method, path, valid in (
        ("GET", f"{ALL}?tags=prod", "tag, slug, namespace"),
        ("POST", f"{ALL}?tag=prod", "namespace"),
        ("GET", f"{one}/pings/?seconds=60", "namespace"),
    ):
        response = await api.client.request(method, path)
        assert response.is_success
        assert response.headers["tocsin-warning"].endswith(f"valid parameters are {valid}")


async def test_a_check_is_a_duplicate_only_if_all_its_unique_fields_match(api):
    for timeout, status in ((60, 201), (120, 201), (120, 200)):
        await make(api, status, name="sync", timeout=timeout, unique=["name", "timeout"])


@pytest.mark.parametrize("body", [{"unique": ["name", "desc"]}, {"timeout": 60.5}])
async def test_a_partly_valid_value_is_refused(api, body):
    await make(api, 400, **body)


@pytest.mark.parametrize(
    ("text", "kind", "zone"),
    [
        ("@daily", "cron", "Europe/Riga"),
        ("daily", "oncalendar", "Europe/Riga"),
        ("12:00 UTC", "oncalendar", "UTC"),
    ],
)
def test_a_short_schedule_is_recognized_and_its_own_zone_wins(text, kind, zone):
    assert monitor_fields(CheckSpec(schedule=text, tz="Europe/Riga"))["schedule"] == {
        kind: text,
        "timezone": zone,
    }


@pytest.mark.parametrize("text", ["0 3 * * *", "03:00"])
async def test_a_new_schedule_keeps_the_monitors_calendar(api, text):
    await api.ask("PUT", "/api/v1/calendars/office", status=201, json={})
    check, path = await make(api, name="sync"), "/api/v1/monitors/sync"
    await api.ask(
        "PATCH", path, json={"schedule": {"every": None, "cron": "0 2 * * *", "calendar": "office"}}
    )
    await ask(api, "POST", where(check), json={"schedule": text})
    assert (await api.get(path))["schedule"]["calendar"] == "office"


async def test_an_empty_slug_restores_the_default(api):
    check = await make(api, name="sync", slug="custom")
    assert (await ask(api, "POST", where(check), json={"slug": ""}))["slug"] == "sync"
