"""The call of an execution is the same on the fast path and in a task."""

import asyncio
import base64
import re
import threading
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from typing import Any
from uuid import uuid4

import pytest

from tests.support.build import NOW, at, attempt, execution, job
from tests.support.engine.engine_lab import ManualClock
from tests.support.store.stores import InMemory
from tests.unit.delivery.http.hostile_server import (
    HostileServer,
    Seen,
    answering,
    calling,
    on_both_loops,
    serving,
)
from tocsin.delivery.deliver import MAX_REDIRECT_URL, PREPARED_BYTES, HttpCaller
from tocsin.delivery.http import HttpClient
from tocsin.delivery.http.message import HttpOutcome
from tocsin.domain.deferred.settings import Deferral
from tocsin.domain.executions.keywords import Keywords
from tocsin.domain.executions.model import (
    Attempt,
    ErrorKind,
    RedirectStep,
    ResponseExcerpt,
    State,
    Timings,
)
from tocsin.domain.jobs.model import DeliveryMode
from tocsin.domain.secrets.value_masking import Mask
from tocsin.domain.targets.http import BasicAuth, BearerAuth, BodyKind, HttpTarget
from tocsin.engine.caller_port import CallResult, NotStarted
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.master_key_encryption import Cipher
from tocsin.services.secrets.service import SecretService
from tocsin.store.port import Claim

ANSWER = b"HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 6\r\n\r\nabcdef"


@dataclass
class Lab:
    """Deliveries to one server."""

    server: HostileServer
    client: HttpClient
    deliver: HttpCaller
    secrets: SecretService
    clock: ManualClock
    may_send: bool = True

    def claim(
        self, path: str = "/hook", *, attempts: Sequence[Attempt] = (), brought: Any = None,
        delivery: DeliveryMode = DeliveryMode.AT_LEAST_ONCE, **target: Any,
    ) -> Claim:  # fmt: skip
        """The claim of an execution that calls the server."""
        one = job(target=HttpTarget(url=self.server.url(path), **target))
        one = replace(one, spec=replace(one.spec, delivery=delivery))
        return Claim(
            execution=execution(
                one, NOW, state=State.CLAIMED, attempts=tuple(attempts), input=brought
            ),
            job=one,
        )

    async def long(self, claim: Claim) -> CallResult:
        """With a task."""
        return await self.deliver.call(claim)

    async def short(self, claim: Claim, prepared: object = None) -> CallResult:
        """Without one; a connection must be idle."""
        ended: asyncio.Future[CallResult | Exception] = asyncio.get_running_loop().create_future()
        assert self.deliver.begin(claim, ended.set_result, prepared) is not None
        result = await ended
        assert isinstance(result, CallResult)
        return result


@asynccontextmanager
async def delivering(
    answers: Sequence[bytes] = (ANSWER,) * 9, *, signed: bool = True
) -> AsyncIterator[Lab]:
    """A server, and what calls it, over one connection that is idle."""
    store = InMemory()
    cipher = Cipher([b"k" * 32])
    vault = Vault(store=store, cipher=cipher, now=lambda: NOW)
    secrets = SecretService(
        store=store, vault=vault, cipher=cipher, now=lambda: NOW, new_id=lambda: str(uuid4())
    )
    await secrets.ensure_signing_key("default")
    async with serving(answering(*answers)) as server, calling() as client:
        lab = Lab(server, client, None, secrets, ManualClock())  # type: ignore[arg-type]
        lab.deliver = HttpCaller(
            client=client,
            clock=lab.clock,
            node_name="node-1",
            max_response=1_000,
            excerpt=4,
            may_send=lambda: lab.may_send,
            vault=vault if signed else None,
        )
        await lab.long(lab.claim("/warm"))
        yield lab


def unexpected(result: CallResult | Exception) -> None:
    """For calls that must not begin."""
    raise AssertionError(result)


def same(one: Seen, other: Seen) -> bool:
    """Whether two requests are alike but for the span, which is each call's own."""
    return (one.method, one.target, _headers(one), one.body) == (
        other.method,
        other.target,
        _headers(other),
        other.body,
    )


def _headers(seen: Seen) -> list[tuple[str, str]]:
    return [(name, value[:-19] if name == "traceparent" else value) for name, value in seen.headers]


