"""Pings: each row of what healthchecks.io documents, and what its clients rely on."""

import asyncio
import random
from collections.abc import AsyncIterator
from dataclasses import dataclass, replace
from typing import Any

import httpx
import pytest

from tests.api.access.callers import Guarded, guarded
from tests.api.harness import Api, make_api
from tests.support.build import HOUR, MINUTE, SECOND
from tests.support.store.stores import InMemory
from tests.support.stories.virtual_loop import VirtualLoop
from tocsin.api.app import create_api
from tocsin.api.auth.rate_limit_counters import RateCounters, parse_rate
from tocsin.api.monitors.ping_urls import STORE_TIMEOUT, PingMiddleware
from tocsin.domain.errors import StoreCorrupt, StoreUnavailable
from tocsin.domain.instant import format_instant
from tocsin.domain.monitors.state import ReportStatus
from tocsin.services.monitors import report_batching
from tocsin.services.monitors.ping_urls import Ping, PingResult
from tocsin.store.port import Store

MONITORS = "/api/v1/monitors"
RUN = "123e4567-e89b-12d3-a456-426614174000"
OTHER_RUN = "00000000-0000-4000-8000-000000000001"


async def make(api: Api, **fields: Any) -> str:
    """A monitor that is due each hour; the path of its pings."""
    body = {"name": "backup", "schedule": {"every": "1h"}, **fields}
    made = (await api.ask("POST", MONITORS, status=201, json=body)).json()
    return str(httpx.URL(made["ping_url"]).path)


async def ping(api: Api, path: str, method: str = "GET", **options: Any) -> tuple[int, str]:
    """What a ping is answered."""
    answer = await api.client.request(method, path, **options)
    assert answer.headers["content-type"] == "text/plain; charset=utf-8"
    assert answer.headers["access-control-allow-origin"] == "*"
    assert answer.headers["cache-control"] == "no-cache, no-store"
    assert answer.headers["ping-body-limit"] == "100000"
    return answer.status_code, answer.text


async def look(api: Api, name: str = "backup") -> dict[str, Any]:
    """How a monitor is."""
    found: dict[str, Any] = await api.get(f"{MONITORS}/{name}")
    return found


async def said(api: Api, name: str = "backup") -> list[tuple[str, int | None]]:
    """What was heard of a monitor, the oldest first."""
    found = await api.get(f"{MONITORS}/{name}/reports")
    return [(one["status"], one["exit_status"]) for one in reversed(found["items"])]


# --- by UUID ------------------------------------------------------------------------------------


@pytest.mark.parametrize("method", ["GET", "HEAD", "POST", "PUT"])
async def test_a_plain_ping_reports_success(api: Api, method: str) -> None:
    path = await make(api)
    status, text = await ping(api, path, method)
    assert (status, text) == (200, "" if method == "HEAD" else "OK")
    assert (await look(api))["health"] == "up"


@pytest.mark.parametrize(
    ("end", "report", "health"),
    [
        ("", ("succeeded", None), "up"),
        ("/", ("succeeded", None), "up"),
        ("/start", ("started", None), "up"),
        ("/start/", ("started", None), "up"),
        ("/fail", ("failed", None), "down"),
        ("/log", ("log", None), "new"),
        ("/0", ("succeeded", 0), "up"),
        ("/1", ("failed", 1), "down"),
        ("/255", ("failed", 255), "down"),
        ("?utm=1&rid=&create=", ("succeeded", None), "up"),
    ],
)
async def test_the_url_suffix_sets_the_status(
    api: Api, end: str, report: tuple[str, int | None], health: str
) -> None:
    path = await make(api)
    assert await ping(api, path + end) == (200, "OK")
    assert await said(api) == [report]
    assert (await look(api))["health"] == health


@pytest.mark.parametrize("end", ["/256", "/-1", "/begin", "/start/now", "/1.5", "/%00", "/٣"])
async def test_an_unknown_suffix_is_refused_and_changes_nothing(api: Api, end: str) -> None:
    path = await make(api)
    assert await ping(api, path + end) == (400, "invalid url format")
    assert await said(api) == []


