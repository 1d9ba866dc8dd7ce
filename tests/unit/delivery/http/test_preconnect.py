"""Connections that are opened before their calls, on real sockets."""

import asyncio
import http.server
import os
import socket
import ssl
import struct
import threading
from time import monotonic

import pytest

from tests.support.processes.process import WAIT_TIMEOUT, wait_until
from tests.support.stories.manual_clock import until
from tests.unit.delivery.http.hostile_server import (
    OK,
    Peer,
    answered,
    answering,
    authority,
    calling,
    certified,
    failed,
    on_both_loops,
    polite,
    request,
    serving,
)
from tocsin.client.tls import create_context
from tocsin.delivery.http import HttpClient, HttpOutcome, preconnect, stalls, tls_stream
from tocsin.delivery.http.preconnect import ConnectionRequest
from tocsin.delivery.http.tls import ResumingContext
from tocsin.delivery.http.url import parse_url, single_use_url

HOUR = 3_600.0


@pytest.fixture(autouse=True)
def unhurried(monkeypatch: pytest.MonkeyPatch) -> None:
    """Connections are begun an hour ahead, so that no test depends on the machine's speed."""
    for name in ("MARGIN", "FRESH_LEAD", "FRESH_AGE"):
        monkeypatch.setattr(preconnect, name, HOUR)
    monkeypatch.setattr(stalls, "STALL", HOUR)


def demands(
    url: str, count: int = 1, *, fresh: bool = False, ahead: float = 600
) -> list[ConnectionRequest]:
    parsed = single_use_url(parse_url(url)) if fresh else parse_url(url)
    at = monotonic() + ahead
    return [ConnectionRequest(parsed, at, rank, fresh) for rank in range(1, count + 1)]


async def settled(client: HttpClient) -> None:
    """Wait until every demand is met or given up."""
    ahead = client.preconnector
    await until(lambda: not any(ahead._queues.values()) and not ahead._opening)


async def prepared(client: HttpClient, wanted: list[ConnectionRequest]) -> None:
    client.preconnector.forecast(wanted)
    await settled(client)


async def started(client: HttpClient, url: str) -> HttpOutcome:
    """Call as a job does: on the fast path if there is a connection."""
    ended: asyncio.Future[HttpOutcome] = asyncio.get_running_loop().create_future()
    call = client.start(
        client.build_head("POST", url, ()),
        b"",
        b"{}",
        timeout=WAIT_TIMEOUT,
        max_body=1_000,
        excerpt=1_000,
        may_send=lambda: True,
        ended=ended.set_result,
    )
    return await (client.call(request(url)) if call is None else ended)


def tls() -> ssl.SSLContext:
    return certified("127.0.0.1")


@on_both_loops
async def test_the_call_only_writes_and_nothing_is_written_before() -> None:
    received = []

    async def noting(peer: Peer) -> None:
        received.append(await peer.some())
        peer.send(OK)
        await peer.gone()

    async with serving(noting, tls=tls()) as server, calling() as client:
        await prepared(client, demands(server.url(), 2))
        await until(lambda: server.connections == 2)
        assert not received
        outcome = answered(await started(client, server.url("/hook")))
        assert (outcome.timings.tls_ms, outcome.send_delay_ms) == (None, 0)
        assert received[0].startswith(b"POST /hook ")
        assert client.handshakes.full + client.handshakes.resumed == server.connections == 2


@on_both_loops
async def test_a_demand_that_is_repeated_or_met_opens_nothing() -> None:
    async with serving(tls=tls()) as server, calling(idle_timeout=HOUR) as client:
        answered(await client.call(request(server.url())))
        for _ in range(3):
            await prepared(client, demands(server.url(), 3))
        assert (client.preconnector.opened, client.open_connections) == (2, 3)


@on_both_loops
async def test_a_connection_that_expires_before_the_call_does_not_count() -> None:
    async with serving(tls=tls()) as server, calling(idle_timeout=300) as client:
        answered(await client.call(request(server.url())))
        await prepared(client, demands(server.url(), ahead=600))
        assert client.preconnector.opened == 1


@on_both_loops
async def test_a_distant_call_waits_and_a_new_forecast_withdraws_it() -> None:
    async with serving(tls=tls()) as near, serving(tls=tls()) as far, calling() as client:
        client.preconnector.forecast(demands(far.url(), ahead=2 * HOUR))
        await until(lambda: client.preconnector._wake_at > monotonic() + 60)
        await prepared(client, demands(near.url()))
        assert (client.open_connections, far.connections) == (1, 0)


