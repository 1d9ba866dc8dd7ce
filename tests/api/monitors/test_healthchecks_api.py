"""The management API of healthchecks.io: each call and each field that it documents."""

import hashlib
from collections.abc import AsyncIterator
from uuid import UUID

import pytest

from tests.api.access.callers import Guarded, guarded
from tests.api.harness import Api, serving
from tests.api.monitors.healthchecks import ALL, ask, make, ping, where
from tests.support.build import HOUR, MINUTE, SECOND
from tests.support.store.stores import InMemory
from tocsin.store.port import Store

BACKUPS = {"name": "Backups", "tags": "prod www", "timeout": 3600, "grace": 60}


# --- making and changing ------------------------------------------------------------------------


@pytest.mark.parametrize("version", [1, 2, 3])
async def test_a_new_check_has_every_documented_field(api: Api, version: int) -> None:
    made = await make(api, version=version, **BACKUPS)
    uuid = UUID(made["ping_url"].rpartition("/")[2])
    url = f"http://tocsin.test/api/v{version}/checks/{uuid}"
    assert made == {
        "name": "Backups",
        "slug": "backups",
        "tags": "prod www",
        "desc": "",
        "grace": 60,
        "n_pings": 0,
        "status": "new",
        "started": False,
        "uuid": str(uuid),
        "last_ping": None,
        "next_ping": None,
        "manual_resume": False,
        "methods": "",
        "start_kw": "",
        "success_kw": "",
        "failure_kw": "",
        "filter_subject": False,
        "filter_body": False,
        "filter_http_body": False,
        "filter_default_fail": False,
        "subject": "",
        "subject_fail": "",
        "ping_url": f"http://tocsin.test/ping/{uuid}",
        "update_url": url,
        "pause_url": f"{url}/pause",
        "resume_url": f"{url}/resume",
        "channels": "",
        "timeout": 3600,
    }
    assert await ask(api, "GET", url) == made
    assert await ask(api, "GET", f"/api/v{version}/checks/") == {"checks": [made]}


async def test_a_check_is_a_monitor(api: Api) -> None:
    await make(api, name="Dätenbank Backup!", desc="~/db-backup.sh", schedule="15 5 * * *")
    monitor = await api.get("/api/v1/monitors/datenbank-backup")
    assert (monitor["title"], monitor["description"]) == ("Dätenbank Backup!", "~/db-backup.sh")
    assert (monitor["schedule"]["cron"], monitor["schedule"]["timezone"]) == ("15 5 * * *", "UTC")
    assert (monitor["grace"], monitor["longest_run"]) == ("1h", "1h")


async def test_a_check_without_fields_has_the_defaults(api: Api) -> None:
    made = await make(api)
    assert (made["timeout"], made["grace"]) == (86_400, 3_600)


async def test_a_schedule_wins_over_a_timeout(api: Api) -> None:
    made = await make(api, timeout=300, schedule="0,30 * * * *", tz="Europe/Riga")
    assert (made["schedule"], made["tz"]) == ("0,30 * * * *", "Europe/Riga")
    assert "timeout" not in made


async def test_slugs_are_made_of_names_before_version_3(api: Api) -> None:
    first = await make(api, version=1, name="Database  Bäckup")
    assert (await make(api, version=1, name="Third", slug="mine"))["slug"] == "mine"
    assert first["slug"] == "database-backup"
    renamed = await ask(api, "POST", where(first), json={"name": "Other"})
    assert renamed["slug"] == "other"
    third = await make(api, name="Database Backup", slug="my_slug")
    assert third["slug"] == "my_slug"
    assert (await ask(api, "POST", where(third), json={"name": "New"}))["slug"] == "my_slug"


async def test_an_update_changes_only_what_it_names(api: Api) -> None:
    made = await make(api, schedule="15 5 * * *", **{**BACKUPS, "timeout": None})
    changed = await ask(api, "POST", where(made), json={"desc": "nightly", "tz": "Asia/Jakarta"})
    assert changed == {**made, "desc": "nightly", "tz": "Asia/Jakarta"}
    changed = await ask(api, "POST", where(made), json={"timeout": 600, "tags": ""})
    assert (changed["timeout"], changed["tags"], changed["desc"]) == (600, "", "nightly")
    assert await ask(api, "POST", where(made), json={}) == changed


