"""Calls through working and faulty proxies."""

import asyncio
import base64
import socket
import ssl
from collections.abc import Sequence

import pytest

from tests.support.delivery.refused import REFUSED
from tests.support.processes.process import WAIT_TIMEOUT
from tests.support.stories.manual_clock import until
from tests.unit.delivery.http.client_network import Fixed, Rules, full
from tests.unit.delivery.http.connect_proxy import (
    BASIC,
    LOGIN,
    OPENED,
    SECRET,
    ConnectProxy,
    through,
)
from tests.unit.delivery.http.hostile_server import (
    OK,
    Peer,
    Script,
    answered,
    answering,
    calling,
    certified,
    client_clock,
    failed,
    holding,
    on_both_loops,
    polite,
    request,
    serving,
    timed_out,
)
from tocsin.delivery.http import HttpClient, HttpOutcome, SystemResolver
from tocsin.domain.calls.proxy import ProxyRules


def hidden(outcome: HttpOutcome) -> HttpOutcome:
    """Assert that a failure does not tell how the proxy is logged in to."""
    assert SECRET not in str(outcome)
    assert BASIC.split()[1] not in str(outcome)
    return outcome


async def call_through(script: Script) -> HttpOutcome:
    """Call once through a proxy that does what its script says; nothing stays open."""
    async with serving(script) as server, calling(proxies=through(server)) as client:
        outcome = await client.call(request("http://hook.example/"))
        while client.open_connections:
            await asyncio.sleep(0)
        return hidden(outcome)


@on_both_loops
async def test_a_call_over_tls_goes_through_a_tunnel() -> None:
    proxy = ConnectProxy(names={"hook.example": "127.0.0.1"}, credentials=BASIC)
    async with (
        serving(tls=certified("hook.example")) as target,
        serving(proxy) as server,
        calling(proxies=through(server), user_agent="tocsin/9") as client,
    ):
        url = f"https://hook.example:{target.port}/secret-path"
        outcome = answered(await client.call(request(url, headers=[("X-Token", "t0ken")])))
        assert outcome.excerpt == "ok"
        assert proxy.targets == [f"hook.example:{target.port}"]
        assert proxy.header("Host") == proxy.targets
        assert proxy.header("User-Agent") == ["tocsin/9"]
        assert proxy.header("Proxy-Authorization") == [BASIC]
        timings = outcome.timings
        phases = (timings.connect_ms, timings.proxy_ms, timings.tls_ms, timings.first_byte_ms)
        assert all(phase is not None for phase in phases)
        assert 0 < sum(phase or 0.0 for phase in phases) <= timings.total_ms
        assert timings.dns_ms is None
        # The proxy carries what it cannot read, and the target is told nothing of the proxy.
        assert b"t0ken" not in proxy.carried
        assert b"secret-path" not in proxy.carried
        [seen] = target.seen
        assert seen.target == "/secret-path"
        assert seen.header("Proxy-Authorization") is None


@on_both_loops
async def test_a_call_without_tls_goes_through_a_tunnel_too() -> None:
    proxy = ConnectProxy(names={"hook.example": "127.0.0.1"})
    async with (
        serving() as target,
        serving(proxy) as server,
        calling(proxies=through(server, login="")) as client,
    ):
        outcome = answered(await client.call(request(f"http://hook.example:{target.port}/a?b")))
        assert outcome.timings.proxy_ms is not None
        assert outcome.timings.tls_ms is None
        assert proxy.header("Proxy-Authorization") == [None]
        assert [(seen.method, seen.target) for seen in target.seen] == [("POST", "/a?b")]


@on_both_loops
async def test_a_tunnel_is_kept_for_the_next_call_to_its_target_only() -> None:
    proxy = ConnectProxy()
    async with (
        serving() as one,
        serving() as other,
        serving(proxy) as server,
        calling(proxies=through(server)) as client,
    ):
        for target in (one, one, other, one):
            answered(await client.call(request(target.url())))
        assert (one.connections, other.connections, client.idle_connections) == (1, 1, 2)
        assert proxy.targets == [f"127.0.0.1:{one.port}", f"127.0.0.1:{other.port}"]
        outcome = answered(await client.call(request(one.url())))
        assert (outcome.timings.connect_ms, outcome.timings.proxy_ms) == (None, None)


