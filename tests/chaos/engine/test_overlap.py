"""Two nodes on PostgreSQL never overlap or double a run, whatever users do, and if one is killed.

The receiver shares no code with Tocsin, and does its own counting.
"""

import random
import select
import threading
import time
from collections import Counter, defaultdict
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.chaos.conftest import FULL
from tests.support.processes.cluster import SHORT_LEASES
from tests.support.processes.process import now_ms, rfc3339, wait_until

pytestmark = pytest.mark.alone

JOBS = 24
ACTIONS = 400 if FULL else 80
"""What users do before the kill, and again after it."""

SECONDS = (0.02, 0.3, 0.3, 2.5)
"""How long the calls of the jobs take. The last is still open when the next run is claimed."""


class CountingReceiver(ThreadingHTTPServer):
    """Counts the calls of each run, and notes the runs that meet an open call of their job."""

    request_queue_size = 256

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.lock = threading.Lock()
        self.open = defaultdict(dict)
        self.calls = Counter()
        self.overlaps = []


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        server, call = self.server, self.connection
        run, job = self.headers["webhook-id"], self.headers["Tocsin-Job-Name"]
        with server.lock:
            server.calls[run] += 1
            others = server.open[job]
            # A readable connection was closed by a node that died.
            closed = select.select(others, [], [], 0)[0]
            server.overlaps += [(others[other], run) for other in others if other not in closed]
            others[call] = run
        time.sleep(float(self.path[1:]))
        with server.lock:
            del others[call]
        with suppress(ConnectionError):
            self.send_response(200)
            self.send_header("Content-Length", "0")
            self.end_headers()

    def log_message(self, *_):
        """Stay quiet."""


@pytest.fixture
def counter():
    with CountingReceiver() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def define(number, port, start):
    seconds = SECONDS[number // 2 % len(SECONDS)]
    return {
        "name": f"job-{number}",
        "schedule": {"every": "3s", "anchor": rfc3339(start + number * 3_000 // JOBS)},
        "target": {"url": f"http://127.0.0.1:{port}/{seconds}", "method": "GET", "timeout": "5m"},
        "overlap": ("skip", "queue")[number % 2],
    }


def act(rng, node):
    path = f"/jobs/job-{rng.randrange(JOBS)}"
    match rng.choice(("trigger", "trigger", "trigger", "edit", "policy", "pause")):
        case "trigger":
            node.post(f"{path}/trigger", expect=202)
        case "edit":
            patch = {"description": str(rng.random())}
            node.client.patch(f"/api/v1{path}", json=patch).raise_for_status()
        case "policy":
            patch = {"overlap": rng.choice(("skip", "queue"))}
            node.client.patch(f"/api/v1{path}", json=patch).raise_for_status()
        case _:
            node.post(f"{path}/pause", expect=200)
            node.post(f"{path}/resume", expect=200)


def test_runs_neither_overlap_nor_double_amid_changes_and_a_kill(cluster, counter, record_property):
    them, rng = cluster(env=SHORT_LEASES, detect_stalls=True), random.Random(0)
    victim, _ = them.start(2)
    start = now_ms()
    them.any.create([define(number, counter.server_port, start) for number in range(JOBS)])

    def use():
        for _ in range(ACTIONS):
            seen = counter.calls.total()
            act(rng, rng.choice(them.living))
            wait_until(lambda seen=seen: counter.calls.total() > seen, "a call", poll=0.01)

    use()
    wait_until(victim.claimed, "the node has claims")
    interrupted = them.kill(victim).in_hands
    them.add()
    use()
    them.wait_revoked(victim)
    for number in range(JOBS):
        them.any.post(f"/jobs/job-{number}/pause", expect=200)
    wait_until(lambda: them.rows.unfinished() == 0, "all have ended", poll=0.1)

    # A node that the machine stalled is lost like a killed one, but its calls go on.
    revoked = {line["node"] for line in them.events("node.revoked")} - {victim.name}
    assert revoked <= set(them.detector.stalled_nodes)
    runs = them.rows.executions()
    stalled = {run.id for run in runs if any(one["node"] in revoked for one in run.attempts)}
    assert [pair for pair in counter.overlaps if stalled.isdisjoint(pair)] == []
    for run, calls in counter.calls.items():
        assert calls <= 1 + (run in interrupted) + (run in stalled)
    assert {run.id for run in runs if run.state == "succeeded"} <= counter.calls.keys()
    assert "failed" not in {run.state for run in runs}
    scheduled = "SELECT exact, count(*) FROM executions WHERE trigger = 'schedule' GROUP BY exact"
    by_exact = dict(them.rows.query(scheduled))
    assert by_exact.keys() == {False, True}, "some were claimed ahead, and some at their due time"
    record_property("counts", f"{counter.calls.total()} calls, {by_exact[False]} claimed ahead")