@pytest.mark.parametrize("version", [1, 3])
@pytest.mark.parametrize(
    "schedule",
    [None, {"every": "30s"}, {"cron": "0 2 * * *", "jitter": "5m"}, {"oncalendar": "daily"}],
)
async def test_writing_a_check_back_changes_nothing(api, schedule, version):
    body = {"name": "a.b", "schedule": schedule, "longest_run": "5h", "failure_keywords": ["a, b"]}
    before = (await api.ask("POST", "/api/v1/monitors", status=201, json=body)).json()
    (check,) = (await ask(api, "GET", f"/api/v{version}/checks/"))["checks"]
    await ask(api, "POST", where(check), json={**check, "desc": "new"})
    assert await api.get("/api/v1/monitors/a.b") == {**before, "description": "new", "version": 2}


async def test_a_new_schedule_keeps_the_time_zone_unless_it_names_one(api):
    made = await make(api, timeout=60, tz="Europe/Riga")
    for schedule in ("0 2 * * *", "Mon..Fri 08:30"):
        changed = await ask(api, "POST", where(made), json={"schedule": schedule})
        assert (changed["schedule"], changed["tz"]) == (schedule, "Europe/Riga")
    assert (await make(api, schedule="12:00 Asia/Tokyo", tz="UTC"))["tz"] == "Asia/Tokyo"


async def test_keywords_apply_while_the_filter_is_on(api):
    made = await make(api, start_kw="GO", success_kw="OK,DONE", failure_kw="ERROR")
    for change, expected in (
        ({}, "success success success success"),
        ({"filter_http_body": True}, "start success fail ign"),
        ({"filter_default_fail": True}, "start success fail fail"),
        ({"failure_kw": ""}, "start success success fail"),
        ({"filter_http_body": False}, "success success success success"),
    ):
        assert (await ask(api, "POST", where(made), json=change)).items() >= change.items()
        for body in ("GO", "GO DONE", "OK ERROR", "error"):
            await ping(api, made, content=body)
        pings = (await ask(api, "GET", f"{where(made)}/pings/"))["pings"]
        assert " ".join(one["type"] for one in pings[3::-1]) == expected


async def test_a_body_may_be_sent_as_a_form_as_their_examples_do(api: Api) -> None:
    headers = {"content-type": "application/x-www-form-urlencoded"}
    content = b'{"name": "Backups", "api_key": "x", "color": "red"}'
    made = await ask(api, "POST", ALL, 201, content=content, headers=headers)
    assert made["name"] == "Backups"


@pytest.mark.parametrize(
    ("body", "error"),
    [
        ({"name": 1}, "name is not a string"),
        ({"name": "x" * 101}, "name is too long"),
        ({"timeout": "60"}, "timeout is not a number"),
        ({"timeout": 59}, "timeout is too small"),
        ({"grace": 31_536_001}, "grace is too large"),
        ({"grace": True}, "grace is not a number"),
        ({"methods": "GET"}, "methods has unexpected value"),
        ({"manual_resume": "no"}, "manual_resume is not a boolean"),
        ({"unique": "name"}, "unique is not an array"),
        ({"unique": ["desc"]}, "an item in 'unique' has unexpected value"),
        ({"slug": "Not A Slug"}, "slug does not match pattern"),
        ({"methods": []}, "methods has unexpected value"),
        ({"filter_http_body": 1}, "filter_http_body is not a boolean"),
        (
            {"filter_body": True},
            "filter_body is not supported: there are no pings by email; use filter_http_body",
        ),
        ([], "is not an object"),
    ],
)
async def test_a_rejected_request_is_explained(api: Api, body: object, error: str) -> None:
    found = await ask(api, "POST", ALL, 400, json=body)
    assert found["error"] == f"json validation error: {error}"
    assert await ask(api, "GET", ALL) == {"checks": []}


