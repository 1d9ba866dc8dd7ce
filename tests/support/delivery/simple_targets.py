"""Jobs that call HTTPS servers with few workers, to test and measure connecting ahead."""

import http.client
import shutil
import ssl
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import trustme

from tests.support.delivery import sync_server
from tests.support.processes.process import (
    WAIT_TIMEOUT,
    Tocsin,
    die_together,
    free_port,
    rfc3339,
    wait_until,
)


@dataclass(frozen=True, kw_only=True)
class Case:
    """A server, and jobs that call it at the same instants."""

    title: str
    workers: int | None
    """Sync workers of gunicorn; ``None`` is ``http.server``."""
    jobs: int = 1
    pooled: bool = False
    paused: bool = False
    overlap: str = "allow"
    processes: int = 1


CASES = {
    "gunicorn": Case(title="gunicorn, 1 worker, 1 job", workers=1),
    "paused": Case(title="the same, its pool paused", workers=1, pooled=True, paused=True),
    "pooled": Case(title="4 workers, 20 jobs, concurrency 1", workers=4, jobs=20, pooled=True),
    "http.server": Case(title="http.server, 5 jobs", workers=None, jobs=5),
    "processes": Case(
        title="1 worker, an exact job, 2 processes", workers=1, overlap="replace", processes=2
    ),
}


class Visit(NamedTuple):
    """A connection or a request; times in milliseconds."""

    accepted: int
    fire_time: int


class SimpleTarget:
    """A running server."""

    def __init__(self, home: Path) -> None:
        self._home = home
        self.port = free_port()
        authority = trustme.CA()
        authority.cert_pem.write_to_path(home / "ca.pem")
        chain = authority.issue_cert("127.0.0.1").private_key_and_cert_chain_pem
        chain.write_to_path(home / "target.pem")
        self.env = {"SSL_CERT_FILE": str(home / "ca.pem")}
        """What a node needs to trust it."""
        self._context = ssl.create_default_context(cafile=home / "ca.pem")

    def visit(self) -> bool:
        """Send a request as another client; return whether the server listens."""
        client = http.client.HTTPSConnection(
            "127.0.0.1", self.port, context=self._context, timeout=WAIT_TIMEOUT
        )
        try:
            with closing(client):
                client.request("GET", "/")
                return client.getresponse().status == 204
        except ConnectionRefusedError:
            return False

    def seen(self, kind: str) -> list[Visit]:
        """Each ``connection`` or ``request`` so far."""
        lines = [line.split() for line in (self._home / "target.log").read_text().splitlines()]
        return [Visit(int(one[1]), int(one[2])) for one in lines if one[0] == kind]


@contextmanager
def serve(home: Path, workers: int | None) -> Iterator[SimpleTarget]:
    """Run gunicorn with so many sync workers, or else ``http.server``."""
    target = SimpleTarget(home)
    shutil.copy(sync_server.__file__, home)
    arguments = ["sync_server", str(target.port)]
    if workers is not None:
        arguments = [
            *("gunicorn", "--config=python:sync_server", f"--workers={workers}", "--timeout=120"),
            *(f"--bind=127.0.0.1:{target.port}", "--certfile=target.pem", "--no-control-socket"),
            "sync_server:app",
        ]
    with (home / "target.out").open("wb") as output:
        command = [*die_together(), sys.executable, "-m", *arguments]
        process = subprocess.Popen(command, cwd=home, stdout=output, stderr=output)
    try:
        wait_until(lambda: process.poll() is not None or target.visit(), "the target listens")
        assert process.poll() is None, (home / "target.out").read_text()
        yield target
    finally:
        process.terminate()
        process.wait()


def create_jobs(
    node: Tocsin, target: SimpleTarget, case: Case, *, first: int, every: str, timeout: str
) -> None:
    """Create the case's pool and jobs, once all processes of the node have joined."""
    wait_until(
        lambda: node.rows().query("SELECT count(*) FROM nodes") == [(case.processes,)],
        "all have joined",
    )
    url = f"https://127.0.0.1:{target.port}/?{{{{ fire_time_ms }}}}"
    job: dict[str, Any] = {
        "schedule": {"every": every, "anchor": rfc3339(first), "starts_at": rfc3339(first)},
        "target": {"url": url, "method": "GET", "timeout": timeout},
        "overlap": case.overlap,
    }
    if case.pooled:
        job["pool"] = node.post("/pools", {"name": "target", "concurrency": 1})["name"]
    if case.paused:
        node.post("/pools/target/pause", expect=200)
    node.create([job | {"name": f"job-{number}"} for number in range(case.jobs)])


def lost_attempts(node: Tocsin) -> list[str]:
    """The errors of all attempts that did not succeed."""
    attempts = [one for row in node.rows().executions() for one in row.attempts]
    return [one["error"] for one in attempts if one["error_kind"]]
