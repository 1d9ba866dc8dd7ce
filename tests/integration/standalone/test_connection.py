"""TLS, proxies and response formats of the small HTTP client."""

import contextlib
import select
import socket
import socketserver
import ssl
import subprocess
import threading

import pytest
import trustme

from tests.integration.standalone.fake_node import FakeNode
from tests.support.delivery.refused import REFUSED
from tests.support.processes.process import WAIT_TIMEOUT, clean_environment
from tocsin.standalone.connection import Connection
from tocsin.standalone.proxy import find_proxy

pytestmark = pytest.mark.needs("linux", "python39")

NAME = "tocsin.invalid"
"""Never resolved: the test's proxy connects to the fake node instead."""


@contextlib.contextmanager
def serving(handle):
    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError):
                handle(self.request)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield server.server_address[1]
        server.shutdown()


def relay(near, far):
    """Copy in both directions from one thread, as a TLS socket requires."""
    for end in near, far:
        end.setblocking(False)
    while True:
        select.select([near, far], [], [], 0.05)
        for source, target in (near, far), (far, near):
            try:
                data = source.recv(65_536)
            except BlockingIOError, ssl.SSLWantReadError:
                continue
            if not data:
                return
            target.setblocking(True)
            target.sendall(data)
            target.setblocking(False)


@pytest.fixture
def tls(tmp_path):
    authority = trustme.CA()
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    authority.issue_cert(NAME, "127.0.0.1").configure_cert(context)
    return context


def test_the_runner_verifies_the_certificate(host, tls, tmp_path):
    host.define(ok="true")
    with contextlib.closing(FakeNode(tls)) as node:
        url = f"https://127.0.0.1:{node.port}"
        host.start([url], node.key).wait_for_log("certificate verify failed")
        host.kill()
        assert node.actions == []
        host.start([url], node.key, env={"SSL_CERT_FILE": str(tmp_path / "ca.pem")})
        assert node.offer("ok").wait()["exit_code"] == 0


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_the_runner_tunnels_through_a_proxy(host, tls, tmp_path, scheme):
    heads = []

    def proxy(plain):
        near = tls.wrap_socket(plain, server_side=True) if scheme == "https" else plain
        with near, socket.create_connection(("127.0.0.1", node.port)) as far:
            heads.append(near.recv(65_536))
            near.sendall(b"HTTP/1.1 200 Connected\r\n\r\n")
            relay(near, far)

    host.define(talk="head -c 300000 /dev/zero")
    with contextlib.closing(FakeNode(tls)) as node, serving(proxy) as port:
        address = f"{scheme}://me:p%40ss@127.0.0.1:{port}"
        env = {"https_proxy": address, "no_proxy": "", "SSL_CERT_FILE": str(tmp_path / "ca.pem")}
        host.start([f"https://{NAME}"], node.key, env=env)
        run = node.offer("talk")
        assert (run.wait()["exit_code"], len(run.output)) == (0, 300_000)
        host.kill()
    assert heads[0].startswith(f"CONNECT {NAME}:443 HTTP/1.1\r\n".encode())
    assert b"\r\nProxy-Authorization: Basic bWU6cEBzcw==\r\n" in heads[0]


def test_exec_sends_plain_requests_to_a_proxy(host):
    heads = []

    def proxy(near):
        heads.append(near.recv(65_536))
        near.sendall(b"HTTP/1.1 202 Accepted\r\nContent-Length: 2\r\n\r\n{}")

    with serving(proxy) as port:
        env = {"http_proxy": f"127.0.0.1:{port}", "no_proxy": "", "TOCSIN_KEY": "key"}
        env = clean_environment({**env, "XDG_STATE_HOME": str(host.state)})
        line = [*host.program, "exec", "--monitor", "m", "--server", NAME, "true"]
        done = subprocess.run(line, env=env, capture_output=True, timeout=WAIT_TIMEOUT, check=True)
    assert (done.stderr, len(heads)) == (b"", 2)
    assert heads[0].startswith(f"POST http://{NAME}/api/v1/monitors/m/reports ".encode())


def test_no_proxy_and_this_machine_bypass_the_proxy(monkeypatch):
    monkeypatch.setenv("https_proxy", f"127.0.0.1:{REFUSED}")
    monkeypatch.setenv("no_proxy", "other.invalid, .inside.invalid")
    names = (NAME, "other.invalid", "a.inside.invalid:8443", "localhost")
    assert [name for name in names if find_proxy(f"https://{name}")] == [NAME]


@pytest.mark.parametrize(
    ("response", "expected"),
    [
        (b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok", (200, b"ok")),
        (b"HTTP/1.0 404 No\r\n\r\nuntil the end", (404, b"until the end")),
        (b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204 No Content\r\n\r\n", (204, b"")),
        (
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
            b"1;x\r\na\r\n2\r\nbc\r\n0\r\nT: v\r\n\r\n",
            (200, b"abc"),
        ),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nshort", "it hung up"),
        (b"", "it hung up"),
        (b"SSH-2.0\r\n", "does not respond as a web server"),
    ],
)
def test_response_formats_and_a_server_that_closes_each_connection(response, expected):
    def respond(near):
        near.recv(65_536)
        near.sendall(response)

    with serving(respond) as port, contextlib.closing(Connection(f"http://127.0.0.1:{port}")) as it:
        for _ in range(2):
            if isinstance(expected, tuple):
                assert it.post("/", {}, b"") == expected
            else:
                with pytest.raises(ValueError, match=expected):
                    it.post("/", {}, b"")