@pytest.mark.parametrize("field", [{"schedule": "every day"}, {"schedule": "* * * * *", "tz": "X"}])
async def test_an_invalid_schedule_is_refused(api: Api, field: dict[str, str]) -> None:
    assert "schedule." in (await ask(api, "POST", ALL, 400, json=field))["error"]


@pytest.mark.parametrize("content", [b"{", b"name=Backups", b"\xff"])
async def test_a_body_that_is_no_json_is_refused(api: Api, content: bytes) -> None:
    assert "not JSON" in (await ask(api, "POST", ALL, 400, content=content))["error"]


# --- upsert -------------------------------------------------------------------------------------


@pytest.mark.parametrize("field", ["name", "slug", "tags", "timeout", "grace"])
async def test_a_check_that_matches_the_unique_fields_is_updated(api: Api, field: str) -> None:
    other = {"name": "Other", "slug": "other", "tags": "prod", "timeout": 60, "grace": 120}
    await make(api, **other)
    given = {**BACKUPS, "slug": "backups"}
    first = await make(api, **given)
    again = await make(api, 200, **{**other, "desc": "new", field: given[field]}, unique=[field])
    assert (again["ping_url"], again["desc"]) == (first["ping_url"], "new")
    assert len((await ask(api, "GET", ALL))["checks"]) == 2


async def test_without_unique_fields_a_new_check_is_created(api: Api) -> None:
    await make(api, **BACKUPS)
    second = await make(api, **BACKUPS)
    assert second["name"] == "Backups"
    await make(api, timeout=3600, unique=["name", "timeout"])
    names = [one["name"] for one in (await api.get("/api/v1/monitors"))["items"]]
    assert names == ["backups", "backups-2", "check"]


# --- finding ------------------------------------------------------------------------------------


async def test_checks_are_found_by_tags_and_slug(api: Api) -> None:
    await make(api, name="a", tags="foo bar")
    await make(api, name="b", tags="foo", slug="same")
    await make(api, name="c", tags="foobar", slug="same")

    async def names(query: str) -> list[str]:
        return [one["name"] for one in (await ask(api, "GET", ALL + query))["checks"]]

    assert await names("?tag=foo") == ["a", "b"]
    assert await names("?tag=foo&tag=bar") == ["a"]
    assert await names("?slug=same") == ["b", "c"]
    assert await names("?slug=same&tag=foo&color=red") == ["b"]
    assert await names("?tag=nothing") == []


@pytest.mark.parametrize("ref", [str(UUID(int=7)), "f" * 40, "nothing", "backups"])
async def test_an_unknown_check_is_not_found(api: Api, ref: str) -> None:
    await make(api, **BACKUPS)
    for method, path in (
        ("GET", ref),
        ("POST", ref),
        ("DELETE", ref),
        ("POST", f"{ref}/pause"),
        ("GET", f"{ref}/pings/"),
        ("GET", f"{ref}/flips/"),
    ):
        assert await ask(api, method, ALL + path, 404) == {"error": "not found"}


async def test_there_is_no_fourth_version(api: Api) -> None:
    assert await ask(api, "GET", "/api/v4/checks/", 404) == {"error": "not found"}


# --- what happened ------------------------------------------------------------------------------


async def test_a_status_follows_from_pings_and_silence(api: Api) -> None:
    made = await make(api, timeout=3600, grace=600)

    async def look(version: int = 3) -> tuple[str, bool | None]:
        path = where(made).replace("v3", f"v{version}")
        found = await ask(api, "GET", path)
        return found["status"], found.get("started")

    assert await look() == ("new", False)
    await ping(api, made, "/start")
    assert (await look(), await look(1)) == (("new", True), ("started", True))
    api.clock.now += 5 * SECOND
    await ping(api, made)
    found = await ask(api, "GET", where(made))
    assert (found["status"], found["n_pings"], found["last_duration"]) == ("up", 2, 5)
    assert found["last_ping"] == "2026-01-01T00:00:05+00:00"
    assert found["next_ping"] == "2026-01-01T01:00:05+00:00"
    api.clock.now += HOUR + MINUTE
    assert await look() == ("grace", False)
    await ping(api, made, "/start")
    assert await look() == ("grace", True)
    await ping(api, made, "/fail")
    assert (await ask(api, "GET", where(made)))["next_ping"] is None
    await ping(api, made, "/start")
    assert (await look(), await look(1)) == (("down", True), ("started", True))


