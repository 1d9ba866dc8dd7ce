"""A private CA, and a node from the working tree that hosts reach over TLS."""

import shlex
import ssl
import subprocess
from pathlib import Path

import httpx
import trustme

from tests.project.hosts.host import SERVER_NAME
from tests.support.processes.process import (
    AUTHORIZED,
    KEY,
    WAIT_TIMEOUT,
    Tocsin,
    clean_environment,
    tocsin_command,
)

_LOCAL_URL = "https://127.0.0.1"
"""Only the hosts resolve the server's name."""


class Authority:
    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._ca = trustme.CA()
        self.certificate = folder / "ca.crt"
        self._ca.cert_pem.write_to_path(self.certificate)

    def issue(self, *names: str) -> tuple[Path, Path]:
        """The files of a server certificate and of its key."""
        issued = self._ca.issue_cert(*names)
        certificate, key = (self._folder / f"{names[0]}.{suffix}" for suffix in ("crt", "key"))
        issued.cert_chain_pems[0].write_to_path(certificate)
        issued.private_key_pem.write_to_path(key)
        return certificate, key


class Server(Tocsin):
    url = f"https://{SERVER_NAME}"

    def __init__(self, home: Path, authority: Authority, network: Path) -> None:
        certificate, key = authority.issue(SERVER_NAME, "127.0.0.1")
        env = {
            "TOCSIN_TLS_CERT": str(certificate),
            "TOCSIN_TLS_KEY": str(key),
            "TOCSIN_PUBLIC_URL": self.url,
        }
        super().__init__(home, env=env, options=("--port", "443"))
        self.network = network
        self.port = 443
        self._trusted = authority.certificate

    def wait_listening(self, timeout: float = WAIT_TIMEOUT) -> None:
        """The port is known beforehand."""

    @property
    def client(self) -> httpx.Client:
        if self._client is None:
            self._client = httpx.Client(
                base_url=_LOCAL_URL,
                timeout=60,
                trust_env=False,
                verify=ssl.create_default_context(cafile=self._trusted),
                headers=AUTHORIZED,
            )
        return self._client

    def cli(self, line: str, *, check: bool = True) -> subprocess.CompletedProcess[str]:
        """Run ``tocsin …`` as an admin, outside the hosts, in ``home``."""
        program, *words = shlex.split(line, comments=True)
        assert program == "tocsin", line
        env = {"TOCSIN_SERVER": _LOCAL_URL, "TOCSIN_KEY": KEY, "SSL_CERT_FILE": str(self._trusted)}
        done = subprocess.run(
            [*tocsin_command(), *words],
            env=clean_environment(env),
            cwd=self.home,
            input="",
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT,
            check=False,
        )
        print(f"$ {line}\n{done.stderr}{done.stdout}", end="")
        assert not (check and done.returncode), done.stderr + done.stdout
        return done