@on_both_loops
async def test_at_most_once_gets_a_tunnel_of_its_own() -> None:
    proxy = ConnectProxy()
    async with (
        serving() as target,
        serving(proxy) as server,
        calling(proxies=through(server)) as client,
    ):
        for _ in range(2):
            answered(await client.call(request(target.url(), fresh_connection=True)))
        assert (target.connections, len(proxy.heads), client.idle_connections) == (2, 2, 0)


@pytest.mark.parametrize(
    "opened",
    [
        b"HTTP/1.0 200 Connection established\r\nProxy-Agent: x\r\n\r\n",
        b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n\r\n",
        # Headers that RFC 9110, 9.3.6 forbids, and tells clients to ignore.
        b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\nConnection: close\r\n\r\n",
        b"HTTP/1.1 204 OK\r\nTransfer-Encoding: chunked\r\n\r\n",
        b"HTTP/1.1 299\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nX : y\r\n\r\n",
        b"HTTP/1.1 200 OK\r\n" + b"A: b\r\n" * 101 + b"\r\n",
    ],
)
@on_both_loops
async def test_every_2xx_opens_a_tunnel(opened: bytes) -> None:
    async with (
        serving(tls=certified("127.0.0.1")) as target,
        serving(ConnectProxy(opened=opened)) as server,
        calling(proxies=through(server)) as client,
    ):
        answered(await client.call(request(target.url())))
        answered(await client.call(request(target.url())))
        assert target.connections == 1


@on_both_loops
async def test_a_proxy_with_several_addresses_reaches_an_ipv6_target() -> None:
    proxy = ConnectProxy()
    async with serving(host="::1") as target, serving(proxy) as server:
        rules = ProxyRules.parse(f"http://proxy.example:{server.port}", "")
        resolver = Fixed("127.0.0.9", "127.0.0.1")
        async with calling(proxies=rules, resolver=resolver) as client:
            outcome = answered(await client.call(request(target.url())))
            assert outcome.timings.dns_ms is not None
            assert proxy.targets == [f"[::1]:{target.port}"]
            assert resolver.asked == 1


@pytest.mark.needs("linux")
@on_both_loops
async def test_an_excluded_host_is_called_directly() -> None:
    proxy = ConnectProxy()
    async with (
        serving() as direct,
        serving(host="127.0.0.2") as beyond,
        serving(proxy) as server,
        calling(
            proxies=through(server, no_proxy="127.0.0.1/32,internal"), resolver=Fixed("127.0.0.1")
        ) as client,
    ):
        outcome = answered(await client.call(request(direct.url())))
        assert outcome.timings.proxy_ms is None
        answered(await client.call(request(f"http://a.internal:{direct.port}/")))
        assert proxy.heads == []
        answered(await client.call(request(beyond.url())))
        assert proxy.targets == [f"127.0.0.2:{beyond.port}"]


@pytest.mark.needs("linux")
@on_both_loops
async def test_the_proxy_is_chosen_for_each_redirect_hop() -> None:
    proxy = ConnectProxy()
    async with serving() as direct:
        moved = f"HTTP/1.1 307 Go\r\nLocation: {direct.url('/x')}\r\nContent-Length: 0\r\n\r\n"
        async with (
            serving(holding(moved.encode()), host="127.0.0.2") as beyond,
            serving(proxy) as server,
            calling(proxies=through(server, no_proxy="127.0.0.1")) as client,
        ):
            answered(await client.call(request(beyond.url(), redirects=1)))
            assert proxy.targets == [f"127.0.0.2:{beyond.port}"]
            assert [seen.target for seen in direct.seen] == ["/x"]