async def test_a_paused_check_goes_on_with_its_next_ping(api: Api) -> None:
    made = await make(api, **BACKUPS)
    assert (await ask(api, "POST", f"{where(made)}/pause", data={}))["status"] == "paused"
    await ping(api, made)
    assert (await ask(api, "GET", where(made)))["status"] == "up"


async def test_a_check_with_a_manual_resume_stays_paused(api: Api) -> None:
    made = await make(api, manual_resume=True, methods="POST")
    assert (made["manual_resume"], made["methods"]) == (True, "POST")
    await ask(api, "POST", f"{where(made)}/pause")
    await ping(api, made)
    assert (await ask(api, "GET", where(made)))["status"] == "paused"
    assert (await ask(api, "POST", f"{where(made)}/resume"))["status"] == "new"
    assert await ask(api, "POST", f"{where(made)}/resume", 409) == {"error": "check is not paused"}


async def test_deleting_a_check_returns_it(api: Api) -> None:
    made = await make(api, **BACKUPS)
    assert await ask(api, "DELETE", where(made)) == made
    await ask(api, "GET", where(made), 404)


async def test_pings_are_listed_with_their_details(api: Api) -> None:
    made = await make(api, **BACKUPS)
    run = "123e4567-e89b-12d3-a456-426614174000"
    await ping(api, made, f"/start?rid={run}")
    api.clock.now += 2_896
    await ping(api, made, f"?rid={run}", content=b"all is well")
    await ping(api, made, "/3")
    await ping(api, made, "/log")
    pings = (await ask(api, "GET", f"{where(made)}/pings/"))["pings"]
    assert [(one["n"], one["type"]) for one in pings] == [
        (4, "log"),
        (3, "fail"),
        (2, "success"),
        (1, "start"),
    ]
    assert pings[2] == {
        "type": "success",
        "date": "2026-01-01T00:00:02.896000+00:00",
        "n": 2,
        "scheme": "http",
        "remote_addr": "127.0.0.1",
        "method": "POST",
        "ua": "curl/7.68.0",
        "rid": run,
        "duration": 2.896,
        "body_url": f"http://tocsin.test{where(made)}/pings/2/body",
    }
    assert (pings[3]["rid"], pings[3]["body_url"], "duration" in pings[3]) == (run, None, False)
    body = await api.client.get(pings[2]["body_url"])
    assert (body.text, body.headers["content-type"].partition(";")[0]) == (
        "all is well",
        "text/plain",
    )
    for number in ("0", "1", "5", "-1", "x", "9" * 30):
        await ask(api, "GET", f"{where(made)}/pings/{number}/body", 404)


async def test_flips_are_an_array_newest_first(api: Api) -> None:
    made = await make(api, **BACKUPS)
    for end in ("", "", "/fail", "/fail", ""):
        api.clock.now += MINUTE
        await ping(api, made, end)
    path = f"{where(made)}/flips/"
    flips = await ask(api, "GET", path)
    assert flips == [
        {"timestamp": "2026-01-01T00:05:00+00:00", "up": 1},
        {"timestamp": "2026-01-01T00:03:00+00:00", "up": 0},
        {"timestamp": "2026-01-01T00:01:00+00:00", "up": 1},
    ]
    at = api.clock.now // SECOND
    assert await ask(api, "GET", f"{path}?seconds=60") == flips[:1]
    assert await ask(api, "GET", f"{path}?start={at - 120}") == flips[:2]
    assert await ask(api, "GET", f"{path}?end={at - 120}") == flips[2:]
    for query in ("seconds=-1", "start=abc", "end=12345678901234567890", "start=1.5"):
        await ask(api, "GET", f"{path}?{query}", 400)