@pytest.mark.parametrize("path", ["/ping/", "/ping/one", "/ping//"])
async def test_an_address_without_a_monitor_is_refused(api: Api, path: str) -> None:
    assert await ping(api, path) == (400, "invalid url format")


async def test_an_unknown_uuid_is_not_found(api: Api) -> None:
    assert await ping(api, f"/ping/{RUN}") == (404, "not found")


async def test_a_ping_url_tolerates_an_extra_slash_and_uppercase(api: Api) -> None:
    path = await make(api)
    assert await ping(api, path.replace("/ping/", "/ping//").upper().replace("PING", "ping")) == (
        200,
        "OK",
    )


async def test_other_methods_are_refused(api: Api) -> None:
    path = await make(api)
    assert await ping(api, path, "DELETE") == (405, "method not allowed")
    assert await said(api) == []


async def test_a_page_of_another_origin_may_ping(api: Api) -> None:
    asked = await api.client.options(await make(api))
    assert asked.status_code == 204
    assert "POST" in asked.headers["access-control-allow-methods"]
    assert await said(api) == []


async def test_a_deleted_monitor_is_not_found_and_a_new_address_counts(api: Api) -> None:
    path = await make(api)
    assert await ping(api, path) == (200, "OK")
    await api.ask("PATCH", f"{MONITORS}/backup", json={"ping_id": RUN})
    assert await ping(api, f"/ping/{RUN}") == (200, "OK")
    await ping(api, path)
    assert await ping(api, path) == (404, "not found")
    await api.ask("DELETE", f"{MONITORS}/backup", status=204)
    assert await ping(api, f"/ping/{RUN}") == (404, "not found")


async def test_an_address_may_pass_from_a_deleted_monitor_to_a_new_one(api: Api) -> None:
    for name in ("old", "new"):
        await api.ask("POST", "/api/v1/monitors", json={"name": name, "ping_id": RUN}, status=201)
        assert await ping(api, f"/ping/{RUN}") == (200, "OK")
        await api.ask("DELETE", f"/api/v1/monitors/{name}", status=204)


async def test_the_history_says_who_paused(api: Api) -> None:
    await make(api)
    await api.ask("POST", f"{MONITORS}/backup/pause")
    (change,) = (await api.get(f"{MONITORS}/backup/transitions"))["items"]
    assert change["detail"].startswith("paused by ")


async def test_a_ping_ends_a_pause_only_where_the_monitor_says_so(api: Api) -> None:
    stays = await make(api, name="stays")
    goes_on = await make(api, name="goes-on", resume_on_report=True)
    for name in ("stays", "goes-on"):
        await api.ask("POST", f"{MONITORS}/{name}/pause")
    for path in (stays, goes_on):
        assert await ping(api, f"{path}/log") == (200, "OK")
    assert (await look(api, "goes-on"))["health"] == "paused"
    for path in (stays, goes_on):
        assert await ping(api, path) == (200, "OK")
    assert (await look(api, "stays"))["health"] == "paused"
    assert (await look(api, "goes-on"))["health"] == "up"


async def test_a_link_scanner_reports_nothing_to_a_post_only_monitor(
    api: Api,
) -> None:
    path = await make(api, post_only=True)
    for method in ("GET", "HEAD"):
        assert (await ping(api, path, method))[0] == 200
    assert (await look(api))["health"] == "new"
    assert await ping(api, path, "POST") == (200, "OK")
    assert (await look(api))["health"] == "up"
    assert [status for status, _ in await said(api)] == ["log", "log", "succeeded"]


# --- what comes along ---------------------------------------------------------------------------


async def body_of(api: Api) -> tuple[int, bytes]:
    """The size and the body of the newest report."""
    newest = (await api.get(f"{MONITORS}/backup/reports"))["items"][0]
    body = await api.ask("GET", f"{MONITORS}/backup/reports/{newest['id']}/body")
    return newest["size"], body.content


