"""A real Kubernetes API server, without kubelets or controllers."""

import ssl
import subprocess
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import httpx
import pytest
import trustme

from tests.support.processes.process import die_together, free_port, wait_until

API_SERVER = Path(__file__).parents[3] / ".tools/kubernetes/bin/kube-apiserver"


@pytest.fixture
def spawn(tmp_path):
    with spawning(tmp_path) as start:
        yield start


@pytest.fixture
def kubernetes(tmp_path, spawn):
    with api_server(tmp_path, spawn) as client:
        yield client


@contextmanager
def spawning(folder):
    with ExitStack() as stack, (folder / "servers.log").open("ab") as log:

        def start(*command):
            process = subprocess.Popen(
                [*die_together(), *command], cwd=folder, stdout=log, stderr=log
            )
            stack.callback(process.wait)
            stack.callback(process.kill)
            return process

        yield start


@contextmanager
def api_server(folder, spawn):
    """An administrator's client. The user `pod` has no permissions."""
    authority, port = trustme.CA(), free_port()
    authority.cert_pem.write_to_path(folder / "ca.crt")
    certificate = authority.issue_cert("127.0.0.1")
    certificate.private_key_and_cert_chain_pem.write_to_path(folder / "server.pem")
    (folder / "tokens.csv").write_text("admin,admin,1,system:masters\npod,pod,2\n")
    etcd, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
    spawn(
        *("etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}"),
        *(f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}"),
        f"--initial-cluster=default={peer}",
    )
    key_options = (
        "tls-cert",
        "tls-private-key",
        "service-account-key",
        "service-account-signing-key",
    )
    server = spawn(
        *(API_SERVER, f"--etcd-servers={etcd}", f"--secure-port={port}"),
        *("--bind-address=127.0.0.1", "--advertise-address=127.0.0.1"),
        *("--endpoint-reconciler-type=none", "--disable-admission-plugins=ServiceAccount"),
        *("--token-auth-file=tokens.csv", "--authorization-mode=RBAC"),
        f"--service-account-issuer=https://127.0.0.1:{port}",
        *(f"--{option}-file=server.pem" for option in key_options),
    )
    with httpx.Client(
        base_url=f"https://127.0.0.1:{port}",
        headers={"Authorization": "Bearer admin"},
        verify=ssl.create_default_context(cafile=folder / "ca.crt"),
        trust_env=False,
        timeout=60,
    ) as client:

        def is_ready():
            assert server.poll() is None, (folder / "servers.log").read_text()[-2_000:]
            with suppress(httpx.TransportError):
                return client.get("/api/v1/namespaces/default").is_success

        wait_until(is_ready, "the API server", timeout=180, poll=0.3)
        yield client
