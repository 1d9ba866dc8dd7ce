"""Real nodes connect to HTTPS targets before the fire time, as the targets see it.

A busy machine may miss any one fire time, so jobs repeat until the expected case has occurred.
"""

import ssl
import threading
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from socketserver import BaseRequestHandler, ThreadingTCPServer
from typing import Any

import pytest
import trustme

from tests.support.delivery.simple_targets import CASES, create_jobs, lost_attempts, serve
from tests.support.processes.cluster import LONG_LEASES
from tests.support.processes.fixtures import ClusterFactory, NodeFactory
from tests.support.processes.process import Tocsin, now_ms, rfc3339, wait_until
from tests.support.scale import sampled


@dataclass
class Visit:
    """A connection; times in milliseconds."""

    connected: float
    first_byte: float = 0.0
    path: str = ""
    fire_time: int = 0


class Target(ThreadingTCPServer):
    """An HTTPS server that offers keep-alive, but closes each connection after one response."""

    daemon_threads = True

    def __init__(self, home: Path) -> None:
        super().__init__(("127.0.0.1", 0), BaseRequestHandler)
        authority = trustme.CA()
        authority.cert_pem.write_to_path(home / "ca.pem")
        self.env = {"SSL_CERT_FILE": str(home / "ca.pem")}
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        authority.issue_cert("127.0.0.1").configure_cert(self.context)
        self.visits: list[Visit] = []
        self.handshake_seconds = 0.0

    def finish_request(self, request: Any, client_address: Any) -> None:
        time.sleep(self.handshake_seconds)
        with suppress(OSError), self.context.wrap_socket(request, server_side=True) as tls:
            visit = Visit(connected=time.time() * 1_000)
            self.visits.append(visit)
            if data := tls.recv(65_536):
                visit.first_byte = time.time() * 1_000
                visit.path, _, fire_time = data.split()[1].decode().partition("?")
                visit.fire_time = int(fire_time)
                tls.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")

    def job(self, name: str, schedule: dict[str, str], **fields: str) -> dict[str, Any]:
        url = f"https://127.0.0.1:{self.server_address[1]}/{name}?{{{{ fire_time_ms }}}}"
        target = {"url": url, "method": "GET"}
        return {"name": name, "schedule": schedule, "target": target, **fields}

    def requests(self) -> list[Visit]:
        return [visit for visit in self.visits if visit.fire_time]


@pytest.fixture
def target(tmp_path: Path) -> Iterator[Target]:
    with Target(tmp_path) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield server
        server.shutdown()


def succeeded(node: Tocsin) -> list[Any]:
    return list(node.get("/executions", state="succeeded")["items"])


@pytest.mark.smoke
@pytest.mark.parametrize("database", sampled(["sqlite", "postgres"], "sqlite"))
def test_each_kind_of_job_connects_early_and_sends_on_time(
    database: str, target: Target, node: NodeFactory, request: pytest.FixtureRequest
) -> None:
    if database == "sqlite":
        first = node(env=target.env).start()
    else:
        make: ClusterFactory = request.getfixturevalue("cluster")
        nodes = make(env=LONG_LEASES | target.env)
        first = nodes.add()
        nodes.add()
    kinds: dict[str, Any] = {
        "ordinary": {},
        "once": {"delivery": "at_most_once"},
        "alone": {"overlap": "skip"},
    }
    # A second apart, so that none can use the connection of another.
    first.create(
        [
            target.job(name, {"every": "3s", "anchor": rfc3339(1_000 * number)}, **fields)
            for number, (name, fields) in enumerate(kinds.items())
        ]
    )

    def early() -> set[str]:
        return {one.path[1:] for one in target.requests() if one.connected < one.fire_time}

    # Of two nodes, neither knows beforehand that it will make the call of an exact job.
    expected = set(kinds) if database == "sqlite" else {"ordinary"}
    wait_until(
        lambda: early() >= expected and {one.path[1:] for one in target.requests()} == set(kinds),
        "each job has run, and used an early connection if it can",
    )
    requests = target.requests()
    # Timers may be a millisecond early, and nodes on PostgreSQL follow the clock of the database.
    tolerance = 2 if database == "sqlite" else 100
    assert all(one.first_byte >= one.fire_time - tolerance for one in requests)
    once = [one.fire_time for one in requests if one.path == "/once"]
    assert len(once) == len(set(once))
    assert 'tocsin_tls_handshakes_total{kind="full"}' in first.client.get("/metrics").text


