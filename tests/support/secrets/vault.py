"""A real HashiCorp Vault in development mode."""

import os
import subprocess
from contextlib import contextmanager

import httpx

from tests.support.processes.process import die_together, free_port, wait_until
from tests.support.suite.needs import require


class VaultServer:
    def __init__(self, client, process):
        self.client, self.process = client, process
        self.url = f"http://127.0.0.1:{client.base_url.port}"

    def request(self, method, path, /, **body):
        response = self.client.request(method, f"/v1/{path}", json=body)
        assert response.is_success, response.text
        return response.json() if response.content else None

    def put(self, path, **fields):
        self.request("POST", f"secret/data/{path}", data=fields)


@contextmanager
def running_vault(home):
    require("vault")
    address, log = f"127.0.0.1:{free_port()}", home / "vault.log"
    options = ["-dev-no-store-token", "-dev-root-token-id=root", f"-dev-listen-address={address}"]
    command = [*die_together(), "vault", "server", "-dev", *options]
    env = {"PATH": os.environ["PATH"], "HOME": str(home), "DBUS_SESSION_BUS_ADDRESS": "disabled:"}
    with (
        log.open("wb") as output,
        subprocess.Popen(command, stdout=output, stderr=output, env=env) as process,
        httpx.Client(base_url=f"http://{address}", timeout=60, trust_env=False) as client,
    ):
        client.headers["X-Vault-Token"] = "root"

        def is_ready():
            assert process.poll() is None, log.read_text()
            return "Root Token" in log.read_text() and client.get("/v1/secret/config").is_success

        try:
            wait_until(is_ready, "Vault is ready", poll=0.1)
            yield VaultServer(client, process)
        finally:
            process.kill()
