"""A machine with Docker and a clone of the repository, as its operator sees it."""

import re
import shutil
import subprocess
from datetime import datetime
from pathlib import Path
from typing import Any

import httpx

from tests.project.deploy.deploy_files import ROOT
from tests.project.manual.docker_engine import BUILD_TIMEOUT, Engine
from tests.support.channels.service import Service
from tests.support.processes.network import Host
from tests.support.processes.process import WAIT_TIMEOUT, now_ms, wait_until

NEEDS = (
    *("linux", "root", "git", "openssl"),
    *("docker", "docker-buildx", "docker-compose2", "debian-tree", "python314", "node26"),
)

URL = "http://127.0.0.1:8080"

ADDRESS = "192.0.2.10"
"""The machine's address in its network, which exists only in the namespace of a test."""


def copy_checkout(folder: Path) -> Path:
    """Copy what a clone would have if the working tree were committed."""
    listing = ["git", "ls-files", "--cached", "--others", "--exclude-standard", "-z", ":!tests"]
    for name in subprocess.check_output(listing, cwd=ROOT, text=True).split("\0"):
        if (ROOT / name).is_file():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, folder / name)
    return folder


class DockerHost:
    def __init__(self, engine: Engine, network: Host, clone: Path) -> None:
        self.engine, self.network, self.clone = engine, network, clone

    def shell(self, command: str, *, succeeds: bool = True) -> str:
        """Run a command line in the clone, and return both of its outputs."""
        done = subprocess.run(
            ["bash", "-o", "pipefail", "-ec", command], cwd=self.clone, env=self.engine.env,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True, timeout=BUILD_TIMEOUT, check=False,
        )  # fmt: skip
        assert (done.returncode == 0) == succeeds, f"{command}\n{done.stdout[-8_000:]}"
        return done.stdout

    def append(self, file: str, lines: str) -> None:
        with (self.clone / file).open("a") as opened:
            opened.write(f"{lines}\n")


class Api:
    """Every request has its own connection, because the server is replaced between them."""

    def __init__(self, key: str, url: str = URL) -> None:
        self.key, self.url = key, url

    def __call__(self, method: str, path: str, body: object = None) -> Any:
        headers = {"Authorization": f"Bearer {self.key}"}
        response = send(method, f"{self.url}/api/v1{path}", json=body, headers=headers)
        assert response.is_success, response.text
        return response.json()

    def sign_in(self, **headers: str) -> httpx.Response:
        """Do what the page of a sign-in link does."""
        url = f"{self.url}/api/v1/session"
        return send("POST", url, json={"key": self.key}, headers=headers).raise_for_status()

    def add_ticking_job(self, url: str) -> None:
        """Add a job that calls every second, and leaves no time out."""
        rules = {"misfire": {"policy": "all"}}
        self("PUT", "/jobs/tick", {"schedule": {"every": "1s"}, "target": {"url": url}} | rules)


def send(method: str, url: str, **options: Any) -> httpx.Response:
    return httpx.request(method, url, trust_env=False, timeout=WAIT_TIMEOUT, **options)


def follow_link(output: str) -> Api:
    """Sign in with the one link in some output."""
    [(url, key)] = re.findall(r"(\S+)/sign-in#key=(\S+)", output)
    api = Api(key, url)
    api.sign_in()
    return api


def wait_until_ready(url: str = URL) -> None:
    def is_ready() -> bool:
        try:
            return send("GET", f"{url}/readyz").is_success
        except httpx.TransportError:
            return False

    wait_until(is_ready, "Tocsin is ready")


class Receiver:
    """A program on Docker's host that counts the calls of the ticking job."""

    port = 3000

    def __init__(self, service: Service) -> None:
        self.service = service

    def ticks(self) -> list[int]:
        """The scheduled second of each call, with repeats."""
        calls = [call for call in self.service.asked if call.path == "/tick"]
        times = (datetime.fromisoformat(call.headers["tocsin-fire-time"]) for call in calls)
        return sorted(int(time.timestamp()) for time in times)

    def wait_for_ticks(self) -> int:
        """Wait until every second up to a few from now is called; return the number of repeats."""
        last = now_ms() // 1_000 + 3

        def is_complete() -> bool:
            ticks = self.ticks()
            return bool(ticks) and set(ticks) >= {*range(ticks[0], last), last}

        wait_until(is_complete, "each second has its call")
        ticks = self.ticks()
        return len(ticks) - len(set(ticks))