@pytest.mark.parametrize(
    ("login", "words"),
    [
        ("", ["asks for a user and password", "407", "add them to TOCSIN_PROXY"]),
        (f"ops:not-{SECRET}", ["does not accept the user and password", "407"]),
    ],
)
@on_both_loops
async def test_proxy_authentication_failure_is_a_connection_error(
    login: str, words: Sequence[str]
) -> None:
    proxy = ConnectProxy(credentials=BASIC)
    async with (
        serving() as target,
        serving(proxy) as server,
        calling(proxies=through(server, login=login)) as client,
    ):
        outcome = hidden(await client.call(request(target.url())))
        place = f"the proxy 127.0.0.1:{server.port}"
        failed(outcome, "connection", place, target.url()[7:-1], *words, written=False)
        assert outcome.timings.proxy_ms is not None
        assert (outcome.status, target.connections) == (None, 0)


def test_credentials_are_percent_encoded_and_leave_as_utf_8() -> None:
    proxy = ProxyRules.parse("http://o%40ps:p%3A%2F%C3%BC@proxy:3128", "").proxy
    assert proxy is not None
    assert proxy.authorization == "Basic " + base64.b64encode("o@ps:p:/ü".encode()).decode()


def saying(answer: bytes) -> Script:
    """A proxy that answers every CONNECT so, and waits."""

    async def script(peer: Peer) -> None:
        if await peer.head():
            peer.send(answer)
            await peer.gone()

    return script


@pytest.mark.parametrize(
    ("answer", "kind", "words"),
    [
        (
            b"HTTP/1.1 403 No\r\n\r\n",
            "blocked",
            "forbids the connection (403 Forbidden); many proxies",
        ),
        (b"HTTP/1.1 405 No\r\n\r\n", "connection", "does not support tunnels (405"),
        (b"HTTP/1.1 501 No\r\n\r\n", "connection", "does not support tunnels (501"),
        (b"HTTP/1.1 502 No\r\n\r\n", "connection", "cannot reach the target (502 Bad Gateway)"),
        (b"HTTP/1.1 503 No\r\n\r\n", "connection", "cannot reach the target (503"),
        (b"HTTP/1.1 504 No\r\n\r\n", "connection", "cannot reach the target (504"),
        (b"HTTP/1.1 302 No\r\nLocation: /\r\n\r\n", "connection", "returned 302 Found"),
        (b"HTTP/1.1 799 No\r\nContent-Length: 999999999\r\n\r\n", "connection", "returned 799"),
        (
            b"HTTP/1.1 407 No\r\nProxy-Authenticate: Negotiate\r\n"
            b"Proxy-Authenticate: NTLM x\r\n\r\n",
            "connection",
            "asks for Negotiate, NTLM (407",
        ),
        (
            b"HTTP/1.1 407 No\r\nProxy-Authenticate: \x1b[2J\r\n\r\n",
            "connection",
            "not accept the",
        ),
        (b"HTTP/1.1 407 No\r\nProxy-Authenticate: \xff\r\n\r\n", "connection", "not accept the"),
        (b"SSH-2.0-OpenSSH_9.0\r\n", "protocol", "not valid HTTP/1.1"),
        (b"\x15\x03\x03\x00\x02\x02\x28", "protocol", "it uses TLS; only"),
        (b"HTTP/1.1 200 OK\r\nA: " + b"b" * 70_000, "protocol", "65536 bytes"),
        (b"HTTP/1.1 103 Hints\r\n\r\n" * 4000, "protocol", "65536 bytes"),
        (b"HTTP/1.1 101 Go\r\nUpgrade: x\r\nConnection: upgrade\r\n\r\n", "protocol", "another"),
        (OPENED + b"HTTP/1.1 200 OK\r\n\r\n", "protocol", "more than the head"),
    ],
)
@on_both_loops
async def test_a_refused_tunnel_fails_the_call(answer: bytes, kind: str, words: str) -> None:
    outcome = await call_through(saying(answer))
    failed(outcome, kind, "cannot connect through the proxy 127.0.0.1:", words, written=False)
    assert "hook.example:80" in str(outcome.error)
    assert outcome.status is None
    assert outcome.error is not None
    assert outcome.error.isprintable()


