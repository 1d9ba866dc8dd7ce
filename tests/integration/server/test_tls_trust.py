"""Every outgoing connection checks certificates as jobs do, and trusts no further authority."""

import ast
import json
import socket
import socketserver
import ssl
import subprocess
import threading
from contextlib import aclosing, contextmanager, suppress
from pathlib import Path

import certifi
import pytest
import trustme

from tests.support.alerts.alerts import notice
from tests.support.channels.service import reaching
from tocsin.channels import email
from tocsin.cli.remote.api import connect
from tocsin.cli.watch.kubernetes.connection import Connection
from tocsin.cluster import discovery
from tocsin.cluster.redis_pool import make_pool
from tocsin.delivery.http import AllowAll, HttpClient, HttpRequest, SystemResolver, system_context
from tocsin.delivery.queues.amqp_pool import ConnectionPool
from tocsin.services.secrets.hashicorp_vault import VaultReader
from tocsin.standalone import sockets

pytestmark = pytest.mark.needs("openssl")

HOST = "127.0.0.1"


@pytest.fixture(autouse=True)
def _forget_cached_contexts(monkeypatch):
    monkeypatch.setattr(sockets, "_tls_contexts", [])
    monkeypatch.setattr(email, "_default_tls_context", email._default_tls_context.__wrapped__)
    monkeypatch.delenv("SSL_CERT_DIR", raising=False)


@pytest.fixture(scope="module")
def plain_ca(tmp_path_factory):
    """An authority with the defaults of `openssl req -x509`, which sets no key usage."""
    folder = tmp_path_factory.mktemp("ca")
    key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key"
    command = f"openssl req -x509 {key} -out crt -subj /CN=ca".split()
    subprocess.run(command, cwd=folder, check=True, capture_output=True)
    return trustme.CA.from_pem((folder / "crt").read_bytes(), (folder / "key").read_bytes())


@contextmanager
def handshakes(certificate):
    """Yield a port, and a list that says of each connection whether it accepted the certificate."""
    context, accepted = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), []
    certificate.configure_cert(context)

    def handle(connection, *_):
        accepted.append(False)
        with suppress(OSError), context.wrap_socket(connection, server_side=True):
            accepted[-1] = True

    with socketserver.TCPServer((HOST, 0), handle) as server:
        threading.Thread(target=server.serve_forever, args=(0.005,)).start()
        try:
            yield server.server_address[1], accepted
        finally:
            server.shutdown()


async def job(port, ca):
    client = HttpClient(guard=AllowAll())
    await client.call(HttpRequest(method="GET", url=f"https://{HOST}:{port}", timeout=60))
    await client.close()


async def mail(port, ca):
    settings = {"host": HOST, "port": port, "security": "tls", "from": "a@a.test", "to": "b@a.test"}
    async with reaching() as transport:
        await email.Email().make(settings, transport).notify(notice())


async def rabbitmq(port, ca):
    pool = ConnectionPool(AllowAll(), SystemResolver())
    try:
        async with pool.channel(f"amqps://{HOST}:{port}/", "user", "password"):
            pass
    finally:
        await pool.close()


async def redis(port, ca, url="rediss://{}"):
    pool = make_pool(url.format(f"{HOST}:{port}"), connect_timeout=60, read_timeout=60)
    async with aclosing(pool):
        await pool.make_connection().connect()


async def sentinel(port, ca):
    await redis(port, ca, "rediss+sentinel://{}/main")


async def command_line(port, ca):
    with connect(f"https://{HOST}:{port}") as client:
        client.get_health("/healthz")


async def single_file(port, ca):
    plain = socket.create_connection((HOST, port))
    with sockets.tls_context().wrap_socket(plain, server_hostname=HOST) as secure:
        secure.recv(1)


async def vault(port, ca):
    login = {"method": "token", "secret": "token", "secret_file": None, "mount": "", "role": ""}
    VaultReader(url=f"https://{HOST}:{port}", ca=str(ca), namespace="", **login).read(
        "a/data/b", ()
    )