async def test_channels_are_listed_and_assigned(api: Api) -> None:
    for name in ("ops", "night"):
        settings = {"url": f"http://127.0.0.1:9/{name}"}
        body = {"kind": "webhook", "settings": settings}
        await api.ask("PUT", f"/api/v1/channels/{name}", status=201, json=body)
    channels = (await ask(api, "GET", "/api/v3/channels/"))["channels"]
    assert [(one["name"], one["kind"]) for one in channels] == [
        ("night", "webhook"),
        ("ops", "webhook"),
    ]
    night, ops = (one["id"] for one in channels)
    assert await make(api, 400, channels="x") == {"error": "invalid channel identifier: x"}
    both = ",".join(sorted((night, ops)))
    assert (await make(api, channels="*"))["channels"] == both
    made = await make(api, name="one", channels=ops)
    assert made["channels"] == ops
    assert (await api.get("/api/v1/monitors/one"))["channels"] == ["ops"]
    for given, shown in ((f"ops,{night}", both), ("", ""), ("night", night)):
        changed = await ask(api, "POST", where(made), json={"channels": given})
        assert changed["channels"] == shown


async def test_the_slash_is_optional_except_for_the_channels_of_version_1(api: Api) -> None:
    for path in ("/api/v1/badges", "/api/v3/badges", "/api/v2/channels", "/api/v3/channels"):
        assert await ask(api, "GET", path) == await ask(api, "GET", f"{path}/")
    assert "items" in await api.get("/api/v1/channels")


async def test_badges_are_listed_where_they_are_public(api: Api) -> None:
    assert await ask(api, "GET", "/api/v3/badges/") == {"badges": {}}
    async with serving(InMemory(), public_status=("default",)) as public:
        await make(public, name="a", tags="prod a/b")
        badges = (await ask(public, "GET", "/api/v3/badges/"))["badges"]
        assert list(badges) == ["*", "a/b", "prod"]
        for forms in badges.values():
            assert set(forms) == {"svg", "svg3", "json", "json3", "shields", "shields3"}
            for url in forms.values():
                assert (await public.client.get(url)).status_code == 200


# --- keys ---------------------------------------------------------------------------------------


@pytest.fixture
async def keyed(store: Store) -> AsyncIterator[Guarded]:
    async with guarded(store) as made:
        yield made


async def test_a_key_that_may_only_read_learns_no_addresses(keyed: Guarded) -> None:
    made = await make(keyed.api, **BACKUPS)
    uuid = UUID(made["ping_url"].rpartition("/")[2])
    key = hashlib.sha1(uuid.hex[:16].encode(), usedforsecurity=False).hexdigest()
    secret = {"uuid", "ping_url", "update_url", "pause_url", "resume_url", "channels"}
    shown = {name: value for name, value in made.items() if name not in secret}
    viewer = (await keyed.make(role="viewer"))["key"]
    async with keyed.anonymous as client:
        client.headers["x-api-key"] = viewer
        assert (await client.get(ALL)).json() == {"checks": [{**shown, "unique_key": key}]}
        assert (await client.get(f"{ALL}{key}")).json() == {**shown, "unique_key": key}
        assert (await client.get(f"{ALL}{key}/flips/")).json() == []
        await ping(keyed.api, made, content=b"output")
        assert str(uuid) not in (await client.get(f"{ALL}{key}/pings/")).text
        assert (await client.post(ALL, json=BACKUPS)).status_code == 403
        client.headers["x-api-key"] = "wrong"
        assert (await client.get(ALL)).status_code == 401


async def test_the_key_may_be_in_the_body(keyed):
    editor, viewer = [(await keyed.make(role=role))["key"] for role in ("editor", "viewer")]
    async with keyed.anonymous as client:
        assert (await client.post(ALL, json={"api_key": editor, "name": "a"})).json()["name"] == "a"
        for key, status in ((viewer, 403), ("wröng", 401), (7, 401)):
            response = await client.post(ALL, json={"api_key": key})
            assert response.status_code == status
            assert "key" in response.json()["error"]