@pytest.mark.parametrize(
    ("sent", "reset", "words"),
    [
        (b"", False, "closed the connection without a response"),
        (b"", True, "reset the connection without a response"),
        (b"HTTP/1.1 2", False, "closed the connection inside its response"),
        (b"HTTP/1.1 100 Continue\r\n\r\n", False, "closed the connection inside its response"),
    ],
)
@on_both_loops
async def test_a_proxy_that_hangs_up_is_a_connection_error(
    sent: bytes, reset: bool, words: str
) -> None:
    async def script(peer: Peer) -> None:
        await peer.head()
        if sent:
            peer.send(sent)
        if reset:
            peer.reset()

    failed(await call_through(script), "connection", "the proxy", words, written=False)


@on_both_loops
async def test_a_proxy_that_speaks_or_closes_before_it_is_asked_fails_the_call() -> None:
    async def banner(peer: Peer) -> None:
        peer.send(b"220 mail.example ESMTP\r\n")
        await peer.gone()

    async def closing(peer: Peer) -> None:
        pass

    for script in (banner, closing):
        outcome = await call_through(script)
        assert outcome.error_kind in {"connection", "protocol"}
        assert "the proxy" in str(outcome.error)
        assert not outcome.request_written


@pytest.mark.needs("linux")
@on_both_loops
async def test_a_closed_proxy_port_is_a_connection_error() -> None:
    for host, words in (
        ("127.0.0.1", f"the proxy 127.0.0.1:{REFUSED}: connection refused"),
        ("proxy.example", "(127.0.0.9)"),
    ):
        rules = ProxyRules.parse(f"http://{LOGIN}@{host}:{REFUSED}", "")
        async with calling(proxies=rules, resolver=Fixed("127.0.0.9")) as client:
            outcome = hidden(await client.call(request("https://hook.example/")))
            failed(outcome, "connection", "cannot connect to the proxy", words, written=False)


@on_both_loops
async def test_a_proxy_whose_name_does_not_exist_is_a_dns_error() -> None:
    def unknown(host: str) -> Sequence[str]:
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

    rules = ProxyRules.parse(f"http://{LOGIN}@nowhere.invalid:3128", "")
    async with calling(proxies=rules, resolver=SystemResolver(lookup=unknown)) as client:
        outcome = hidden(await client.call(request("http://hook.example/")))
        failed(outcome, "dns", "the proxy, nowhere.invalid", "TOCSIN_PROXY", written=False)


async def dripping(peer: Peer) -> None:
    """Say yes, but a byte at a time, and never the whole of it."""
    await peer.head()
    for byte in b"HTTP/1.1 200 OK\r\nX: " + b"y" * 60_000:
        peer.send(bytes([byte]))
        await peer.drain()
        await asyncio.sleep(0.01)


@pytest.mark.parametrize("script", [holding(), dripping, saying(b"HTTP/1.1 100 Continue\r\n\r\n")])
@on_both_loops
async def test_a_slow_proxy_times_out(script: Script) -> None:
    async with serving(script) as server:
        waiting = f"waiting for the proxy 127.0.0.1:{server.port} to connect to hook.example:443"

        async def call(seconds: float) -> HttpOutcome:
            async with calling(proxies=through(server)) as client:
                outcome = await client.call(request("https://hook.example/", timeout=seconds))
                while client.open_connections:
                    await asyncio.sleep(0)
                return hidden(outcome)

        async def connect(seconds: float) -> HttpOutcome:
            async with calling(proxies=through(server), connect_timeout=seconds) as client:
                outcome = await client.call(request("https://hook.example/"))
                while client.open_connections:
                    await asyncio.sleep(0)
                return hidden(outcome)

        for within, what in ((call, "no response"), (connect, "no connection")):
            outcome = await timed_out(within, waiting, what, written=False)
            assert outcome.timings.proxy_ms is not None