@pytest.mark.parametrize(
    "content", [b"all is well", b"\x00\xff\xfe binary", "naïve ☃".encode(), b'{"status": "failed"}']
)
async def test_a_body_is_kept_as_it_is_and_never_read(api: Api, content: bytes) -> None:
    path = await make(api)
    headers = {"content-type": "application/json"}
    assert await ping(api, path, "POST", content=content, headers=headers) == (200, "OK")
    assert await body_of(api) == (len(content), content)
    assert (await look(api))["health"] == "up"


@pytest.mark.parametrize("piece", [7_001, 300_000])
@pytest.mark.parametrize("size", [100_000, 100_001, 120_000, 120_001, 256_000])
async def test_the_first_100_kb_and_the_last_20_kb_of_a_body_are_kept(api, size, piece):
    content = random.Random(size).randbytes(size)

    async def pieces():
        for start in range(0, size, piece):
            yield content[start : start + piece]

    assert await ping(api, await make(api), "POST", content=pieces()) == (200, "OK")
    shortened = content[:100_000] + "\n[…]\n".encode() + content[-20_000:]
    kept = content if size <= 120_000 else shortened
    assert await body_of(api) == (len(kept), kept)


@pytest.mark.parametrize(
    ("suffix", "fields", "error"),
    [
        ("/fail", {}, "OSError: disk full"),
        ("", {"failure_keywords": ["OSError"]}, 'the output contains "OSError"'),
        ("", {"failure_keywords": ["begun"]}, 'the output contains "begun"'),
        ("", {"success_keywords": ["disk full"]}, None),
    ],
)
async def test_alerts_and_keywords_see_both_ends_of_a_long_body(api, suffix, fields, error):
    output = "begun\n" + "copied one more file\n" * 50_000 + "OSError: disk full\n"
    await ping(api, await make(api, **fields) + suffix, "POST", content=output)
    monitor = await look(api)
    assert (monitor["health"], monitor["error"]) == ("down" if error else "up", error)


@pytest.mark.parametrize("offset", [99_998, 119_998, 139_999, 279_998, 10_200_000])
async def test_a_keyword_counts_anywhere_in_a_long_body(api, offset):
    """The keyword straddles the end of the kept head, two chunks, or the start of the tail."""
    content = b"." * offset + b"ERROR" + b"." * max(299_995 - offset, 19_997)

    async def pieces():
        for start in range(0, len(content), 20_000):
            yield content[start : start + 20_000]

    path = await make(api, failure_keywords=["FATAL", "ERROR"])
    assert await ping(api, path, "POST", content=pieces()) == (200, "OK")
    assert (await look(api))["error"] == 'the output contains "ERROR"'
    kept = content[:100_000] + "\n[…]\nERROR\n[…]\n".encode() + content[-20_000:]
    assert await body_of(api) == (len(kept), kept)


@pytest.mark.parametrize("as_report", [False, True])
@pytest.mark.parametrize(
    ("fields", "status"),
    [
        ({"success_keywords": ["prête"]}, "succeeded"),
        ({"success_keywords": ["done"]}, "failed"),
        ({"success_keywords": ["copy"], "failure_keywords": ["prête"]}, "failed"),
        ({"failure_keywords": ["prête"], "ignore_keywords": True}, "succeeded"),
        ({"start_keywords": ["prête"]}, "started"),
    ],
)
async def test_each_kind_of_keyword_sees_the_omitted_part(api, as_report, fields, status):
    output = "copy\n" * 30_000 + "prête\n" + "copy\n" * 30_000
    path = await make(api, **fields)
    if as_report:
        report = {"status": "succeeded", "message": output}
        await api.ask("POST", f"{MONITORS}/backup/reports", status=202, json=report)
    else:
        await ping(api, path, "POST", content=output)
    assert await said(api) == [(status, None)]


