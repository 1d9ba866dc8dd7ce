"""What a seed does to a cluster: some seconds of trouble, then none, then the checks."""

import asyncio
import sqlite3
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from unittest.mock import patch

from tests.simulation.replicated.cluster import STRAY, Cluster
from tests.simulation.replicated.faults import FAULTS, ToEtcd, ToPeers
from tests.simulation.replicated.node import Node
from tests.simulation.replicated.users import JOBS, Users, check_fires
from tests.support.build import HOUR, SECOND
from tests.support.store import drive
from tests.support.store.copies import rebuilt
from tocsin.domain.errors import StoreError
from tocsin.store.replicated import log
from tocsin.store.replicated.decisions import safe_trim_position
from tocsin.store.replicated.roster import LEADER, Leader, encode_record

TROUBLE = 9.0

WITH_ENGINES = 4
"""Each seed that is a multiple of this has engines; those cost several times as much."""


def build(seed: int) -> Cluster:
    return Cluster(seed, shuffled=seed % 3 > 0, fires=seed % WITH_ENGINES == 0)


async def story(cluster: Cluster) -> None:
    small = 400 if cluster.fires else 60
    with patch.object(log, "CHUNK_BYTES", cluster.rng.choice((small, log.CHUNK_BYTES))):
        await _Chance(cluster).run()


class _Chance:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.rng = cluster, cluster.rng
        # One of them: a log that is kept for one copy alone does not bear the loss of that.
        self.worst = self.rng.choice(("crowded", "crowded", "wiped", "stray"))
        self.hasty = self.rng.random() < 0.3
        self.jumps = self.rng.random() < 0.5

    async def run(self) -> None:
        cluster, rng = self.cluster, self.rng
        if self.worst == "stray":
            cluster.options["check_interval"] = 5
        nodes = await cluster.gather(rng.choice((3, 3, 3, 3, 3, 5)))
        if cluster.fires:
            await drive.add(nodes[0].store, *JOBS)
        if self.jumps:
            cluster.skews.update({one.name: rng.randint(-3_000, 3_000) for one in nodes[1:]})
        cluster.odds = {one: rng.choice((0.01, 0.03, 0.1)) for one in FAULTS if rng.random() < 0.4}
        users = Users(cluster, timely=not self.hasty)
        async with asyncio.TaskGroup() as troubles:
            steady = [troubles.create_task(one) for one in (users.run(), self.trim())]
            troubles.create_task(self.damage(rng.choice(nodes).name))
            for _ in range(rng.randint(2, 7)):
                troubles.create_task(self.strike())
            await asyncio.sleep(TROUBLE)
            for task in steady:
                task.cancel()
            cluster.odds = {}
        await self.check(users)

    async def check(self, users: Users) -> None:
        cluster = self.cluster
        cluster.note("healed")
        cluster.skews = Counter(dict.fromkeys(cluster.nodes, max([0, *cluster.skews.values()])))
        for name, node in list(cluster.nodes.items()):
            if not node.alive:
                cluster.start(name)

        def answers_all() -> bool:
            return not users.waiting and all(one.opened.done() for one in cluster.living)

        await cluster.until(answers_all)
        if cluster.fires:
            await check_fires(cluster)
        await cluster.agreed()
        for node in cluster.living:
            await self.write_through(node, users)
        rows = await cluster.agreed()
        users.check(rows)
        # Where no other copy could contradict it, a leader's stray row has reached all.
        rows["facts"] -= {STRAY}
        assert rows == rebuilt(cluster.etcd, cluster.folder), "the copies differ from the log"
        for at, (name, why) in enumerate(cluster.taken_out):
            if "before this start" in why and name in dict(cluster.taken_out[:at]):
                continue
            is_stray = self.worst == "stray" and "rows differ" in why
            assert is_stray or "further behind" in why, f"{name} was taken out: {why}"
            cluster.seen["differed" if is_stray else "fell behind"] += 1

    async def write_through(self, node: Node, users: Users) -> None:
        for _ in range(3):  # A late request may still bring an election.
            with suppress(StoreError):
                return await node.ask(partial(users.put, node))
        raise AssertionError(f"{node.name} takes no writes")

    async def trim(self) -> None:
        while True:
            await asyncio.sleep(self.rng.uniform(0, 2))
            for node in self.cluster.leaders:
                copies = node.replica.roster.replicas(silent=2)
                self.cluster.etcd.trim(safe_trim_position(copies, crowded=self.worst == "crowded"))

    async def damage(self, name: str) -> None:
        cluster = self.cluster
        await asyncio.sleep(self.rng.uniform(0, TROUBLE / 2))
        cluster.note(name, self.worst)
        if self.worst == "wiped":
            cluster.nodes[name].kill()
            cluster.wipe(name)
            cluster.start(name)
        elif self.worst == "stray":
            with suppress(sqlite3.OperationalError):  # It may be in a transaction.
                cluster.tamper(name, "INSERT INTO facts VALUES (?, ?)", *STRAY)

    async def strike(self) -> None:
        cluster, rng = self.cluster, self.rng
        await asyncio.sleep(rng.uniform(0, TROUBLE - 2))
        node = rng.choice([*cluster.nodes.values(), *cluster.leaders * 4])
        kinds = ["kill", "kill", "kill all", "stop", "pause", "pause", "cut", "cut", "resign"]
        kind = rng.choice(kinds + ["depose"] * 6 * self.hasty + ["jump"] * 3 * self.jumps)
        lasts = rng.choice((0.05, 0.5, 2.2, 3, 6))
        cluster.seen[kind] += 1
        cluster.note(node.name, kind, lasts)
        match kind:
            case "kill":
                await self.between_steps(node, node.kill)
                await self.restart([node], lasts)
            case "kill all":
                nodes = list(cluster.nodes.values())
                await self.between_steps(node, lambda: [one.kill() for one in nodes])
                await self.restart(nodes, lasts / 4)
            case "stop" if not node.status.stopping and not node.paused:
                await node.stop()
                await self.restart([node], lasts / 4)
            case "pause":
                await self.between_steps(node, node.pause)
                await asyncio.sleep(lasts)
                node.resume()
            case "cut":
                ways = rng.choice(([ToEtcd], [ToPeers], [ToEtcd, ToPeers]))
                cuts = {(node.name, way) for way in ways}
                cluster.cuts |= cuts
                await asyncio.sleep(lasts)
                cluster.cuts -= cuts
            case "resign":
                await self.between_steps(node, node.resign)
            case "depose":
                await self.between_steps(node, lambda: None)
                await cluster.etcd.compare_and_set({LEADER: encode_record(Leader())}, when={})
            case "jump":
                cluster.skews[node.name] += rng.choice((-1, 1)) * rng.choice((SECOND, 7_000, HOUR))

    async def between_steps(self, node: Node, action: Callable[[], object]) -> None:
        """Act in the middle of whatever a node does next; at a random time it would be idle."""
        over = asyncio.Event()

        def act() -> None:
            if not over.is_set():
                over.set()
                action()

        node.after_steps(self.rng.randint(1, 40), act)
        self.cluster.loop.call_later(1, act)
        await over.wait()

    async def restart(self, nodes: list[Node], after: float) -> None:
        await asyncio.sleep(after)
        for node in nodes:
            if self.cluster.nodes[node.name] is node:
                self.cluster.start(node.name)