@on_both_loops
async def test_a_hanging_connect_to_the_proxy_times_out() -> None:
    with full() as port:
        rules = ProxyRules.parse(f"http://127.0.0.1:{port}", "")
        async with calling(proxies=rules) as client:
            with client_clock() as clock:
                outcome = await clock.run(client.call(request("http://hook.example/")))
            failed(outcome, "timeout", f"connecting to the proxy 127.0.0.1:{port}", written=False)


@on_both_loops
async def test_an_endless_connect_response_is_a_protocol_error() -> None:
    async def endless(peer: Peer) -> None:
        await peer.head()
        peer.send(b"HTTP/1.1 200 OK\r\n")
        while True:
            peer.send(b"X-Filler: " + b"x" * 1000 + b"\r\n")
            await peer.drain()

    outcome = await call_through(endless)
    assert outcome.error_kind == "protocol"
    assert "the proxy" in str(outcome.error)


@pytest.mark.parametrize("closing", [False, True])
@on_both_loops
async def test_cancelling_while_the_proxy_connects_closes_the_connection(closing: bool) -> None:
    asked = asyncio.Event()

    async def silent(peer: Peer) -> None:
        await peer.head()
        asked.set()
        await peer.gone()

    async with serving(silent) as server, calling(proxies=through(server)) as client:
        call = asyncio.create_task(client.call(request("https://hook.example/")))
        await asked.wait()
        assert client.open_connections == 1
        if closing:
            await client.close()
            assert client.open_connections == 0
            failed(await call, "cancelled", written=False)
        else:
            call.cancel()
            with pytest.raises(asyncio.CancelledError):
                await call
        await server.closed.wait()


@on_both_loops
async def test_cancelling_at_any_moment_leaks_nothing() -> None:
    proxy = ConnectProxy()
    async with (
        serving(tls=certified("127.0.0.1")) as target,
        serving(proxy) as server,
        calling(proxies=through(server), max_connections_per_origin=1) as client,
    ):
        for turns in range(40):
            call = asyncio.create_task(client.call(request(target.url())))
            for _ in range(turns):
                await asyncio.sleep(0)
            call.cancel()
            await asyncio.gather(call, return_exceptions=True)
        answered(await client.call(request(target.url())))


@on_both_loops
async def test_a_tls_failure_inside_a_tunnel_names_the_target() -> None:
    async def plain(peer: Peer) -> None:
        await peer.some()
        peer.send(b"HTTP/1.1 400 Bad Request\r\n\r\n")

    async def ending(peer: Peer) -> None:
        await peer.some()

    cases: list[tuple[ssl.SSLContext | None, Script, str, str]] = [
        (certified("127.0.0.1", expired=True), polite, "tls", "renew it"),
        (certified("other.example"), polite, "tls", "IP address mismatch"),
        (None, plain, "tls", "does not use TLS"),
        (None, ending, "connection", "TLS handshake"),
        (None, holding(), "timeout", "TLS handshake"),
    ]
    for tls, script, kind, words in cases:
        async with (
            serving(script, tls=tls) as target,
            serving(ConnectProxy()) as server,
            calling(proxies=through(server)) as client,
        ):
            url = f"https://127.0.0.1:{target.port}/"

            async def call(
                seconds: float, client: HttpClient = client, url: str = url
            ) -> HttpOutcome:
                return hidden(await client.call(request(url, timeout=seconds)))

            if kind == "timeout":
                outcome = await timed_out(call, words, f"127.0.0.1:{target.port}", written=False)
            else:
                outcome = await call(WAIT_TIMEOUT)
                failed(outcome, kind, words, f"127.0.0.1:{target.port}", written=False)
            assert outcome.timings.proxy_ms is not None