@pytest.mark.parametrize("padding", [0, 150_000])
async def test_a_keyword_matches_its_json_escapes(api, padding):
    path = await make(api, failure_keywords=['"state": "ungültig 🔥"'])
    body = b" " * padding + rb'{"state": "ung\u00fcltig \ud83d\udd25"}' + b" " * padding
    await ping(api, path, "POST", content=body)
    assert (await look(api))["health"] == "down"


async def test_an_exit_status_ends_a_run_whose_output_has_the_start_keyword(api):
    path = await make(api, start_keywords=["starting"])
    await ping(api, f"{path}/0", "POST", content="starting\nfinished")
    assert await said(api) == [("succeeded", 0)]


async def test_a_body_may_come_in_pieces(api: Api) -> None:
    async def pieces() -> AsyncIterator[bytes]:
        for _ in range(3):
            yield b"line\n"

    path = await make(api)
    assert await ping(api, f"{path}/log", "POST", content=pieces()) == (200, "OK")
    assert await body_of(api) == (15, b"line\n" * 3)


# --- runs ---------------------------------------------------------------------------------------


async def test_a_run_id_ties_an_end_to_its_start(api: Api) -> None:
    path = await make(api)
    await ping(api, f"{path}/start?rid={RUN}")
    api.clock.now += 5 * SECOND
    await ping(api, f"{path}/start?rid={OTHER_RUN}")
    api.clock.now += 5 * SECOND
    await ping(api, f"{path}?rid={RUN.upper()}")
    monitor = await look(api)
    assert [run["run"] for run in monitor["runs"]] == [OTHER_RUN]
    assert monitor["last_duration_ms"] == 10 * SECOND


async def test_a_repeated_start_with_the_same_run_id_is_a_heartbeat(api: Api) -> None:
    path = await make(api)
    await ping(api, f"{path}/start?rid={RUN}")
    began = api.clock.now
    api.clock.now += 5 * MINUTE
    await ping(api, f"{path}/start?rid={RUN}")
    (run,) = (await look(api))["runs"]
    assert run["started_at"] < run["heard_at"]
    api.clock.now += 5 * MINUTE
    await ping(api, f"{path}/0?rid={RUN}")
    assert (await look(api))["last_duration_ms"] == api.clock.now - began


async def test_an_interval_counts_from_the_end_of_a_run(api: Api) -> None:
    path = await make(api)
    await ping(api, f"{path}/start")
    api.clock.now += 10 * MINUTE
    await ping(api, path)
    assert (await look(api))["due_at"] == format_instant(api.clock.now + HOUR)


async def test_a_run_id_is_a_uuid(api: Api) -> None:
    path = await make(api)
    assert await ping(api, f"{path}?rid=nightly") == (400, "invalid uuid format")
    assert await said(api) == []


async def test_parameters_that_are_unknown_or_many_do_no_harm(api: Api) -> None:
    path = await make(api)
    many = "&".join(f"p{number}=%ff" for number in range(500))
    assert await ping(api, f"{path}/start?{many}&rid={RUN}") == (200, "OK")
    assert [run["run"] for run in (await look(api))["runs"]] == [RUN]


# --- by slug ------------------------------------------------------------------------------------


@pytest.fixture
async def keyed(store: Store) -> AsyncIterator[Guarded]:
    async with guarded(store) as made:
        yield made


async def ping_key(keyed: Guarded, **fields: Any) -> str:
    """A key that may do nothing but ping."""
    key = await keyed.make(name="cron", role="operator", actions=["ping"], **fields)
    return str(key["key"])


async def test_a_ping_key_and_a_slug_find_a_monitor(keyed: Guarded) -> None:
    api, key = keyed.api, await ping_key(keyed)
    await make(api, slug="nightly_backup")
    for end, status in (("", "succeeded"), ("/start", "started"), ("/log", "log")):
        assert await ping(api, f"/ping/{key}/nightly_backup{end}") == (200, "OK")
        assert (await said(api))[-1][0] == status
    assert await ping(api, f"/ping/{key}/nightly_backup/7") == (200, "OK")
    assert (await look(api))["health"] == "down"


