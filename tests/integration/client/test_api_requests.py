"""The client library against the API, with and without asyncio."""

import asyncio
import pickle
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from itertools import islice
from pathlib import Path
from zoneinfo import ZoneInfo

import httpx
import pytest

import tocsin
import tocsin.client
from tests.api.harness import Api, serving
from tests.support.build import DAY, NOW
from tests.support.store.stores import InMemory
from tocsin.client import AsyncClient, Client, Conflict, Invalid, NotFound, Unreachable
from tocsin.node.logins import save_key


@pytest.fixture
async def api() -> AsyncIterator[Api]:
    async with serving(InMemory()) as made:
        yield made


@pytest.fixture
def client(api: Api) -> AsyncClient:
    return AsyncClient("http://tocsin.test", key="tcs_x", http=api.client)


async def test_a_job_is_created_from_keyword_arguments(client: AsyncClient) -> None:
    job = await client.jobs.create(
        "nightly", cron="0 2 * * *", timezone="Europe/Berlin", url="https://shop.test/close"
    )
    assert job.schedule["description"] == "At 02:00 every day, Europe/Berlin"
    assert job.next_fire_at is not None
    assert job.next_fire_at.tzinfo is UTC or job.next_fire_at.utcoffset() == timedelta(0)
    with pytest.raises(Conflict):
        await client.jobs.create("nightly", every="1h", url="https://shop.test/close")
    again = await client.jobs.put("nightly", every=timedelta(minutes=5), url="https://shop.test/a")
    assert (again.id, again.schedule["every"]) == (job.id, "5m")
    assert [one.name async for one in client.jobs.list()] == ["nightly"]
    await client.jobs.delete("nightly")
    assert await client.jobs.find("nightly") is None


async def test_a_validation_error_names_the_field(client: AsyncClient) -> None:
    with pytest.raises(Invalid, match=r"target\.url") as caught:
        await client.jobs.create("bad", every="1h", url="ftp://shop.test")
    assert [one.field for one in caught.value.errors] == ["target.url"]
    assert pickle.loads(pickle.dumps(caught.value)).errors == caught.value.errors
    with pytest.raises(TypeError, match="one of cron, oncalendar, every and at"):
        await client.jobs.create("bad", every="1h", cron="* * * * *", url="https://shop.test")
    with pytest.raises(ValueError, match="time zone"):
        await client.jobs.create("bad", at=datetime(2030, 1, 1), url="https://shop.test")  # noqa: DTZ001
    with pytest.raises(NotFound):
        await client.executions.get("no-such")


async def test_a_job_is_triggered_and_its_execution_read(api: Api, client: AsyncClient) -> None:
    await client.jobs.create("report", every="1d", url="https://shop.test/report")
    asked = await client.jobs.trigger("report", {"day": "today"})
    await api.run()
    ended = await client.executions.get(asked.id)
    assert (ended.state, ended.ended, ended.attempts[0].http_status) == ("succeeded", True, 200)
    assert [one.id async for one in client.executions.list(job="report")] == [asked.id]


async def test_a_monitor_is_created_and_takes_reports(client: AsyncClient) -> None:
    await client.monitors.create("import", every="1h")
    await client.monitors.put("import", cron="0 2 * * *")
    changed = (await client.monitors.update("import", grace="10m", timezone="Asia/Tokyo")).data
    assert (changed["schedule"]["cron"], changed["grace"]) == ("0 2 * * *", "10m")
    changed = (await client.monitors.update("import", every="1d")).data
    assert changed["schedule"]["timezone"] == "Asia/Tokyo"
    failed = await client.monitors.report("import", "failed", exit_status=3)
    assert (failed.health, failed.error) == ("down", "exit status 3")
    assert [one.name async for one in client.monitors.list(health="down")] == ["import"]