@pytest.mark.parametrize("claimed_first", [False, True])
@on_both_loops
async def test_a_call_that_is_both_forecast_and_claimed_counts_once(claimed_first: bool) -> None:
    async with serving(tls=tls()) as server, calling() as client:
        ahead = client.preconnector
        client.handshakes.cost = HOUR / 500  # 100 handshakes can wait, but 200 must begin now.
        client.handshakes.threads = 2
        wanted = demands(server.url(), 100, ahead=1.36 * HOUR)
        if not claimed_first:
            ahead.forecast(wanted)
        for demand in wanted:
            ahead.expect(demand)
        if claimed_first:
            ahead.forecast(wanted)
        await until(lambda: ahead._wake_at > monotonic() + 60 or ahead.opened)
        assert not client.pool.has_connections(wanted[0].url.origin)

        ahead.forecast([])  # The claims still need their connections.
        ahead._open_connections(3, monotonic())
        assert len(ahead._opening) == 3


@on_both_loops
async def test_a_burst_that_begins_early_does_not_age_the_connection_of_an_earlier_call() -> None:
    async with serving(tls=tls()) as lone, serving(tls=tls()) as crowd, calling() as client:
        burst = demands(crowd.url(), 50, ahead=4 * HOUR)
        client.preconnector.forecast([*demands(lone.url(), ahead=3 * HOUR), *burst])
        client.preconnector._open_connections(5, monotonic())
        await until(lambda: client.open_connections == 5)
        assert not client.pool.has_connections(parse_url(lone.url()).origin)


@on_both_loops
async def test_the_limits_of_the_pool_hold_and_every_origin_gets_a_connection_first() -> None:
    async with (
        serving(tls=tls()) as one,
        serving(tls=tls()) as two,
        calling(max_idle=4, max_connections_per_origin=3) as client,
    ):
        await prepared(client, demands(one.url(), 9))
        assert client.open_connections == 3
        await prepared(client, demands(two.url(), 9))
        assert client.open_connections == 4
    async with serving(tls=tls()) as one, serving(tls=tls()) as two, calling(max_idle=2) as client:
        first = demands(one.url(), 9)
        await prepared(
            client, [*first, ConnectionRequest(parse_url(two.url()), first[0].at, 1, False)]
        )
        await until(lambda: (one.connections, two.connections) == (1, 1))


@on_both_loops
async def test_connections_that_calls_will_need_are_not_evicted() -> None:
    async with (
        serving(tls=tls()) as used,
        serving(tls=tls()) as unused,
        serving() as other,
        calling(max_idle=2, idle_timeout=HOUR) as client,
    ):
        answered(await client.call(request(used.url())))
        await prepared(client, demands(used.url()) + demands(unused.url()))
        answered(await client.call(request(other.url())))
        assert client.idle_connections == 2
        for server in (used, unused):
            assert answered(await started(client, server.url())).timings.tls_ms is None


@on_both_loops
async def test_an_unused_connection_is_closed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(preconnect, "GRACE", -600)
    async with serving(tls=tls()) as server, calling() as client:
        await prepared(client, demands(server.url()))
        await until(lambda: not client.open_connections)
        assert (client.preconnector.opened, server.seen) == (1, [])


class Rules:
    """Egress rules that can change."""

    rule: str | None = None

    def check(self, host: str, port: int, address: str) -> str | None:
        return self.rule


@pytest.mark.parametrize("fresh", [False, True])
@on_both_loops
async def test_egress_rules_apply_to_the_connection_and_again_to_the_call(fresh: bool) -> None:
    rules = Rules()
    async with serving(tls=tls()) as server, calling(guard=rules) as client:
        rules.rule = "it is private"
        await prepared(client, demands(server.url(), fresh=fresh))
        assert (client.open_connections, server.connections) == (0, 0)
        rules.rule = None
        await prepared(client, demands(server.url(), fresh=fresh, ahead=900))
        assert client.idle_connections == 1
        rules.rule = "it is private"
        outcome = await client.call(request(server.url(), fresh_connection=fresh))
        failed(outcome, "blocked", "it is private", written=False)
        assert not server.seen


@on_both_loops
async def test_a_failure_is_left_for_the_call_to_report() -> None:
    async with serving(tls=certified("other.example")) as server, calling() as client:
        wanted = demands(server.url())
        await prepared(client, wanted)
        client.preconnector.forecast(wanted)
        assert not client.preconnector._queues, "it is not tried again for this call"
        failed(await started(client, server.url()), "tls", "mismatch", written=False)


@on_both_loops
async def test_a_host_that_hangs_delays_neither_others_nor_the_shutdown() -> None:
    with socket.create_server(("127.0.0.1", 0)) as deaf:
        async with serving(tls=tls()) as server, calling(connect_timeout=HOUR) as client:
            hanging = demands(f"https://127.0.0.1:{deaf.getsockname()[1]}", 30)
            client.preconnector.forecast(hanging + demands(server.url(), ahead=900))
            await until(lambda: client.idle_connections)