async def test_an_unknown_slug_or_key_is_not_found(keyed: Guarded) -> None:
    api, key = keyed.api, await ping_key(keyed)
    await make(api)
    assert await ping(api, f"/ping/{key}/other") == (404, "not found")
    assert await ping(api, f"/ping/{key}x/backup") == (404, "not found")
    assert await ping(api, f"/ping/{key}x/backup?create=1") == (404, "not found")


@pytest.mark.parametrize(
    "grant", [{"role": "admin"}, {"role": "operator"}, {"role": "operator", "actions": ["read"]}]
)
async def test_a_key_with_more_than_ping_permission_does_not_work_in_a_url(
    keyed: Guarded, grant: dict[str, Any]
) -> None:
    key = (await keyed.make(**grant))["key"]
    await make(keyed.api)
    assert await ping(keyed.api, f"/ping/{key}/backup") == (404, "not found")


async def test_a_slug_of_two_monitors_is_ambiguous(keyed: Guarded) -> None:
    api, key = keyed.api, await ping_key(keyed)
    await make(api, name="one", slug="backup")
    await make(api, name="two", slug="backup")
    assert await ping(api, f"/ping/{key}/backup") == (409, "ambiguous slug")
    assert await said(api, "one") == await said(api, "two") == []


async def test_a_monitor_is_made_on_request(keyed: Guarded) -> None:
    api, key = keyed.api, await ping_key(keyed)
    assert await ping(api, f"/ping/{key}/srv01/start?create=1") == (201, "Created")
    assert await ping(api, f"/ping/{key}/srv01?create=1") == (200, "OK")
    made = await look(api, "srv01")
    assert made["longest_run"] == "1h"
    assert (made["schedule"]["every"], made["grace"], made["health"]) == ("1d", "1h", "up")
    assert await ping(api, f"/ping/{key}/srv02?create=0") == (404, "not found")


async def test_a_query_parameter_without_an_effect_gets_a_warning(keyed):
    by_uuid, by_slug = await make(keyed.api), f"/ping/{await ping_key(keyed)}/new"
    for path, status, warns in (
        (f"{by_uuid}?rid={RUN}", 200, False),
        (f"{by_uuid}?result=failed", 200, True),
        (f"{by_uuid}?create=1", 200, True),
        (f"{by_slug}?create=true", 404, True),
        (f"{by_slug}?create=1&rid={RUN}", 201, False),
    ):
        response = await keyed.api.client.get(path)
        assert (response.status_code, "tocsin-warning" in response.headers) == (status, warns)


FAILURES = (
    "fail",
    "failed",
    "failure",
    "timeout",
    "1",
    "-1",
    "137",
    "199",
    "200.5",
    "209",
    "255",
    "000",
    "299",
    "300",
    "503",
    "9" * 5_000,
)
SUCCESSES = ("ok", "success", "succeeded", "done", "0", "200", "204", "208", "226")
KEYWORDS = {"start_keywords": ["start"], "failure_keywords": ["ERROR"]}


