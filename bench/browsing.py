"""The requests of the web UI, and a session that stays open on its overview."""

import contextlib
import socket
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

from tests.support.processes.process import Tocsin, now_ms, rfc3339

from bench import load
from tocsin.domain.instant import HOUR

REFRESH = 1.5
"""Seconds between two refreshes of a page while events arrive, as in the UI."""

EVENTS = "/api/v1/events?max_rate=500"

FIRST_LOAD = (
    "/healthz",
    "/api/v1/stats?window=1h&step=1m",
    "/readyz",
    "/api/v1/incidents?open=true&limit=50",
    "/api/v1/alerting",
    "/api/v1/attention:summary?limit=10",
    "/api/v1/undone?ranges=true&limit=1",
    "/api/v1/executions?retrying=true&limit=100",
    "/api/v1/timeline/report?since=24h&limit=1",
    "/api/v1/cluster",
    "/api/v1/restore",
    "/api/v1/demo",
)
"""What a browser requests when it opens the overview, in the order of the UI's ``early.js``."""

OVERVIEW = {
    "overview: statistics": ("/stats?window=1h&step=1m", 1),
    "overview: failing jobs": (
        "/jobs?status=active&status=paused&last_result=failed&sort=name&limit=8",
        1,
    ),
    "overview: failed runs": ("/executions?state=failed&limit=8", 1),
    "overview: skipped runs": ("/executions?state=skipped&state=cancelled&limit=8", 1),
    "overview: cluster": ("/cluster", 2),
    "overview: incidents": ("/incidents?open=true&limit=50", 3),
    "overview: monitors": ("/monitors:count", 3),
}
"""Each request of the overview, and at every how many refreshes it is repeated."""


def requests(job: str) -> dict[str, str]:
    """The paths that the pages about jobs and history request, by name; ``job`` is an id."""
    since, until = (quote(rfc3339(now_ms() + hours * HOUR)) for hours in (-12, 12))
    window = f"since={since}&until={until}"
    return {name: path for name, (path, _) in OVERVIEW.items()} | {
        "jobs": "/jobs?sort=health&include=health&limit=100",
        "jobs: counts": "/jobs:count",
        "jobs: recent runs": f"/jobs:recent?job={job}&count=20",
        "job": f"/jobs/{job}",
        "job: statistics": f"/jobs/{job}/stats?window=24h",
        "job: calendar": f"/jobs/{job}/calendar?days=35&timezone=UTC",
        "job: runs": f"/executions?job={job}&limit=20",
        "runs": "/executions?limit=100",
        "runs: failed": "/executions?state=failed&limit=100",
        "runs: by a rare error": "/executions?error_kind=timeout&limit=100",
        "runs: by an unused tag": "/executions?tag=unused&limit=100",
        "runs: of a quiet namespace": "/executions?namespace=quiet&limit=100",
        "timeline": f"/timeline?{window}&step=10m",
        "timeline: lanes": f"/timeline/lanes?{window}&step=10m",
        "timeline: bands": f"/timeline/bands?{window}",
        "reliability": "/reliability",
        "search": "/search?q=past-42",
        "audit": "/audit?limit=100",
    }


def get(node: Tocsin, path: str) -> None:
    """Request a path below ``/api/v1``, which must succeed."""
    response = node.client.get(f"/api/v1{path}")
    if response.is_error:
        raise RuntimeError(f"GET {path}: {response.status_code} {response.text}")


@contextlib.contextmanager
def session(node: Tocsin) -> Iterator[None]:
    """Read the event stream and refresh the overview meanwhile."""
    closed = threading.Event()

    def read_events() -> None:
        while not closed.is_set():  # The node ends the stream of a reader that falls behind.
            with socket.create_connection((node.host, node.port), timeout=1) as stream:
                stream.sendall(load.request("GET", EVENTS, node.port, b""))
                while not closed.wait(0.02):
                    with contextlib.suppress(TimeoutError):
                        data = stream.recv(4_000_000)
                        if not data or data.endswith(b"\r\n0\r\n\r\n"):
                            break

    def refresh() -> None:
        number = 0
        while not closed.wait(REFRESH):
            for path, every in OVERVIEW.values():
                if number % every == 0:
                    get(node, path)
            number += 1

    with ThreadPoolExecutor() as pool:
        tasks = [pool.submit(read_events), pool.submit(refresh)]
        try:
            yield
        finally:
            closed.set()
        for task in tasks:
            task.result()
