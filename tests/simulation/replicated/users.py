"""What users do to a cluster, what they were told, and whether that holds in the end."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial

from sqlalchemy import Connection

from tests.simulation.replicated.cluster import Cluster
from tests.simulation.replicated.node import Node
from tests.support.build import NOW, SECOND, every, job
from tests.support.store import drive
from tests.support.store.copies import Rows
from tocsin.domain.errors import Conflict, NotLeader, StoreError
from tocsin.domain.executions.model import ErrorKind, State
from tocsin.domain.jobs.model import DeliveryMode, Overlap
from tocsin.store.sqlite.statements import raw_connection

FIRE_TIMES = range(NOW + SECOND, NOW + 8 * SECOND, 2 * SECOND)
_SCHEDULE = every(FIRE_TIMES.step, anchor=FIRE_TIMES[0], ends_at=FIRE_TIMES[-1] + 1)
JOBS = (
    job("ahead", _SCHEDULE),
    job("once", _SCHEDULE, delivery=DeliveryMode.AT_MOST_ONCE),
    job("queue", _SCHEDULE, overlap=Overlap.QUEUE),
)


class Users:
    """Each request goes to some node, and does not wait for the one before."""

    def __init__(self, cluster: Cluster, *, timely: bool) -> None:
        self._cluster = cluster
        self._timely = timely
        """Whether elections wait for the leader's timeout, on which its reads rely."""
        self._stored: set[str] = set()
        self._refused: set[str] = set()
        self._tickets: dict[int, str] = {}
        self._position = 0
        self.waiting = 0

    async def run(self) -> None:
        cluster, rng = self._cluster, self._cluster.rng
        while True:
            await asyncio.sleep(rng.choice((0, 0, 0.001, 0.1, 0.4, 0.8)))
            nodes = [one for one in cluster.nodes.values() if one.alive]
            leaders = [one for one in nodes if one.status.is_leader]
            act = rng.choice((self.put, self._draw, self._draw, self._fail, self._look, self._ask))
            if among := nodes if act == self.put else leaders:
                cluster.outside.spawn(self._request(act, rng.choice(among)))

    async def _request(self, act: Callable[[Node], Awaitable[None]], node: Node) -> None:
        self.waiting += 1
        try:
            with suppress(StoreError, Conflict, ConnectionResetError):
                await node.ask(partial(act, node))
        except Exception as error:
            self._cluster.violations.append(f"{node.name}: {error!r}")
        self.waiting -= 1

    async def put(self, node: Node) -> None:
        """A write that followers pass on."""
        name = self._cluster.new_id()
        try:
            assert await node.store.set_metadata(name, "", if_value=None), "a write was made twice"
        except NotLeader:
            self._refused.add(name)
            raise
        self._stored.add(name)

    async def _draw(self, node: Node) -> None:
        """Take the next number: a write that depends on all before it."""
        name = self._cluster.new_id()

        def draw(conn: Connection) -> int:
            raw_connection(conn).execute("INSERT OR IGNORE INTO facts VALUES ('last', 0)")
            raw_connection(conn).execute("UPDATE facts SET value = value + 1 WHERE name = 'last'")
            number = _last(conn)
            raw_connection(conn).execute("INSERT INTO facts VALUES (?, ?)", (name, number))
            return number

        number = await node.replica.write(draw)
        assert self._tickets.setdefault(number, name) == name, "a number was given twice"
        self._stored.add(name)
        self._position = max(self._position, node.copy.position)

    async def _fail(self, node: Node) -> None:
        name = self._cluster.new_id()
        self._refused.add(name)

        def fail(conn: Connection) -> None:
            raw_connection(conn).execute("INSERT INTO facts VALUES (?, '')", (name,))
            raise Conflict("on second thoughts")

        await node.replica.write(fail)

    async def _look(self, node: Node) -> None:
        """A write that changes nothing."""
        known = max(self._tickets, default=0)
        assert await node.replica.write(_last) >= known or not self._timely, "a stale answer"

    async def _ask(self, node: Node) -> None:
        known = self._position
        told = await node.store.handle_rpc("position", None)
        assert told >= known or not self._timely, "a stale position"

    def check(self, rows: Rows) -> None:
        facts = dict(rows["facts"])
        assert self._stored <= facts.keys(), "an acknowledged write is lost"
        assert not self._refused & facts.keys(), "a refused write is stored"
        for number, name in self._tickets.items():
            assert facts[name] == str(number), "another number is stored than was told"
        self._cluster.seen["acknowledged"] = len(self._stored)


def _last(conn: Connection) -> int:
    return int(
        raw_connection(conn)
        .execute("SELECT total(value) FROM facts WHERE name = 'last'")
        .fetchone()[0]
    )


async def check_fires(cluster: Cluster) -> None:
    """Wait until all fires are over; the calls and the rows must agree."""
    for _ in range(60):
        with suppress(StoreError):
            rows = await drive.executions((await cluster.leader()).store)
            covered = Counter(
                (row.job_id, at)
                for row in rows
                for at in FIRE_TIMES
                if row.fire_time <= at <= (row.skipped_until or row.fire_time)
            )
            if len(covered) == len(JOBS) * len(FIRE_TIMES) and all(row.state.final for row in rows):
                break
        await asyncio.sleep(1)
    else:
        raise AssertionError(f"fires are missing or do not end: {sorted(covered)} {rows}")
    assert set(covered.values()) == {1}, "a fire time has several executions"
    calls = Counter(cluster.calls)
    assert set(calls.values()) <= {1}, f"an attempt was made twice: {calls.most_common(1)}"
    attempts = {(row.id, one.number): one for row in rows for one in row.attempts}
    assert calls.keys() <= attempts.keys(), f"not recorded: {calls.keys() - attempts.keys()}"
    for key, one in attempts.items():
        assert key in calls or one.error_kind is ErrorKind.LOST, f"nobody made {key}"
    for row in rows:
        assert all(one.error_kind is ErrorKind.LOST for one in row.attempts[:-1]), "called again"
        assert row.job_name != "once" or len(row.attempts) <= 1, "at most once was twice"
        assert row.attempts or row.state is State.SKIPPED, f"never called: {row}"
    cluster.seen["call"] = len(calls)