@on_both_loops
async def test_failures_behind_a_tunnel_name_target_and_proxy() -> None:
    async with (
        serving(answering(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc")) as target,
        serving(ConnectProxy()) as server,
        calling(proxies=through(server)) as client,
    ):
        outcome = hidden(await client.call(request(target.url())))
        places = f"127.0.0.1:{target.port} (through the proxy 127.0.0.1:{server.port})"
        failed(outcome, "connection", places, "after 3 of 9 bytes", written=True)


@on_both_loops
async def test_a_target_that_speaks_first_through_a_tunnel_is_a_protocol_error() -> None:
    async def banner(peer: Peer) -> None:
        peer.send(b"220 mail.example ESMTP\r\n")
        await peer.gone()

    async with (
        serving(banner) as target,
        serving(ConnectProxy()) as server,
        calling(proxies=through(server)) as client,
    ):
        outcome = await client.call(request(target.url()))
        assert outcome.error_kind == "protocol"


@on_both_loops
async def test_the_guard_checks_the_target_and_never_the_proxy() -> None:
    proxy = ConnectProxy(names={"hook.example": "127.0.0.1"})
    rules = Rules()
    async with (
        serving() as target,
        serving(proxy) as server,
        calling(proxies=through(server), guard=rules) as client,
    ):
        port = target.port
        for host in ("hook.example", "hook.example", "127.0.0.1", "0x7f.1"):
            answered(await client.call(request(f"http://{host}:{port}/")))
        assert rules.asked == [
            ("hook.example", port, ""),
            ("hook.example", port, ""),
            ("127.0.0.1", port, "127.0.0.1"),
            ("0x7f.1", port, "127.0.0.1"),
        ]
        # The proxy is asked for the address that was checked, not for another spelling of it.
        assert proxy.targets == [f"hook.example:{port}"] + [f"127.0.0.1:{port}"] * 2


@pytest.mark.parametrize("host", ["127.0.0.1", "0x7f.1", "2130706433", "127.1", "0177.0.0.1."])
@on_both_loops
async def test_no_spelling_of_a_blocked_address_reaches_the_proxy(host: str) -> None:
    proxy = ConnectProxy()
    async with (
        serving(proxy) as server,
        calling(proxies=through(server), guard=Rules("127.0.0.1")) as client,
    ):
        outcome = await client.call(request(f"http://{host}/"))
        failed(outcome, "blocked", "127.0.0.1 is private", written=False)
        assert (proxy.heads, server.connections) == ([], 0)


@on_both_loops
async def test_a_new_rule_applies_to_tunnels_that_are_open() -> None:
    rules = Rules()
    async with (
        serving() as target,
        serving(ConnectProxy(names={"hook.example": "127.0.0.1"})) as server,
        calling(proxies=through(server), guard=rules) as client,
    ):
        url = f"http://hook.example:{target.port}/"
        answered(await client.call(request(url)))
        rules.blocked.add("")
        outcome = await client.call(request(url))
        failed(outcome, "blocked", f"the call to hook.example:{target.port} is", written=False)
        assert client.idle_connections == 0


@pytest.mark.slow
@on_both_loops
async def test_many_calls_through_proxies_of_all_sorts_leak_nothing() -> None:
    honest, hanging = ConnectProxy(), 0

    async def hang(peer: Peer) -> None:
        nonlocal hanging
        hanging += 1
        await saying(OPENED)(peer)

    scripts: list[Script] = [
        honest,
        answering(),
        saying(b"HTTP/1.1 502 No\r\n\r\n"),
        saying(b"garbage\r\n\r\n"),
        saying(OPENED + b"x"),
        hang,
        honest,
    ]

    async def mixed(peer: Peer) -> None:
        await scripts[peer.number % len(scripts)](peer)

    async with (
        serving(polite, answering(OK), tls=certified("127.0.0.1")) as target,
        serving(mixed) as server,
        calling(proxies=through(server), max_connections_per_origin=4) as client,
    ):
        with client_clock() as clock:
            requests = [request(target.url(), fresh_connection=i % 3 == 0) for i in range(80)]
            calls = [asyncio.create_task(client.call(one)) for one in requests]
            # The calls that are left hang, or wait for the connection of one that hangs.
            await until(lambda: hanging == min(4, sum(not call.done() for call in calls)))
            outcomes = await clock.run(asyncio.gather(*calls))
        kinds = {outcome.error_kind for outcome in outcomes}
        assert kinds <= {None, "connection", "protocol", "timeout"}
        assert None in kinds
        assert client.open_connections <= 4