@pytest.mark.parametrize(
    ("query", "status", "warns"),
    [
        ("?status=down", "failed", False),
        ("?status=error", "failed", False),
        ("?state=fail&status=up", "failed", False),
        ("?status=in_progress", "started", False),
        ("?state=run", "started", False),
        ("?status=up&msg=start", "started", False),  # borgmatic's hook for Uptime Kuma
        ("?status=up&msg=finish", "succeeded", False),
        *(
            (f"?{name}={word}", "failed", False)
            for name in ("status", "state", "status_code", "exit_code")
            for word in FAILURES
        ),
        *(
            (f"?{name}={word}", "succeeded", False)
            for name in ("status", "status_code")
            for word in SUCCESSES
        ),
        ("?exit_code=0", "succeeded", False),
        ("?Exit_Code=200", "failed", False),
        ("?exit_code=ok", "ended", False),
        ("?state=complete&status_code=1", "failed", False),
        ("?Status=+Failed%0A", "failed", False),
        ("?status=up&msg=OK&ping=&status=down", "failed", True),
        ("?status=down&status=up", "failed", False),
        ("?status=partial", "ended", False),
        ("?status=partial&state=complete", "ended", False),
        ("?status=partial&state=1", "failed", False),
        ("?status=partial&msg=ERROR", "failed", False),
        ("?status=", "succeeded", True),
        ("?state=complete&message=ERROR+no+rows", "failed", False),
        ("?msg=done&message=ERROR", "failed", False),
        ("/fail?status=up", "failed", True),
        ("/0?state=run", "succeeded", True),
    ],
    ids=lambda value: str(value)[:40],
)
async def test_a_ping_without_a_suffix_has_the_result_that_it_states(api, query, status, warns):
    response = await api.client.get(await make(api, **KEYWORDS) + query)
    (report,) = (await api.get(f"{MONITORS}/backup/reports"))["items"]
    assert (report["status"], "tocsin-warning" in response.headers) == (status, warns)


async def test_an_unknown_word_is_no_recovery_and_its_report_names_it(api):
    url = await make(api)
    await api.client.get(f"{url}/fail")
    await api.client.get(f"{url}?status=partial%00{'x' * 999}")
    assert (await look(api, "backup"))["health"] == "down"
    report = (await api.get(f"{MONITORS}/backup/reports"))["items"][0]
    assert "status=partial" in report["error"]
    assert len(report["error"]) < 100


async def test_a_bound_reads_the_parameter_message(api):
    url = await make(api, expect=["rows>=1"])
    await api.client.get(f"{url}?state=complete&message=rows%3D12")
    assert (await look(api, "backup"))["health"] == "up"


async def test_a_slug_may_be_the_name_of_another_monitor(keyed: Guarded) -> None:
    api, key = keyed.api, await ping_key(keyed)
    await make(api, name="backup", slug="elsewhere")
    assert await ping(api, f"/ping/{key}/backup?create=1") == (201, "Created")
    assert await ping(api, f"/ping/{key}/backup?create=1") == (200, "OK")
    assert (await look(api, "backup-2"))["slug"] == "backup"


async def test_pings_that_come_together_make_one_monitor(keyed: Guarded) -> None:
    api, key = keyed.api, await ping_key(keyed)
    answers = await asyncio.gather(*(ping(api, f"/ping/{key}/srv?create=1") for _ in range(5)))
    assert sorted(answers) == [(200, "OK")] * 4 + [(201, "Created")]
    assert len((await api.get(MONITORS))["items"]) == 1


async def test_a_slug_that_cannot_be_a_name_is_explained(keyed: Guarded) -> None:
    api, key = keyed.api, await ping_key(keyed)
    status, text = await ping(api, f"/ping/{key}/My%20Job%3F?create=1")
    assert status == 400
    assert text.startswith("slug: must start with a letter")


async def test_a_key_for_some_tags_reaches_only_those(keyed: Guarded) -> None:
    api, key = keyed.api, await ping_key(keyed, tags=["db"])
    await make(api, name="one", slug="backup", tags=["db"])
    await make(api, name="two", slug="backup")
    assert await ping(api, f"/ping/{key}/backup") == (200, "OK")
    assert len(await said(api, "one")) == 1
    status, text = await ping(api, f"/ping/{key}/new?create=1")
    assert (status, "db" in text) == (403, True)


# --- load and failure ---------------------------------------------------------------------------


@pytest.mark.slow
async def test_hundreds_of_pings_from_one_address_at_the_full_hour_are_accepted() -> None:
    context = make_api(InMemory()).context
    rates = RateCounters()
    app = create_api(replace(context, rates=rates, rate=parse_rate("5/day")))
    transport = httpx.ASGITransport(app=app, client=("192.0.2.1", 1))
    async with httpx.AsyncClient(transport=transport, base_url="http://x") as client:
        for number in range(5):
            body = {"name": f"m-{number}", "ping_id": f"{number:08}{RUN[8:]}"}
            assert (await client.post(MONITORS, json=body)).status_code == 201
        for number in range(300):
            answer = await client.get(f"/ping/{number % 5:08}{RUN[8:]}")
            assert (answer.status_code, answer.text) == (200, "OK")
    await rates.close()