@pytest.mark.parametrize(("lifetime", "opened"), [(-1.0, 2), (HOUR, 1)])
@on_both_loops
async def test_a_closed_connection_is_replaced_unless_it_was_closed_at_once(
    monkeypatch: pytest.MonkeyPatch, lifetime: float, opened: int
) -> None:
    monkeypatch.setattr(preconnect, "MIN_LIFETIME", lifetime)
    close = asyncio.Event()

    async def closing(peer: Peer) -> None:
        await close.wait()
        peer.send(b"HTTP/1.1 408 Request Timeout\r\nContent-Length: 0\r\n\r\n")

    async with serving(closing, polite, tls=tls()) as server, calling() as client:
        await prepared(client, demands(server.url()))
        close.set()
        ahead = client.preconnector
        await until(lambda: ahead._failed or ahead.opened == 2)
        answered(await started(client, server.url()))
        assert (ahead.opened, len(server.seen)) == (opened, 1)


@pytest.mark.parametrize("fresh", [False, True])
@pytest.mark.parametrize("reset", [False, True])
@on_both_loops
async def test_a_close_that_the_event_loop_has_not_seen_costs_no_attempt(
    fresh: bool, reset: bool
) -> None:
    requests = []
    close, closed = threading.Event(), threading.Event()

    def serve() -> None:
        with tls().wrap_socket(listening.accept()[0], server_side=True) as first:
            close.wait(60)
            first.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", reset, 0))
        closed.set()
        with tls().wrap_socket(listening.accept()[0], server_side=True) as second:
            requests.append(second.recv(10_000))
            second.sendall(OK)

    with socket.create_server(("127.0.0.1", 0)) as listening:
        listening.settimeout(60)
        url = f"https://127.0.0.1:{listening.getsockname()[1]}/"
        served = asyncio.ensure_future(asyncio.to_thread(serve))
        async with calling() as client:
            await prepared(client, demands(url, fresh=fresh))
            (connection,) = client.pool._reserved
            close.set()
            # Without an await, so the event loop learns nothing.
            wait_until(closed.is_set, "the server has closed the connection")
            while connection.is_open:
                os.sched_yield()
            assert not connection.lost
            answered(await client.call(request(url, fresh_connection=fresh)))
        await served
    assert len(requests) == 1


@on_both_loops
async def test_at_most_once_takes_only_a_connection_of_its_own_and_never_sends_twice() -> None:
    async def dropping(peer: Peer) -> None:
        await peer.request()

    async with serving(polite, dropping, tls=tls()) as server, calling() as client:
        await prepared(client, demands(server.url()))
        await until(lambda: server.connections == 1)
        await prepared(client, demands(server.url(), fresh=True))
        outcome = await client.call(request(server.url(), fresh_connection=True))
        failed(outcome, "connection", "before it responded", written=True)
        assert outcome.timings.tls_ms is None
        assert ([one.connection for one in server.seen], server.connections) == ([1], 2)


@on_both_loops
async def test_at_most_once_does_not_take_an_old_connection() -> None:
    async with serving(tls=tls()) as server, calling() as client:
        await prepared(client, demands(server.url(), fresh=True))
        (connection,) = client.pool._reserved
        client.pool._reserved[connection] = monotonic() - 1
        outcome = answered(await client.call(request(server.url(), fresh_connection=True)))
        assert outcome.timings.tls_ms is not None


@pytest.mark.parametrize("fresh", [False, True])
@on_both_loops
async def test_a_call_waits_for_the_connection_that_is_being_opened_for_it(fresh: bool) -> None:
    async with serving(tls=tls()) as server, calling() as client:
        ahead = client.preconnector
        ahead.forecast(demands(server.url(), 2, fresh=fresh))
        ahead._open_connections(2, monotonic())
        calls = [client.call(request(server.url(), fresh_connection=fresh)) for _ in range(2)]
        for outcome in await asyncio.gather(*calls):
            answered(outcome)
        assert ahead.opened == server.connections == 2


@on_both_loops
async def test_a_call_that_waits_for_its_connection_keeps_its_timeout() -> None:
    with socket.create_server(("127.0.0.1", 0)) as deaf:
        async with calling(connect_timeout=HOUR) as client:
            (demand,) = demands(url := f"https://127.0.0.1:{deaf.getsockname()[1]}")
            client.preconnector.forecast([demand])
            await until(lambda: client.open_connections)
            failed(await client.call(request(url, timeout=0.01)), "timeout", written=False)
            await until(lambda: not client.pool.has_connections(demand.url.origin))