TARGETS: list[dict[str, Any]] = [
    {},
    {"method": "GET"},
    {"method": "DELETE", "headers": (("X-Team", "ops"), ("Accept", "text/plain"))},
    {"body_kind": BodyKind.JSON, "body": {"any": ["json", 1, None]}},
    {"body_kind": BodyKind.JSON, "body": {"at": "{{ fire_time }}", "{{{{": "{{{{"}},
    {"body_kind": BodyKind.TEXT, "body": "tick {{ attempt }} é"},
    {"body_kind": BodyKind.TEXT, "body": "tick", "headers": (("content-type", "text/x"),)},
    {"body_kind": BodyKind.BASE64, "body": "AAEC/w=="},
    {"path": "/{{ job_name }}?id={{ execution_id }}"},
    {"headers": (("X-Fire", "{{ fire_time_ms }}"), ("User-Agent", "x"))},
    {"brought": '{"with":"a trigger"}'},
    {"body_kind": BodyKind.TEXT, "body": "the job's own", "brought": "[2]"},
    {"attempts": [attempt(1, error_kind=ErrorKind.TIMEOUT), attempt(2)]},
]


@pytest.mark.parametrize("signed", [True, False])
@pytest.mark.parametrize("fields", TARGETS)
@on_both_loops
async def test_fast_and_task_paths_send_the_same_request(
    fields: dict[str, Any], signed: bool
) -> None:
    async with delivering(signed=signed) as lab:
        claim = lab.claim(**fields)
        results = [
            await lab.long(claim),
            await lab.short(claim),
            await lab.short(claim, lab.deliver.prepare(claim, NOW)),
            await lab.long(claim),
        ]
        first, *others = lab.server.seen[1:]
        assert len(others) == 3
        assert all(same(first, other) for other in others)
        assert (first.header("webhook-signature") is not None) is signed
        assert first.header("Tocsin-Job-Name") == claim.job.name
        assert first.header("Tocsin-Attempt") == str(len(claim.execution.attempts) + 1)
        traces = {str(seen.header("traceparent")) for seen in (first, *others)}
        assert len(traces) == 4
        # Nothing is recorded here, so receivers are not asked to record the call either.
        trace = claim.execution.id.replace("-", "")
        assert all(re.fullmatch(f"00-{trace}-[0-9a-f]{{16}}-00", one) for one in traces)
        assert first.header("Idempotency-Key") == claim.execution.id
        assert [result.attempt.error_kind for result in results] == [None] * 4
        assert lab.server.connections == 1


@on_both_loops
async def test_fast_and_task_paths_record_the_whole_attempt() -> None:
    async with delivering() as lab:
        for way in (lab.long, lab.short):
            began = time.perf_counter()
            result = await way(lab.claim(attempts=[attempt(1, error_kind=ErrorKind.TIMEOUT)]))
            enclosing_ms = 1_000 * (time.perf_counter() - began)
            assert (result.request_written, result.retry_after) == (True, None)
            made = result.attempt
            assert (made.number, made.started_at, made.node) == (2, NOW, "node-1")
            assert (made.http_status, made.error_kind, made.error) == (200, None, None)
            assert made.response is not None
            assert (made.response.excerpt, made.response.truncated) == ("abcd", True)
            timings = made.timings
            assert timings is not None
            assert (timings.dns_ms, timings.connect_ms, timings.proxy_ms) == (None, None, None)
            assert timings.tls_ms is None
            assert timings.total_ms == made.duration_ms
            assert timings.first_byte_ms is not None
            assert 0 < timings.first_byte_ms <= made.duration_ms <= enclosing_ms


@on_both_loops
async def test_fast_and_task_paths_reach_the_same_result() -> None:
    refusal = b"HTTP/1.1 503 Busy\r\nRetry-After: 7\r\nContent-Length: 2\r\n\r\nno"
    async with delivering([ANSWER, refusal, refusal, refusal]) as lab:
        for way in (lab.long, lab.short, lab.short):
            result = await way(lab.claim())
            assert (result.attempt.http_status, result.retry_after) == (503, 7_000)
            assert result.attempt.error_kind is ErrorKind.HTTP_STATUS
            assert result.attempt.error == "HTTP 503 Service Unavailable (expected 2xx)"


@on_both_loops
async def test_a_call_that_needs_a_task_does_not_start_on_the_fast_path() -> None:
    async with delivering() as lab:
        for fields in (
            {"redirects": 1},
            {"delivery": DeliveryMode.AT_MOST_ONCE},
            {"headers": (("X", "a\r\nb"),)},
            {"headers": (("Content-Length", "1"),)},
        ):
            claim = lab.claim(**fields)  # type: ignore[arg-type]
            for _ in range(2):
                assert lab.deliver.begin(claim, unexpected) is None
        assert lab.client.idle_connections == 1
        assert len(lab.server.seen) == 1