async def test_pings_are_rate_limited_per_monitor(
    api: Api, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(report_batching, "MAX_REPORTS_PER_MINUTE", 5)
    path, other = await make(api), await make(api, name="other")
    for _ in range(report_batching.MAX_REPORTS_PER_MINUTE):
        assert (await api.client.get(path)).status_code == 200
    refused = await api.client.get(path)
    assert (refused.status_code, refused.text) == (429, "rate limit exceeded")
    assert refused.headers["retry-after"] == "60"
    assert await ping(api, other) == (200, "OK")
    api.clock.now += MINUTE
    assert await ping(api, path) == (200, "OK")


@dataclass
class Away:
    """A store that does not respond until an instant of a virtual clock."""

    until: float
    error: Exception
    hangs: bool = False
    tries: int = 0

    async def hear(self, _: Ping) -> PingResult:
        """Hear a ping."""
        self.tries += 1
        left = self.until - asyncio.get_running_loop().time()
        if left > 0:
            if self.hangs:
                await asyncio.sleep(left)
            raise self.error
        return PingResult.OK


def meanwhile(away: Away) -> tuple[httpx.Response, float]:
    """The answer to a ping that comes while the store is away, and the seconds that it took."""

    async def ask() -> tuple[httpx.Response, float]:
        loop = asyncio.get_running_loop()
        began = loop.time()
        away.until += began
        transport = httpx.ASGITransport(
            app=PingMiddleware(_nothing, check_ins=None, ingest=away.hear)
        )
        async with httpx.AsyncClient(transport=transport, base_url="http://x") as client:
            answer = await client.get(f"/ping/{RUN}")
        return answer, loop.time() - began

    return VirtualLoop().run(ask(), list)


async def _nothing(*_: object) -> None:
    raise AssertionError("a ping was handed on")


@pytest.mark.parametrize("hangs", [True, False])
def test_a_ping_waits_through_a_failover(hangs: bool) -> None:
    away = Away(7, StoreUnavailable("no leader"), hangs=hangs)
    answer, took = meanwhile(away)
    assert (answer.status_code, answer.text) == (200, "OK")
    assert 7 <= took <= 8


@pytest.mark.parametrize("hangs", [True, False])
def test_a_ping_waits_for_ten_seconds_at_most(hangs: bool) -> None:
    answer, took = meanwhile(Away(60, StoreUnavailable("no leader"), hangs=hangs))
    assert (answer.status_code, answer.text) == (503, "try again")
    assert answer.headers["retry-after"] == "2"
    assert took == STORE_TIMEOUT == 10


def test_a_ping_does_not_wait_after_a_permanent_error() -> None:
    away = Away(60, StoreCorrupt("a stored MonitorState cannot be read"))
    answer, took = meanwhile(away)
    assert (answer.status_code, took, away.tries) == (503, 0, 1)


async def test_pings_that_are_sent_again_do_not_use_up_the_limit_of_their_monitor(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(report_batching, "MAX_REPORTS_PER_MINUTE", 5)
    down = True

    async def fail(name: str) -> None:
        if down and name == "ingest_reports":
            raise StoreUnavailable("no leader")

    api = make_api(InMemory(before=fail))
    path = await make(api)
    hear, address = api.context.services.pings.ingest, path.removeprefix("/ping/")
    for _ in range(report_batching.MAX_REPORTS_PER_MINUTE + 1):
        with pytest.raises(StoreUnavailable):
            await hear(Ping(ping_id=address, status=ReportStatus.SUCCEEDED))
    down = False
    assert await ping(api, path) == (200, "OK")
