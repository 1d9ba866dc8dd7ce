"""Hundreds of HTTPS hosts on loopback addresses, served by nginx as real targets are.

Each has a name, an address and a certificate of its own, takes 100 ms to respond, and closes idle
connections after 3 s, also those that have not brought a request yet.
"""

import contextlib
import functools
import os
import socket
import ssl
import subprocess
import time
import urllib.request
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from tests.support.processes.process import die_together, wait_until

from bench import nginx
from bench.jobs import LONG_ANSWER, LONG_PATH

RESPONSE_SECONDS = 0.1
IDLE_SECONDS = 3

ECHO_MODULE = Path("/usr/lib/nginx/modules/ngx_http_echo_module.so")

_PEM = serialization.Encoding.PEM
_FILLER = x509.ObjectIdentifier("1.3.6.1.4.1.32473.1")
"""An extension that stands for the policies, addresses and timestamps of a public certificate."""


def name(host: int) -> str:
    """The name of a host."""
    return f"host-{host}.bench.test"


def address(host: int) -> str:
    """The address of a host."""
    return f"127.1.{host // 250}.{1 + host % 250}"


@functools.cache
def _authority_key(_role: str) -> rsa.RSAPrivateKey:
    return rsa.generate_private_key(65_537, 2_048)


def _certificate(subject: str, key: rsa.RSAPublicKey | ec.EllipticCurvePublicKey, by: str) -> bytes:
    authority = isinstance(key, rsa.RSAPublicKey)
    now = datetime.now(UTC)
    builder = (
        x509.CertificateBuilder()
        .subject_name(x509.Name.from_rfc4514_string(f"CN={subject},O=Tocsin bench,C=US"))
        .issuer_name(x509.Name.from_rfc4514_string(f"CN={by},O=Tocsin bench,C=US"))
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - timedelta(days=1))
        .not_valid_after(now + timedelta(days=1))
        .add_extension(x509.BasicConstraints(ca=authority, path_length=None), critical=True)
        .add_extension(x509.UnrecognizedExtension(_FILLER, bytes(500)), critical=False)
    )
    if not authority:
        names = x509.SubjectAlternativeName([x509.DNSName(subject)])
        builder = builder.add_extension(names, critical=False)
    return builder.sign(_authority_key(by), hashes.SHA256()).public_bytes(_PEM)


@functools.cache
def _authority(role: str) -> bytes:
    return _certificate(role, _authority_key(role).public_key(), by="root")