@pytest.mark.parametrize("change", ["pause", "edit"])
def test_an_edit_applies_after_the_connection_was_opened(
    change: str, target: Target, node: NodeFactory
) -> None:
    one = node(env=target.env).start()

    def changed_in_time() -> tuple[Any, int] | None:
        due, seen = now_ms() + 1_500, len(target.visits)
        (job,) = one.create([target.job(f"job-{due}", {"at": rfc3339(due)})])
        wait_until(lambda: len(target.visits) > seen or now_ms() > due, "it connects", poll=0.005)
        path = f"/api/v1/jobs/{job['id']}"
        if change == "pause":
            answer = one.client.post(f"{path}/pause")
        else:
            answer = one.client.patch(path, json={"target": target.job("edited", {})["target"]})
        in_time = answer.is_success and len(target.visits) > seen and now_ms() < due - 100
        return (job, due) if in_time else None

    job, due = wait_until(changed_in_time, "a job was changed between connection and fire time")

    def ended() -> bool:
        rows = one.get("/executions", job=job["id"])["items"]
        return all(row["finished_at"] for row in rows) if rows else change == "pause"

    wait_until(lambda: now_ms() > due and ended(), "its execution has ended")
    one.terminate()
    paths = [visit.path for visit in target.requests() if visit.fire_time == due]
    assert paths == ([] if change == "pause" else ["/edited"])


def test_without_preconnect_the_connection_time_counts_as_lateness(
    target: Target, node: NodeFactory
) -> None:
    target.handshake_seconds = 0.3
    one = node(env={**target.env, "TOCSIN_CONNECT_AHEAD": "0s"}).start()
    one.create([target.job("slow", {"at": rfc3339(now_ms() + 1_500)})])
    (execution,) = wait_until(lambda: succeeded(one), "the job has run")
    (visit,) = target.visits
    assert visit.connected >= visit.fire_time + 298
    assert 290 <= execution["lateness_ms"] <= visit.first_byte - visit.fire_time + 5
    (attempt,) = one.get(f"/executions/{execution['id']}")["attempts"]
    assert attempt["send_delay_ms"] >= 290
    metrics = one.client.get("/metrics").text
    assert 'tocsin_lateness_seconds_bucket{le="0.25"} 0' in metrics
    assert "tocsin_connections_ahead_total 0" in metrics


@pytest.mark.parametrize("name", sampled(CASES, "gunicorn"))
def test_a_simple_server_sees_no_idle_connection_after_the_first_fire(
    name: str, node: NodeFactory, tmp_path: Path
) -> None:
    case = CASES[name]
    with serve(tmp_path, case.workers) as target:
        options = ("--processes", str(case.processes))
        one = node(env=LONG_LEASES | target.env, options=options).start()
        create_jobs(one, target, case, first=now_ms() + 2_000, every="2s", timeout="30s")
        if not case.paused:
            wait_until(lambda: succeeded(one), "the first call has ended", poll=0.1)
        # Connections for the next fire may be under way already.
        informed = now_ms() + 1_000

        def later_fires() -> int:
            rows = one.rows().executions(f"fire_time > {informed}")
            return sum(case.paused or row.state == "succeeded" for row in rows)

        wait_until(lambda: later_fires() >= 2 * case.jobs, "two more fires", poll=0.1)
        one.terminate()
        target.visit()  # It has then accepted all earlier connections.
    assert lost_attempts(one) == []
    requests, connections = target.seen("request"), target.seen("connection")
    # A timer may be a millisecond early.
    early = [call for call in requests if call.accepted < call.fire_time - 2]
    unused = Counter(x.accepted for x in connections) - Counter(x.accepted for x in requests)
    assert [call for call in early if call.fire_time > informed] == []
    assert [at for at in unused if at > informed] == []
    if case.pooled or case.processes > 1:
        assert not unused
        assert max(Counter(call.fire_time for call in early).values(), default=0) <= case.pooled
