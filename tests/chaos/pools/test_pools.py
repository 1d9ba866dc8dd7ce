"""Three nodes on PostgreSQL keep the limits of pools, also when one is killed.

The receiver shares no code with Tocsin, and does its own counting.
"""

import select
import threading
import time
from collections import defaultdict
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.chaos.conftest import FULL
from tests.support.processes.cluster import SHORT_LEASES
from tests.support.processes.process import now_ms, rfc3339, wait_until

pytestmark = pytest.mark.alone

JOBS = 600 if FULL else 60
SLOTS, RATE = 3, 20


class CountingReceiver(ThreadingHTTPServer):
    """Counts open calls and notes arrivals by path. ``/db`` hangs until ``release`` is set."""

    request_queue_size = 256

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.lock = threading.Lock()
        self.release = threading.Event()
        self.open = set()
        self.most_open = 0
        self.arrivals = defaultdict(list)
        self.succeeded = set()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        server, call = self.server, self.connection
        with server.lock:
            server.arrivals[self.path].append(time.time())
            if self.path == "/db":
                # A readable connection was closed by a node that died.
                server.open -= set(select.select(server.open, [], [], 0)[0])
                server.open.add(call)
                server.most_open = max(server.most_open, len(server.open))
        if self.path == "/db":
            server.release.wait()
            time.sleep(0.03)
        retry = self.headers["Tocsin-Attempt"] == "1" and self.headers["Tocsin-Job-Name"][-1] == "7"
        with server.lock:
            server.open.discard(call)
            if not retry:
                server.succeeded.add(self.headers["webhook-id"])
        with suppress(ConnectionError):
            self.send_response(503 if retry else 200)
            self.send_header("Content-Length", "0")
            self.end_headers()

    def log_message(self, *_):
        """Stay quiet."""


@pytest.fixture
def counter():
    with CountingReceiver() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.release.set()
        server.shutdown()


def test_limits_hold_across_nodes_and_a_kill(cluster, counter, record_property):
    them = cluster(env=SHORT_LEASES, detect_stalls=True)
    nodes = them.start(3)

    def put_pool(name, **limits):
        them.any.client.put(f"/api/v1/pools/{name}", json=limits).raise_for_status()

    for pool in ("db", "api"):
        put_pool(pool, concurrency=0)
        url = f"http://127.0.0.1:{counter.server_port}/{pool}"
        shared = {
            "schedule": {"at": rfc3339(now_ms())},
            "target": {"url": url, "method": "GET", "timeout": "5m"},
            "retry": {"initial": "100ms", "max_attempts": 10},
            "misfire": {"grace": "1h"},
            "pool": pool,
        }
        them.any.create([{"name": f"{pool}-{number}", **shared} for number in range(JOBS)])
        for node in nodes:
            node.post(f"/jobs/{pool}-0/trigger", expect=202)
    total = JOBS + len(nodes)
    wait_until(
        lambda: counter.arrivals or them.any.get("/pools/db")["waiting"] == total,
        "all are waiting",
        poll=0.1,
    )
    assert not counter.arrivals

    put_pool("db", concurrency=SLOTS)
    wait_until(lambda: len(counter.open) >= SLOTS, "the slots are taken")
    holder = wait_until(lambda: next((one for one in nodes if one.claimed()), None), "a holder")
    opened_at = time.time()
    put_pool("api", rate=f"{RATE}/second", burst=1)
    wait_until(lambda: len(counter.arrivals["/api"]) >= 10, "calls flow")
    them.kill(holder)
    wait_until(lambda: len(counter.arrivals["/db"]) > SLOTS, "its slots are free again")
    counter.release.set()
    wait_until(lambda: them.rows.unfinished() == 0, "all have ended", timeout=300, poll=0.1)

    assert {row.state for row in them.rows.executions()} == {"succeeded"}
    assert len(counter.succeeded) == 2 * total
    # A node that the machine stalled loses its slots, although its connections are still open.
    revoked = [line["node"] for line in them.events("node.revoked")]
    assert set(revoked) <= {holder.name, *them.detector.stalled_nodes}
    assert SLOTS <= counter.most_open <= SLOTS * len(revoked)
    # Delays can bunch arrivals, but none can come before its token. One more is for clock error.
    calls = counter.arrivals["/api"]
    assert all(number <= 2 + RATE * (at - opened_at) for number, at in enumerate(calls, 1))
    wait_until(lambda: not them.rows.query("SELECT 1 FROM pool_entries"), "no entry is left")
    busiest = max(sum(at <= other < at + 1 for other in calls) for at in calls)
    mean = (len(calls) - 1) / (calls[-1] - calls[0])
    record_property("counts", f"{len(calls)} calls, {mean:.1f}/s, {busiest} in the busiest second")