async def test_a_limited_key_cannot_take_the_slug_of_another_team(keyed):
    await make(keyed.api, name="Payroll", slug="pay", tags="finance")
    async with await keyed.of(role="editor", tags=["web"]) as client:
        own = (await client.post(ALL, json={"name": "Pay", "tags": "web"})).json()
        assert own["slug"] == "pay-2"
        for path in (ALL, where(own)):
            response = await client.post(path, json={"slug": "pay", "tags": "web"})
            assert "'pay' belongs to" in response.json()["error"]
        renamed = await client.patch("/api/v1/monitors/pay-2", json={"name": "pay"})
        assert renamed.status_code == 409
    async with await keyed.of(role="operator", actions=["ping"]) as client:
        report = {"status": "started", "monitor": {"slug": "pay"}}
        response = await client.post("/api/v1/monitors/x/reports", json=report)
        assert response.json()["ignored_fields"] == ["monitor.slug"]
    assert len((await ask(keyed.api, "GET", f"{ALL}?slug=pay"))["checks"]) == 1


async def test_checks_of_others_are_not_found(keyed: Guarded) -> None:
    made = await make(keyed.api, **BACKUPS)
    for grant in ({"namespace": "other"}, {"tags": ["db"]}):
        async with await keyed.of(role="editor", **grant) as client:
            assert (await client.get(ALL)).json() == {"checks": []}
            assert (await client.get(where(made))).status_code == 404
            assert (await client.delete(where(made))).status_code == 404


async def test_a_tag_may_contain_a_comma(api):
    made = await make(api, tags="a,b c")
    await make(api, tags="a b")
    assert made["tags"] == "a,b c"
    assert await ask(api, "GET", f"{ALL}?tag=a,b") == {"checks": [made]}
    assert await make(api, 200, tags="a,b c", unique=["tags"]) == made


async def test_the_response_names_unknown_fields(api):
    made = await make(api, timout=60, api_key="x")
    assert made["ignored_fields"] == ["timout"]
    changed = await ask(api, "POST", where(made), json={**made, "graze": 60})
    assert changed["ignored_fields"] == ["channels", "graze"]


async def test_a_check_links_to_its_public_badge():
    async with serving(InMemory(), public_status=("default",)) as api:
        made = await make(api, name="Nightly Backup", tags="a,b")
        badges = (await ask(api, "GET", "/api/v3/badges/"))["badges"]
        for url in (made["badge_url"], badges["a,b"]["svg"]):
            assert "<svg" in (await api.client.get(url)).text


@pytest.mark.parametrize("version", [1, 2, 3])
async def test_a_page_of_any_origin_can_call_with_a_key(keyed, version):
    path, origin = f"/api/v{version}/checks/", {"Origin": "https://dashboard.example"}
    async with keyed.anonymous as client:
        preflight = await client.options(path, headers=origin)
        rejected = await client.get(path, headers=origin)
    accepted = await keyed.api.client.get(path, headers=origin)
    assert "X-Api-Key" in preflight.headers["access-control-allow-headers"]
    for response, status in ((preflight, 204), (rejected, 401), (accepted, 200)):
        assert response.status_code == status
        assert response.headers["access-control-allow-origin"] == "*"
        assert "access-control-allow-credentials" not in response.headers
        assert response.headers["cache-control"] == "no-store"


async def test_other_origins_are_excluded_without_authentication_or_by_a_list(api):
    async with guarded(InMemory(), cors_origins=("https://tools.example",)) as listed:
        for client in (api.client, listed.api.client):
            response = await client.get(ALL, headers={"Origin": "https://dashboard.example"})
            assert "access-control-allow-origin" not in response.headers


async def test_the_list_has_the_checks_of_every_page(api, monkeypatch):
    monkeypatch.setattr("tocsin.services.monitors.healthchecks_api._PAGE", 2)
    for name in "abc":
        await make(api, name=name)
    assert sorted(check["name"] for check in (await ask(api, "GET", ALL))["checks"]) == [
        "a",
        "b",
        "c",
    ]


async def test_a_check_is_a_duplicate_only_if_all_unique_fields_match(api):
    for grace, status in ((60, 201), (120, 201), (120, 200)):
        await make(api, status, name="sync", grace=grace, unique=["name", "grace"])