@on_both_loops
async def test_the_password_of_a_call_is_sent_and_not_shown_on_either_path() -> None:
    echoed = base64.b64encode(b"ops:hunter22").decode()
    answer = f"HTTP/1.1 200 OK\r\nContent-Length: {len(echoed)}\r\n\r\n{echoed}".encode()
    async with delivering([ANSWER, answer, answer]) as lab:
        for way in (lab.long, lab.short):
            result = await way(lab.claim(auth=BasicAuth(username="ops", password="hunter22")))
            assert lab.server.seen[-1].header("Authorization") == f"Basic {echoed}"
            assert result.attempt.response is not None
            assert echoed not in result.attempt.response.excerpt


@on_both_loops
async def test_the_history_shows_where_a_call_was_redirected_to_without_its_secrets() -> None:
    echoed = base64.b64encode(b"ops:hunter22").decode()
    moved = f"HTTP/1.1 302 Moved\r\nLocation: /{echoed}/{'x' * 600}\r\nContent-Length: 0\r\n\r\n"
    async with delivering([ANSWER, moved.encode(), ANSWER]) as lab:
        auth = BasicAuth(username="ops", password="hunter22")
        result = await lab.long(lab.claim(redirects=1, auth=auth))
        first, second = result.attempt.steps
        assert first == RedirectStep(method="POST", url=lab.server.url("/hook"), status=302)
        assert (second.method, second.status) == ("GET", 200)
        assert second.url.startswith(lab.server.url("/[secret]/xxx"))
        assert len(second.url) == MAX_REDIRECT_URL


@on_both_loops
async def test_neither_path_starts_without_the_lease() -> None:
    async with delivering() as lab:
        lab.may_send = False
        with pytest.raises(NotStarted):
            lab.deliver.begin(lab.claim(), unexpected)
        with pytest.raises(NotStarted):
            await lab.long(lab.claim())
        assert len(lab.server.seen) == 1