@functools.cache
def _key_and_chain(host: int) -> bytes:
    """A P-256 key, its certificate and that of an RSA intermediate: 2.4 kB on the wire."""
    key = ec.generate_private_key(ec.SECP256R1())
    secret = key.private_bytes(
        _PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    leaf = _certificate(name(host), key.public_key(), by="intermediate")
    return secret + leaf + _authority("intermediate")


@dataclass(frozen=True, kw_only=True, slots=True)
class Network:
    """How a process is started so that it resolves and trusts the hosts."""

    prefix: Sequence[str]
    env: dict[str, str]


def network(home: Path, hosts: int) -> Network:
    """Give a process its own ``/etc/hosts`` in a mount namespace; the machine's is unchanged."""
    names = home / "hosts"
    lines = "".join(f"{address(host)} {name(host)}\n" for host in range(hosts))
    names.write_text(Path("/etc/hosts").read_text() + "\n" + lines)
    system = ssl.get_default_verify_paths().cafile
    trusted = home / "trusted.pem"
    trusted.write_bytes((Path(system).read_bytes() if system else b"") + _authority("root"))
    user = ["--map-root-user"] if os.geteuid() else []
    script = 'mount --bind "$0" /etc/hosts && exec "$@"'
    return Network(
        prefix=["unshare", *user, "--mount", "sh", "-c", script, str(names)],
        env={"SSL_CERT_FILE": str(trusted), "NODE_EXTRA_CA_CERTS": str(trusted)},
    )


@dataclass(frozen=True, kw_only=True, slots=True)
class Request:
    """A request that was responded to; times in milliseconds."""

    job: int
    arrived: int
    responded: int
    key_exchange: str


class Hosts:
    """One nginx process that serves some of the hosts."""

    def __init__(self, home: Path) -> None:
        self.port = nginx.free_port()
        self._home = home
        self._log = home / "requests"
        self._read_to = self._lines = 0

    def origin(self, host: int) -> str:
        """The start of a host's URLs."""
        return f"https://{name(host)}:{self.port}"

    def logged(self) -> int:
        """How many requests the log shows."""
        with self._log.open("rb") as log:
            log.seek(self._read_to)
            data = log.read()
        self._read_to += len(data)
        self._lines += data.count(b"\n")
        return self._lines

    def requests(self) -> list[Request]:
        """The requests that were responded to."""
        time.sleep(4 * nginx.FLUSH_MS / 1_000)
        found = []
        for line in self._log.read_text().splitlines():
            job, ended, took, curve, *_ = line.split(" ")
            found.append(
                Request(
                    job=int(job),
                    arrived=int(1_000 * (Decimal(ended) - Decimal(took))),
                    responded=int(1_000 * Decimal(ended)),
                    key_exchange=curve,
                )
            )
        return found

    def calls(self) -> Iterator[tuple[int, int, int]]:
        """The job, arrival and fire time of each call; fast enough for millions."""
        with self._log.open() as lines:
            for line in lines:
                job, ended, took, _, execution_id, fire = line.split()
                arrived = int(ended.replace(".", "")) - int(took.replace(".", ""))
                yield int(job), arrived, nginx.fire_time(execution_id) or int(fire)

    def connections(self) -> int:
        """How many connections nginx has accepted, also those that brought no request."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{self.port}/", timeout=60) as status:
            return int(status.read().splitlines()[2].split()[0])

    def configuration(self, answering: Sequence[int], silent: Sequence[int]) -> str:
        """The configuration file; ``silent`` hosts take a request and do not respond."""
        home = self._home
        servers = "".join(
            f"""
    server {{
        listen {address(host)}:{self.port} ssl backlog=1024;
        ssl_certificate {home}/{host}.pem;
        ssl_certificate_key {home}/{host}.pem;
        location / {{ echo_sleep {seconds}; echo -n ok; }}
        location {LONG_PATH} {{ echo_sleep {seconds}; echo_duplicate 2 '{LONG_ANSWER[:2_048]}'; }}
    }}"""
            for hosts, seconds in ((answering, RESPONSE_SECONDS), (silent, 3_600))
            for host in hosts
        )
        return f"""
load_module {ECHO_MODULE};
master_process off;
daemon off;
pid {home}/nginx.pid;
events {{ worker_connections 16384; }}
http {{
    log_format requests '$arg_job $msec $request_time $ssl_curve $http_webhook_id $arg_fire';
    access_log {self._log} requests buffer=256k flush={nginx.FLUSH_MS}ms;
    client_body_temp_path {home}/body;
    proxy_temp_path {home}/proxy;
    fastcgi_temp_path {home}/fastcgi;
    scgi_temp_path {home}/scgi;
    uwsgi_temp_path {home}/uwsgi;
    keepalive_requests 1000000;
    keepalive_timeout {IDLE_SECONDS}s;
    client_header_timeout {IDLE_SECONDS}s;
    ssl_protocols TLSv1.3;
    default_type text/plain;
    server {{
        listen 127.0.0.1:{self.port};
        location / {{ stub_status; access_log off; }}
    }}{servers}
}}
"""


@contextlib.contextmanager
def serve(home: Path, answering: Sequence[int], hanging: Sequence[int] = ()) -> Iterator[Hosts]:
    """Serve hosts; of the ``hanging`` ones, half never respond and half never shake hands."""
    program = nginx.program()
    if program is None or not ECHO_MODULE.exists():
        raise RuntimeError("nginx with its echo module is not installed: make bench-tools")
    home.mkdir()
    hosts = Hosts(home)
    silent, deaf = hanging[::2], hanging[1::2]
    for host in (*answering, *silent):
        (home / f"{host}.pem").write_bytes(_key_and_chain(host))
    conf, errors = home / "nginx.conf", home / "errors"
    conf.write_text(hosts.configuration(answering, silent))
    with contextlib.ExitStack() as stack:
        for host in deaf:
            stack.enter_context(socket.create_server((address(host), hosts.port)))
        process = stack.enter_context(
            subprocess.Popen([*die_together(), program, "-p", home, "-c", conf, "-e", errors])
        )
        stack.callback(process.kill)

        def listening() -> bool:
            if process.poll() is not None:
                raise RuntimeError(f"nginx ended: {errors.read_text()}")
            with contextlib.suppress(OSError):
                return hosts.connections() > 0
            return False

        wait_until(listening, "nginx listens")
        yield hosts