async def watcher(port, ca, **options):
    cluster = {"server": f"https://{HOST}:{port}", "certificate-authority": str(ca), **options}
    config = {
        "clusters": [{"name": "a", "cluster": cluster}],
        "contexts": [{"name": "a", "context": {"cluster": "a"}}],
    }
    (file := ca.with_name("config")).write_text(json.dumps(config))
    Connection(file, "a").get("/", {}, 60)


async def pod_discovery(port, ca):
    for name in ("token", "namespace"):
        ca.with_name(name).write_text("a")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(discovery, "SERVICE_ACCOUNT", ca.parent)
        patch.setenv("KUBERNETES_SERVICE_HOST", HOST)
        patch.setenv("KUBERNETES_SERVICE_PORT", str(port))
        discovery.PeerDiscovery.parse("kubernetes:app=a").find_addresses()


WITH_OWN_CA = [vault, watcher, pod_discovery]
CLIENTS = [job, mail, rabbitmq, redis, sentinel, command_line, single_file, *WITH_OWN_CA]


@pytest.fixture
def accepts(tmp_path, monkeypatch):
    async def check(client, authority, certificate, **options):
        authority.cert_pem.write_to_path(ca := tmp_path / "ca.crt")
        if client not in WITH_OWN_CA:
            monkeypatch.setenv("SSL_CERT_FILE", str(ca))
        with handshakes(certificate) as (port, accepted):
            try:
                await client(port, ca, **options)
            except Exception:
                if not accepted:  # Otherwise it is expected: the server hangs up.
                    raise
        return accepted[0]

    return check


@pytest.mark.parametrize("client", CLIENTS)
async def test_a_plain_private_ca_is_accepted_for_the_right_host(client, accepts, plain_ca):
    assert await accepts(client, plain_ca, plain_ca.issue_cert(HOST))
    assert not await accepts(client, plain_ca, plain_ca.issue_cert("other.example"))


@pytest.mark.parametrize("client", CLIENTS)
async def test_a_configured_ca_brings_in_no_public_one(client, accepts, plain_ca, monkeypatch):
    public = trustme.CA()
    with public.cert_pem.tempfile() as bundle:
        monkeypatch.setattr(certifi, "where", lambda: bundle)
        monkeypatch.setenv("SSL_CERT_FILE", bundle)
        assert not await accepts(client, plain_ca, public.issue_cert(HOST))


@pytest.mark.parametrize("client", [watcher, pod_discovery])
async def test_the_ca_of_kubernetes_may_be_an_intermediate(client, accepts):
    root = trustme.CA()
    own, sibling = root.create_child_ca(), root.create_child_ca()
    assert await accepts(client, own, own.issue_cert(HOST))
    assert not await accepts(client, own, sibling.issue_cert(HOST))


async def test_a_kubeconfig_can_still_switch_the_check_off(accepts, plain_ca):
    options = {"insecure-skip-tls-verify": True}
    assert await accepts(watcher, plain_ca, trustme.CA().issue_cert("other.example"), **options)


def test_a_python_without_system_certificates_trusts_mozilla(monkeypatch):
    paths = ssl.get_default_verify_paths()._replace(cafile=None, capath=None)
    monkeypatch.setattr(ssl, "get_default_verify_paths", lambda: paths)
    monkeypatch.setattr(ssl.SSLContext, "load_default_certs", lambda *_: None)
    assert not system_context().get_ca_certs()
    monkeypatch.delenv("SSL_CERT_FILE")
    assert system_context().get_ca_certs()
    assert email._default_tls_context().get_ca_certs()


def test_httpx_builds_no_context_of_its_own():
    """Ruff bans the other ways to build one, but cannot see a missing argument."""
    clients = {f"httpx.{name}" for name in ("Client", "AsyncClient", "get", "post", "request")}
    assert [
        f"{path}:{call.lineno}"
        for path in (Path(__file__).parents[3] / "src").rglob("*.py")
        if "import httpx" in (source := path.read_text())
        for call in ast.walk(ast.parse(source))
        if isinstance(call, ast.Call) and ast.unparse(call.func) in clients
        if "verify" not in {keyword.arg for keyword in call.keywords}
    ] == []