@on_both_loops
async def test_the_target_cache_is_bounded_by_number_and_by_bytes(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with delivering() as lab:
        kept = lab.deliver._composer._compiled
        kept.clear()
        monkeypatch.setattr("tocsin.delivery.compose.MAX_CACHED_TARGETS", 3)
        seen = []
        for _ in range(5):
            await lab.short(lab.claim())
            seen.append(len(kept))
        assert seen == [1, 2, 3, 1, 2]
        monkeypatch.setattr("tocsin.delivery.compose.MAX_CACHED_TARGETS", 1_000)
        monkeypatch.setattr("tocsin.delivery.compose.COMPILED_BYTES", 900)
        kept.clear()
        lab.deliver._composer._compiled_bytes = 0
        sizes = []
        for body in ("x" * 400, "y" * 400, "z" * 5_000):
            await lab.long(lab.claim(body_kind=BodyKind.TEXT, body=body))
            sizes.append((len(kept), lab.deliver._composer._compiled_bytes > 900))
        assert sizes == [(1, False), (2, False), (0, False)]


@on_both_loops
async def test_a_target_that_is_called_once_is_not_cached() -> None:
    async with delivering() as lab:
        lab.deliver._composer._compiled.clear()
        once = lab.claim()
        spec = replace(once.job.spec, schedule=at(NOW))
        await lab.short(replace(once, job=replace(once.job, spec=spec)))
        assert not lab.deliver._composer._compiled


@on_both_loops
async def test_a_changed_job_is_called_with_its_current_definition() -> None:
    async with delivering() as lab:
        claim = lab.claim("/old")
        await lab.short(claim)
        after = replace(
            claim.job,
            version=2,
            spec=replace(claim.job.spec, target=HttpTarget(url=lab.server.url("/new"))),
        )
        await lab.short(replace(claim, job=after), lab.deliver.prepare(claim, NOW))
        await lab.long(replace(claim, job=after))
        assert [seen.target for seen in lab.server.seen[1:]] == ["/old", "/new", "/new"]


@on_both_loops
async def test_a_timestamp_is_at_most_three_seconds_old_and_never_ahead() -> None:
    async with delivering() as lab:
        await lab.long(lab.claim())  # Opens the connection.
        for wait in (-2_000, 0, 1_000, 3_000, 4_000):
            claim = lab.claim()
            prepared = lab.deliver.prepare(claim, lab.clock.now() - wait)
            await lab.short(claim, prepared)
            age = lab.clock.now() // 1_000 - int(lab.server.seen[-1].header("webhook-timestamp"))
            assert 0 <= age <= 3, wait


@on_both_loops
async def test_a_prepared_call_that_leaves_late_is_signed_again() -> None:
    async with delivering() as lab:
        claim = lab.claim()
        prepared = lab.deliver.prepare(claim, NOW)
        lab.clock.pass_by(7_000)
        await lab.short(claim, prepared)
        await lab.long(claim)
        late, fresh = lab.server.seen[1:]
        assert late.header("webhook-timestamp") == str(NOW // 1_000 + 7)
        assert same(late, fresh)


@on_both_loops
async def test_a_prepared_call_sends_and_masks_the_current_secret() -> None:
    async with delivering() as lab:
        claim = lab.claim(auth=BearerAuth(token="{{ secret.KEY }}"))
        assert lab.deliver.prepare(claim, NOW) is None
        await lab.secrets.set("default", "KEY", {"value": "the-old-one"})
        prepared = lab.deliver.prepare(claim, NOW)
        assert prepared is not None
        await lab.secrets.set("default", "KEY", {"value": "abcdefgh"})
        result = await lab.short(claim, prepared)
        assert lab.server.seen[-1].header("Authorization") == "Bearer abcdefgh"
        assert result.attempt.response == ResponseExcerpt(excerpt="[secret]", truncated=True)
        elsewhere = replace(claim, execution=replace(claim.execution, namespace="other"))
        assert "does not exist" in str((await lab.long(elsewhere)).attempt.error)


@on_both_loops
async def test_jobs_with_the_same_credentials_each_fill_in_their_own_values() -> None:
    async with delivering() as lab:
        for _ in range(2):
            claim = lab.claim(auth=BearerAuth(token="{{ job_id }}"))
            await lab.short(claim)
            assert lab.server.seen[-1].header("Authorization") == f"Bearer {claim.job.id}"


@on_both_loops
async def test_a_large_request_is_not_kept_until_its_instant() -> None:
    async with delivering() as lab:
        claim = lab.claim(body_kind=BodyKind.TEXT, body="x" * PREPARED_BYTES)
        assert lab.deliver.prepare(claim, NOW) is None
        await lab.short(claim)
        assert len(lab.server.seen[-1].body) == PREPARED_BYTES


async def test_each_field_of_an_attempt_is_that_of_the_outcome() -> None:
    timings = Timings(dns_ms=1.0, connect_ms=2.0, first_byte_ms=3.0, total_ms=6.5)
    outcome = HttpOutcome(
        status=503,
        content_type="text/plain",
        location=None,
        retry_after="7",
        excerpt="busy",
        truncated=True,
        error_kind=None,
        error=None,
        request_written=True,
        timings=timings,
        total_ms=6.5,
    )
    async with delivering() as lab:
        result = lab.deliver.to_call_result(outcome, job(), 3, at(2))
    assert result.attempt == Attempt(
        number=3,
        started_at=at(2),
        duration_ms=6.5,
        http_status=503,
        error_kind=ErrorKind.HTTP_STATUS,
        error=result.attempt.error,
        node="node-1",
        timings=timings,
        response=ResponseExcerpt(excerpt="busy", truncated=True),
    )
    assert "503" in (result.attempt.error or "")
    assert result.request_written
    assert result.retry_after == 7_000


def response(body: bytes, status: int = 200, headers: bytes = b"") -> bytes:
    return b"HTTP/1.1 %d X\r\n%sContent-Length: %d\r\n\r\n%s" % (status, headers, len(body), body)


@pytest.mark.parametrize("way", ["long", "short"])
async def test_keywords_are_searched_beyond_the_excerpt_up_to_the_size_limit(way: str) -> None:
    latin = b"Content-Type: text/plain; charset=iso-8859-1\r\n"
    expected = {
        response(b"rows done"): None,
        response(b"rows done, 1 error"): 'the response contains "error"',
        response(b"rows done, \xe9chec", headers=latin): 'the response contains "échec"',
        response(rb"rows done, \u00e9chec"): 'the response contains "échec"',
        response(rb"rows done, \u00E9chec"): 'the response contains "échec"',
        response(b"rows Done"): "the response contains no success keyword",
        response(b"rows" + b" " * 996 + b"done"): "the response contains no success keyword",
        response(b"rows done", 500): "HTTP 500 Internal Server Error (expected 2xx)",
    }
    keywords = Keywords(success=("done",), failure=("error", "échec"))
    compressed = response(b"\x1f\x8b", headers=b"Content-Encoding: gzip\r\n")
    async with delivering([ANSWER, *expected, compressed]) as lab:
        for error in expected.values():
            made = (await getattr(lab, way)(lab.claim(keywords=keywords))).attempt
            assert (made.error, made.response) == (
                error,
                ResponseExcerpt(excerpt="rows", truncated=True),
            )
        only_failure = lab.claim(keywords=Keywords(failure=("error",)))
        assert (await getattr(lab, way)(only_failure)).attempt.error_kind is ErrorKind.KEYWORD


@pytest.mark.parametrize(
    ("location", "shown"),
    [
        ("/accounts/login?next=/hook&token=hunter2", "/accounts/login"),
        ("https://ann:hunter2@sso.example/in;jsessionid=1#code", "https://sso.example/in"),
        ("/moved/a-long-token", "/moved/[secret]"),
    ],
)
async def test_a_redirect_names_its_destination_and_does_not_advise_following(location, shown):
    async with delivering(
        [ANSWER, response(b"", 307, f"Location: {location}\r\n".encode())]
    ) as lab:
        await lab.secrets.set("default", "KEY", {"value": "a-long-token"})
        result = await lab.long(lab.claim(auth=BearerAuth(token="{{ secret.KEY }}")))
    assert result.attempt.error == (
        f"HTTP 307 Temporary Redirect (expected 2xx); it redirects to {shown}; "
        "use that URL if it is the right one"
    )


async def test_the_202_of_deferred_work_is_not_searched_but_another_response_is() -> None:
    target = {"keywords": Keywords(success=("done",)), "deferred": Deferral(deadline=1_000)}
    async with delivering([ANSWER, response(b"queued", 202), response(b"queued")]) as lab:
        kinds = [(await lab.long(lab.claim(**target))).attempt.error_kind for _ in range(2)]
    assert kinds == [None, ErrorKind.KEYWORD]


async def test_a_long_secret_is_masked_in_a_thread(monkeypatch):
    secret, mask, threads = "abcdefgh" * 600, Mask.__call__, []

    def note(*args, **options):
        threads.append(threading.current_thread())
        return mask(*args, **options)

    monkeypatch.setattr(Mask, "__call__", note)
    async with delivering() as lab:
        await lab.secrets.set("default", "KEY", {"value": secret})
        claim = lab.claim(auth=BearerAuth(token="{{ secret.KEY }}"))
        assert lab.deliver.begin(claim, unexpected) is None
        result = await lab.long(claim)
    assert result.attempt.response == ResponseExcerpt(excerpt="[secret]", truncated=True)
    assert [thread is threading.current_thread() for thread in threads] == [False]


async def test_a_large_response_is_searched_for_many_keywords_in_a_thread(monkeypatch):
    keywords = Keywords(failure=(*(f"absent-{number}" for number in range(99)), "xx"))
    check, threads = Keywords.check, []

    def note(*args):
        threads.append(threading.current_thread())
        return check(*args)

    monkeypatch.setattr(Keywords, "check", note)
    async with delivering([response(b"y" * 900_000 + b"xx")]) as lab:
        caller = HttpCaller(
            client=lab.client,
            clock=lab.clock,
            node_name="a",
            max_response=2**20,
            excerpt=4,
            may_send=lambda: True,
        )
        assert caller.prepare(lab.claim(keywords=keywords), NOW) is None
        result = await caller.call(lab.claim(keywords=keywords))
    assert result.attempt.error == 'the response contains "xx"'
    assert [thread is threading.current_thread() for thread in threads] == [False]


async def test_a_keyword_is_found_at_the_end_of_a_large_response() -> None:
    async with delivering([ANSWER, response(b"x" * 900_000 + b"error")]) as lab:
        caller = HttpCaller(
            client=lab.client,
            clock=lab.clock,
            node_name="a",
            max_response=2**20,
            excerpt=4,
            may_send=lambda: True,
        )
        result = await caller.call(lab.claim(keywords=Keywords(failure=("error",))))
    assert result.attempt.error == 'the response contains "error"'
