"""A server for all clients, and the environment in which they run."""

import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from tests.support.processes.process import KEY, Tocsin, clean_environment
from tests.support.suite.needs import require

ROOT = Path(__file__).parents[3]
BIN = ROOT / ".tools/peers/bin"


@dataclass
class Peers:
    """Runs programs of others against a server."""

    server: Tocsin
    home: Path

    @property
    def url(self) -> str:
        """Where the server is."""
        return f"http://127.0.0.1:{self.server.port}"

    def watch(self, name: str, **fields: Any) -> str:
        """Make a monitor; the address of its pings."""
        made = self.server.post("/monitors", {"name": name, "schedule": {"every": "1h"}, **fields})
        return str(made["ping_url"])

    def run(self, *command: str, status: int = 0, **environment: str) -> str:
        """Run one of their programs; what it printed."""
        told = {"HOME": str(self.home), "TOCSIN_URL": self.url, "TOCSIN_TEST_KEY": KEY}
        done = subprocess.run(
            [str(BIN / command[0]), *command[1:]],
            env=clean_environment(told | environment),
            cwd=self.home,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=120,
            check=False,
        )
        assert done.returncode == status, done.stdout
        return done.stdout

    def python(self, program: str, *, status: int = 0, **environment: str) -> str:
        """Run a program that uses their libraries."""
        return self.run("python", "-c", program, status=status, **environment)

    def look(self, name: str) -> dict[str, Any]:
        """How a monitor is."""
        found: dict[str, Any] = self.server.get(f"/monitors/{name}")
        return found

    def said(self, name: str) -> list[tuple[str, str]]:
        """What was heard of a monitor with what came along, the oldest first."""
        found = self.server.get(f"/monitors/{name}/reports")["items"]
        return [(one["status"], self._body(name, one)) for one in reversed(found)]

    def _body(self, name: str, report: dict[str, Any]) -> str:
        if not report["size"]:
            return ""
        path = f"/api/v1/monitors/{name}/reports/{report['id']}/body"
        return self.server.client.get(path).text


@pytest.fixture(scope="package")
def peers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Peers]:
    require("peers")
    home = tmp_path_factory.mktemp("peers")
    server = Tocsin(home, env={"TOCSIN_PUBLIC_STATUS": "default"}).start()
    yield Peers(server, home)
    server.close()