@pytest.mark.parametrize("fresh", [False, True])
@on_both_loops
async def test_a_server_gets_no_connection_ahead_while_it_refuses_keep_alive(fresh: bool) -> None:
    closing = answering(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
    async with serving(closing, polite, tls=tls()) as server, calling() as client:
        for _ in range(2):
            await prepared(client, demands(server.url(), fresh=fresh))
            assert client.preconnector.opened == 1
            answered(await client.call(request(server.url(), fresh_connection=fresh)))
            fresh = False
        await prepared(client, demands(server.url(), 2))
        assert client.preconnector.opened > 1


@on_both_loops
async def test_a_close_that_the_call_asked_for_is_not_taken_for_refused_keep_alive() -> None:
    closing = answering(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
    async with serving(closing, tls=tls()) as server, calling() as client:
        answered(await client.call(request(server.url(), fresh_connection=True)))
        await prepared(client, demands(server.url(), fresh=True))
        assert client.preconnector.opened == 1


class KeepingAlive(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        self.wfile.write(OK)


@pytest.mark.parametrize("behind", ["spare", "call"])
@on_both_loops
async def test_unused_connections_that_block_a_server_are_closed_for_good(
    monkeypatch: pytest.MonkeyPatch, behind: str
) -> None:
    monkeypatch.setattr(stalls, "STALL", 0.01)
    with http.server.HTTPServer(("127.0.0.1", 0), KeepingAlive) as server:
        server.socket = tls().wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        url = f"https://127.0.0.1:{server.server_port}/"
        async with calling() as client:
            await prepared(client, demands(url, 3 if behind == "spare" else 1))
            assert (client.preconnector.opened, client.idle_connections) == (1, behind == "call")
            answered(await client.call(request(url, method="GET", body=b"", fresh_connection=True)))
            await prepared(client, demands(url, ahead=900))
            assert (client.preconnector.opened, client.idle_connections) == (1, 0)
        server.shutdown()


@on_both_loops
async def test_calls_go_on_during_a_handshake_whose_time_counts_as_delay(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    computing, go_on = threading.Event(), threading.Event()
    step = tls_stream.TlsStream._handshake_step

    def slow_step(self: tls_stream.TlsStream) -> bool:
        computing.set()
        wait_until(go_on.is_set, "the handshake may continue")
        return step(self)

    async with serving(tls=tls()) as warm, serving(tls=tls()) as cold, calling() as client:
        await prepared(client, demands(warm.url()))
        monkeypatch.setattr(tls_stream.TlsStream, "_handshake_step", slow_step)
        waiting = asyncio.ensure_future(started(client, cold.url()))
        await until(computing.is_set)
        blocked_at = monotonic()
        answered(await started(client, warm.url()))
        await until(lambda: monotonic() > blocked_at + 0.02)
        go_on.set()
        assert answered(await waiting).send_delay_ms >= 20


@on_both_loops
async def test_while_handshakes_queue_up_calls_share_the_connection_of_their_origin() -> None:
    async with serving(tls=tls()) as server, calling(idle_timeout=HOUR) as client:
        client.handshakes.queued += 100
        calls = [client.call(request(server.url(), timeout=HOUR)) for _ in range(5)]
        for outcome in await asyncio.gather(*calls):
            answered(outcome)
        assert client.handshakes.full + client.handshakes.resumed == 1


@on_both_loops
async def test_bodies_of_many_tls_records_pass_in_both_directions() -> None:
    body = os.urandom(300_000).hex().encode()

    async def echoing(peer: Peer) -> None:
        while seen := await peer.request():
            peer.send(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(body) + seen.body)

    async with serving(echoing, tls=tls()) as server, calling(idle_timeout=HOUR) as client:
        for _ in range(2):
            outcome = await client.call(request(server.url(), body=body, excerpt=len(body)))
            assert answered(outcome).excerpt == body.decode()
        assert server.connections == 1


@on_both_loops
async def test_sessions_are_read_only_while_the_event_loop_has_time(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for name in ("_SESSION_DELAY", "_SESSION_RETRY"):
        monkeypatch.setattr(tls_stream, name, 0.001)
    monkeypatch.setattr(tls_stream, "_BUSY_LAG", -HOUR)
    context = create_context(kind=ResumingContext)
    authority().configure_trust(context)
    async with serving(tls=tls()) as server, calling(tls_context=context) as client:
        answered(await client.call(request(server.url())))
        handshakes = client.handshakes
        first = handshakes._reader
        await until(lambda: handshakes._reader is not first)
        assert handshakes._unread
        monkeypatch.setattr(tls_stream, "_BUSY_LAG", HOUR)
        await until(lambda: not handshakes._unread)
