"""One scenario: load before, during and after the harm, and what must be true at the end."""

import base64
import contextlib
import json
import os
import time
import uuid
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import httpx

from tests.chaos.engine.cluster_evidence import ClusterCounts, check_shots
from tests.chaos.engine.evidence import OneShot, by_execution, check_gapless
from tests.chaos.replicated.users import PORT, Users
from tests.support.processes.cluster import Disturbance, Life
from tests.support.processes.process import Receiver, Rows, now_ms, wait_until
from tests.support.processes.replicas import Member, Replicas

SETTINGS = {"TOCSIN_ETCD_QUOTA": str(16 << 20), "TOCSIN_COPY_CHECK_INTERVAL": "5s"}

BEHIND = "further behind than the log reaches"
TICKS = 5


def until(condition: Callable[[], Any], what: str) -> Any:
    """Wait, and leave the CPU to the nodes."""
    return wait_until(condition, what, poll=0.1, timeout=150)


def at_own_addresses(cluster: Replicas) -> None:
    """Let the API of each node stay in one place over its restarts."""
    for node in cluster.nodes:
        node.host = node.address
        node.options = ("--host", node.address, "--port", str(PORT))


def write(node: Member, *, kilobytes: int = 0) -> httpx.Response:
    """Create jobs that do not fire, with so much that cannot be compressed."""
    bodies = [base64.b64encode(os.urandom(40_000)).decode() for _ in range(kilobytes // 40)]
    jobs = [
        {"schedule": {"every": "1000h"}, "target": {"url": f"http://{node.host}", "body": body}}
        for body in bodies or ["small"]
    ]
    answer = node.client.post("/api/v1/jobs:batch", json={"jobs": jobs})
    assert answer.status_code in {201, 503, 507}, answer.text
    return answer


def status(node: Member) -> dict[str, Any]:
    """The cluster as a node sees it."""
    answer = node.client.get("/api/v1/cluster")
    if answer.status_code == 503:
        # It was cut off between passing a write on and applying it.
        return {"leader": None, "problems": [node.client.get("/readyz").text]}
    return dict(answer.raise_for_status().json()["replication"])


class Scene:
    """A cluster under load; ``origin`` is where its nodes reach the receiver."""

    def __init__(self, cluster: Replicas, receiver: Receiver, origin: str, every: int) -> None:
        self._every = every
        self.cluster = cluster
        self.nodes = cluster.nodes
        self.receiver = receiver
        self.stem = uuid.uuid4().hex[:8]
        self.damaged: set[Member] = set()
        """Any other copy that has to be restored has come to differ by a fault of Tocsin."""
        self._logged = {node: len(node.whole_log()) for node in self.nodes}
        self._killed: dict[str, str] = {}
        self.recover()
        tick = {"schedule": {"every": every}, "target": {"url": f"{origin}/ok"}}
        self._ticks = [self.create(f"tick-{number}", tick) for number in range(TICKS)]
        self.users = Users(self.nodes, origin, f"{self.stem}-once")

    def create(self, name: str, job: dict[str, Any]) -> str:
        """Create a job as the manual says, through any election; its id."""
        name = f"{self.stem}-{name}"
        answer = self._insist(
            "POST", "", json=job | {"name": name}, headers={"Idempotency-Key": name}
        )
        return str(answer.raise_for_status().json()["id"])

    def _insist(self, method: str, path: str, **request: Any) -> httpx.Response:
        def answered() -> httpx.Response | None:
            answer = self.cluster.living[0].client.request(method, f"/api/v1/jobs{path}", **request)
            return None if answer.status_code in {503, 507} else answer

        return until(answered, f"{method} is answered")

    def leader(self) -> Member:
        """The node that leads now; on a busy machine another may at any moment."""
        return until(
            lambda: next((n for n in self.cluster.living if status(n)["leader"] == n.name), None),
            "a node leads",
        )

    def follower(self) -> Member:
        return self.but(self.leader())[0]

    def but(self, node: Member) -> list[Member]:
        return [one for one in self.nodes if one is not node]

    def kill(self, *nodes: Member) -> None:
        """``kill -9``, at once; their members die with them."""
        for node in nodes:
            node.running.kill()
        for node in nodes:
            node.kill()
        for node in nodes:
            for copy in self.nodes:
                lives = "SELECT incarnation, name FROM nodes WHERE name = ?"
                self._killed.update(copy.rows().query(lives, node.name))

    def events(self, name: str, *nodes: Member) -> list[dict[str, Any]]:
        """What these nodes, or all, have logged in this scene."""
        found = []
        for node in nodes or self.nodes:
            for line in self._log(node).splitlines():
                if f'"{name}"' in line:
                    with contextlib.suppress(ValueError):
                        found.append(json.loads(line) | {"in": node.name})
        return found

    def _log(self, node: Member) -> str:
        return node.whole_log()[self._logged[node] :]

    def wait_working(self, nodes: Sequence[Member], *, how: Callable[..., bool] = all) -> None:
        """Until a job that is created from now on through each of these nodes has been called."""
        acknowledged = self.users.acknowledged
        since = {node: self.users.sent[node] for node in nodes}

        def called() -> bool:
            self.users.require_running()
            heard = {one.job_name for one in self.receiver.arrivals()}
            return how(
                any(
                    job.name in heard and int(job.name.rpartition("-")[2]) >= since[node]
                    for job in acknowledged[node]
                )
                for node in nodes
            )

        until(called, f"new jobs fire, through {[node.name for node in nodes]}")

    def wait_revoked(self, node: Member) -> None:
        """Until the others have ended its lease and taken over its claims."""
        left = (
            "SELECT 1 FROM nodes WHERE name = ? UNION ALL SELECT 1 FROM executions WHERE "
            "state = 'claimed' AND owner NOT IN (SELECT incarnation FROM nodes)"
        )
        rows = self.but(node)[0].rows()
        until(lambda: not rows.query(left, node.name), f"{node.name} is revoked")

    def wait_said(self, node: Member, words: str) -> None:
        """Until a node names a problem."""
        until(lambda: words in str(status(node)["problems"]), f"{node.name} says {words!r}")

    def recover(self) -> None:
        """Start what does not run, and wait until all are ready and see no problem."""
        self.cluster.start()
        for node in self.nodes:
            until(lambda: node.is_ready() and not status(node)["problems"], f"{node.name} is well")  # noqa: B023

    def check(self) -> ClusterCounts:
        """Let the load end, and compare answers, calls and rows."""
        self.recover()
        self.wait_working(self.nodes)
        self.users.stop()
        ticked_until = now_ms()
        rows = self._drain(ticked_until)
        counts = self._check_shots(rows)
        self._check_ticks(rows, ticked_until)
        compared = check_copies([node.rows() for node in self.nodes])
        for node in self.nodes:
            assert "Traceback" not in self._log(node), self._log(node).partition("Traceback")[2]
            reasons = [one["reason"] for one in self.events("copy.unusable", node)]
            assert node in self.damaged or all(BEHIND in one for one in reasons), reasons
        counts.revoked = len(self.events("node.revoked"))
        counts.rescued = sum(one["count"] for one in self.events("executions.rescued"))
        counts.others = {
            "no write for": f"{self.users.longest_gap:.1f} s",
            "elections": len(self.events("leader.elected")),
            "snapshots": len(self.events("copy.restored")),
            "equal rows": compared,
        }
        return counts

    def _drain(self, ticked_until: int) -> Rows:
        """Wait until nothing is left to do; a copy that has all of it."""
        rows = self.nodes[0].rows()
        due = "SELECT 1 FROM timers WHERE fire_at <= ?"
        until(lambda: not rows.query(due, ticked_until), "all fire times until now are planned")
        for job in self._ticks:
            assert self._insist("DELETE", f"/{job}").status_code in {200, 204, 404}
        left = f"{due} UNION ALL SELECT 1 FROM executions WHERE finished_at IS NULL"
        until(lambda: not rows.query(left, ticked_until + 3_600_000), "all fires have ended")
        return rows

    def _check_shots(self, rows: Rows) -> ClusterCounts:
        stem = f"{self.stem}-once"
        stored = {
            name for (name,) in rows.query(f"SELECT name FROM jobs WHERE name LIKE '{stem}%'")
        }
        jobs: list[OneShot] = [job for some in self.users.acknowledged.values() for job in some]
        for batch in self.users.in_doubt:
            jobs += batch if batch[0].name in stored else []
        assert stored == {job.name for job in jobs}, "lost, stored in part, or stored and refused"
        ended = self._killed | {one["incarnation"]: one["in"] for one in self.events("lease.lost")}
        ended |= {one["incarnation"]: one["node"] for one in self.events("node.revoked")}
        return check_shots(
            jobs,
            rows.executions(f"job_name LIKE '{stem}%'"),
            [one for one in self.receiver.arrivals() if one.job_name.startswith(stem)],
            [
                Disturbance(kind="ended", node=name, began_ns=0, over_ns=time.time_ns())
                for name in ended.values()
            ],
            [
                Life(incarnation=one, node=name, began_ns=0, ended_ns=None)
                for one, name in ended.items()
            ],
        )

    def _check_ticks(self, rows: Rows, ticked_until: int) -> None:
        arrivals = self.receiver.arrivals()
        for job in self._ticks:
            fires = rows.executions(f"job_id = '{job}'")
            check_gapless(fires, step=1_000 * self._every, until=ticked_until)
            heard = by_execution(one for one in arrivals if one.job_id == job)
            for row in fires:
                calls = heard.pop(row.id, [])
                assert (row.state == "succeeded") <= len(calls) <= 1 + row.lost, (row, calls)
            assert not heard, "calls of executions that do not exist"


def check_copies(copies: Sequence[Rows]) -> int:
    """At one position all tables are equal and all files whole; how many rows each has."""
    with contextlib.ExitStack() as stack:
        first, *others = all_ = [stack.enter_context(one.connection()) for one in copies]

        def positions() -> Iterator[int]:
            for one in all_:
                one.rollback()
                one.execute("BEGIN")
                yield one.execute("SELECT position FROM replica").fetchall()[0][0]

        wait_until(lambda: len(set(positions())) == 1, "the copies are at one position")
        tables = first.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall()
        count = 0
        for (table,) in tables:
            expected = set(first.execute(f"SELECT * FROM {table}"))
            count += len(expected)
            for one in others:
                differing = expected ^ set(one.execute(f"SELECT * FROM {table}"))
                assert not differing, f"{table} differs: {str(differing)[:1_000]}"
        for one in all_:
            assert one.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        return count


@contextlib.contextmanager
def under_load(
    cluster: Replicas, receiver: Receiver, origin: str, *, every: int = 1
) -> Iterator[Scene]:
    """A scene in which calls are under way; some jobs repeat ``every`` so many seconds."""
    scene = Scene(cluster, receiver, origin, every)
    try:
        scene.wait_working(scene.nodes)
        yield scene
    finally:
        scene.users.stop()