async def test_a_list_follows_its_pages(
    client: AsyncClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tocsin.client._async.transport.PAGE", 2)
    for number in range(5):
        await client.jobs.create(f"job-{number}", every="1d", url="https://shop.test")
    assert len([one async for one in client.jobs.list()]) == 5
    assert len([one async for one in client.jobs.list(limit=3)]) == 3


async def test_a_request_with_a_lost_response_takes_effect_once(
    api: Api, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tocsin.client._async.transport._backoff", lambda _: 0.0)
    asked = []

    async def lose_the_first(request: httpx.Request) -> httpx.Response:
        asked.append(request.headers.get("idempotency-key"))
        answer = await api.client.send(
            api.client.build_request(
                request.method, request.url, content=request.content, headers=request.headers
            )
        )
        if len(asked) == 1:
            raise httpx.ReadError("gone")
        return httpx.Response(answer.status_code, content=answer.content)

    async with httpx.AsyncClient(transport=httpx.MockTransport(lose_the_first)) as http:
        client = AsyncClient("http://tocsin.test", http=http)
        job = await client.jobs.create("once", every="1d", url="https://shop.test")
    assert len(asked) == 2
    assert asked[0] == asked[1] is not None
    assert [one["id"] for one in (await api.ask("GET", "/api/v1/jobs")).json()["items"]] == [job.id]


async def test_a_refused_connection_raises_unreachable(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tocsin.client._async.transport._backoff", lambda _: 0.0)

    def refuse(request: httpx.Request) -> httpx.Response:
        raise httpx.ConnectError("refused")

    async with httpx.AsyncClient(transport=httpx.MockTransport(refuse)) as http:
        with pytest.raises(Unreachable, match=r"http://tocsin\.test does not respond"):
            await AsyncClient("tocsin.test", http=http).jobs.get("x")


class Bridge(httpx.BaseTransport):
    """Takes requests of a thread to the application in the loop."""

    def __init__(self, api: Api) -> None:
        self._api, self._loop = api, asyncio.get_running_loop()

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        asked = self._api.client.request(
            request.method, request.url, content=request.read(), headers=request.headers
        )
        answer = asyncio.run_coroutine_threadsafe(asked, self._loop).result()
        return httpx.Response(answer.status_code, content=answer.content)


async def test_the_synchronous_client_reaches_the_same_api(api: Api) -> None:
    def work(transport: Bridge) -> None:
        with httpx.Client(transport=transport) as http:
            client = Client("http://tocsin.test", key="tcs_x", http=http)
            at = datetime.fromtimestamp((NOW + DAY) / 1_000, UTC)
            job = client.jobs.put("nightly", at=at, url="https://shop.test")
            assert [one.id for one in client.jobs.list()] == [job.id]
            assert client.request("GET", "/jobs/nightly")["id"] == job.id

    await asyncio.to_thread(work, Bridge(api))


def test_the_names_of_the_client_are_exported_by_the_server_package() -> None:
    for name in tocsin.client.__all__:
        assert getattr(tocsin, name).__name__ == name
    with pytest.raises(AttributeError, match="nonsense"):
        _ = tocsin.nonsense


async def test_python_values_are_accepted_in_any_field(client: AsyncClient) -> None:
    job = await client.jobs.create(
        "export",
        cron="0 2 * * *",
        timezone=ZoneInfo("Europe/Berlin"),
        jitter=timedelta(seconds=90),
        ends_at=datetime(2199, 1, 1, tzinfo=UTC),
        url="https://shop.test",
        body=b"\x00\xff",
        retry={"initial": timedelta(minutes=1)},
        tags={"b", "a"},
    )
    assert (job.schedule["jitter"], job.data["retry"]["initial"]) == ("1m30s", "1m")
    assert (job.target["body_base64"], job.tags) == ("AP8=", ("a", "b"))
    moved = await client.jobs.update("export", timezone="Asia/Tokyo", timeout=5)
    assert (moved.schedule["cron"], moved.schedule["timezone"]) == ("0 2 * * *", "Asia/Tokyo")
    assert moved.target == {**job.target, "timeout": "5s"}
    asked = await client.jobs.trigger("export")
    assert [one.id async for one in client.executions.list(since=asked.fire_time)] == [asked.id]
    with pytest.raises(TimeoutError, match="still pending"):
        await client.executions.wait(asked.id, timeout=0)
    assert await client.jobs.stop("export", note="It hangs") == [asked.id]
    assert await client.jobs.stop("export", force=True) == []
    asked = await client.jobs.trigger("export")
    assert (await client.jobs.cancel("export")).status == "cancelled"
    assert (await client.executions.wait(asked.id)).state == "cancelled"


def test_server_key_and_namespace_are_resolved_as_in_the_cli(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    def echo(request: httpx.Request) -> httpx.Response:
        told = [request.headers.get(name) for name in ("authorization", "tocsin-namespace")]
        return httpx.Response(200, json=[str(request.url), *told])

    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.setenv("TOCSIN_SERVER", "https://tocsin.test/api/v1/")
    save_key("https://tocsin.test", "tcs_saved")
    url = "https://tocsin.test/api/v1/stats?a=1"
    with httpx.Client(transport=httpx.MockTransport(echo)) as http:
        assert Client(http=http).request("GET", "/stats?a=1") == [url, "Bearer tcs_saved", None]
        monkeypatch.setenv("TOCSIN_KEY", "tcs_given\n")
        monkeypatch.setenv("TOCSIN_NAMESPACE", "shop")
        assert Client(http=http).request("GET", "/stats", a=1) == [url, "Bearer tcs_given", "shop"]
    with pytest.raises(ValueError, match="not a URL"):
        Client("tocsin.test:port")


@contextmanager
def answered(*answers: httpx.Response | Exception) -> Iterator[tuple[Client, list[httpx.Request]]]:
    asked: list[httpx.Request] = []

    def answer(request: httpx.Request) -> httpx.Response:
        asked.append(request)
        one = answers[len(asked) - 1]
        if isinstance(one, Exception):
            raise one
        return one

    with (
        pytest.MonkeyPatch.context() as patch,
        httpx.Client(transport=httpx.MockTransport(answer)) as http,
    ):
        patch.setattr("tocsin.client._sync.transport._backoff", lambda _: 0.0)
        yield Client("tocsin.test", http=http), asked
    assert len(asked) == len(answers)


@pytest.mark.parametrize(
    ("answer", "told"),
    [
        (httpx.Response(200, html="<h1>Sign in</h1>"), "does not respond as Tocsin"),
        (httpx.Response(301, headers={"location": "https://tocsin.test"}), "redirects to https"),
    ],
)
def test_a_response_of_another_program_raises_unreachable(
    answer: httpx.Response, told: str
) -> None:
    with answered(answer, answer) as (client, _):
        with pytest.raises(Unreachable, match=told):
            client.jobs.get("x")
        with pytest.raises(Unreachable, match=told):
            next(client.events())


def test_only_safe_requests_are_retried() -> None:
    with answered(httpx.ReadError(""), httpx.Response(404)) as (client, _):
        client.jobs.delete("gone-with-the-first-try")
    with answered(httpx.ReadTimeout("")) as (client, _), pytest.raises(Unreachable, match="Time"):
        client.monitors.report("import", "failed")


def test_an_event_stream_resumes_after_its_last_event() -> None:
    def stream(number: int) -> httpx.Response:
        text = f"id: {number}\nevent: job.created\ndata: {{}}\n\n"
        return httpx.Response(200, text=text, headers={"content-type": "text/event-stream"})

    away = httpx.ConnectError("refused")
    with answered(stream(1), *[away] * 6, httpx.Response(503), stream(2)) as (client, asked):
        assert [one.id for one in islice(client.events(), 2)] == ["1", "2"]
        assert asked[-1].headers["last-event-id"] == "1"
    with answered(*[away] * 4) as (client, _), pytest.raises(Unreachable):
        next(client.events())


@pytest.mark.parametrize(("times", "owed"), [(None, 1), ("owed", 1), ("skipped", 0)])
async def test_a_pause_owes_or_skips_its_times(api: Api, client: AsyncClient, times, owed) -> None:
    await client.jobs.create("bill", cron="0 2 * * *", url="https://shop.test/a", track="every")
    await client.jobs.pause("bill", times=times)
    api.clock.now += DAY
    await client.jobs.resume("bill")
    assert len([entry async for entry in client.periods.undone()]) == owed
