"""A replicated cluster of real processes, each with its own member of etcd."""

import os
import random
import re
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from tests.support.processes.process import (
    KEY,
    Tocsin,
    clean_environment,
    run_tocsin,
    wait_until,
)


class Member(Tocsin):
    """A node in a folder of its own."""

    def __init__(self, home: Path, name: str, address: str, env: Mapping[str, str]) -> None:
        (home / name).mkdir(exist_ok=True)
        super().__init__(home / name, env={"TOCSIN_NODE_NAME": name, **env})
        self.name = name
        self.address = address

    def wait_ready(self) -> None:
        self.wait_listening()
        wait_until(self.is_ready, f"{self.name} is ready", poll=0.1)

    def replication(self) -> Any:
        return self.get("/cluster")["replication"]

    @property
    def etcd_pid(self) -> int:
        return int(list(self.events("etcd.started"))[-1]["pid"])

    @property
    def etcd(self) -> str:
        """Where its member listens for clients."""
        return f"{self.address if self.address.startswith('127.') else '127.0.0.1'}:7382"

    def etcdctl(self, *words: str, given: bytes = b"") -> str:
        """What etcd's own client says to a command for its member, errors included."""
        enter = ["nsenter", f"--net={self.network}"] if self.network else []
        line = [*enter, *self.prefix, "etcdctl", f"--endpoints={self.etcd}", *words]
        env = {"PATH": os.environ["PATH"]}
        done = subprocess.run(line, input=given, capture_output=True, check=False, env=env)
        return (done.stdout + done.stderr).decode(errors="replace")

    def etcd_status(self) -> dict[str, int]:
        """The numbers in its member's status; empty if the member does not respond."""
        output = self.etcdctl("endpoint", "status", "--write-out=json")
        return {name: int(value) for name, value in re.findall(r'"(\w+)":(\d+)', output)}

    def leads_etcd(self) -> bool:
        status = self.etcd_status()
        return "leader" in status and status["leader"] == status["member_id"]


class Replicas:
    """Nodes n1, n2, … on loopback addresses that no other test has."""

    def __init__(
        self, home: Path, count: int = 3, *, env: Mapping[str, str] | None = None, network: str = ""
    ) -> None:
        self._home = home
        self._env = dict(env or {})
        draw = random.SystemRandom().randrange
        self.network = network or f"127.{draw(64, 250)}.{draw(256)}"
        self.nodes: list[Member] = []
        for _ in range(count):
            self.add()
        for node in self.nodes:
            node.env["TOCSIN_CLUSTER"] = self.nodes[-1].env["TOCSIN_CLUSTER"]

    def add(self) -> Member:
        """One more node, not started; the lists of the others do not name it."""
        number = len(self.nodes) + 1
        node = Member(self._home, f"n{number}", f"{self.network}.{number}", self._env)
        self.nodes.append(node)
        listed = ",".join(f"{one.name}={one.address}" for one in self.nodes)
        node.env.setdefault("TOCSIN_CLUSTER", listed)
        return node

    def start(self, nodes: Sequence[Member] | None = None) -> Replicas:
        """Start those that do not run, and wait until they are ready."""
        starting = [one for one in nodes or self.nodes if not one.alive]
        for node in starting:
            node.start(ready=False)
        for node in starting:
            node.wait_ready()
        return self

    @property
    def living(self) -> list[Member]:
        return [one for one in self.nodes if one.alive]

    def leader(self) -> Member:
        def find() -> Member | None:
            name = self.living[0].replication()["leader"]
            return next((one for one in self.living if one.name == name), None)

        return wait_until(find, "a node leads", poll=0.1)

    def followers(self) -> list[Member]:
        leader = self.leader()
        return [one for one in self.living if one is not leader]

    def move_etcd_leader(self, target: Member) -> None:
        def moved() -> bool:
            member = target.etcd_status().get("member_id", 0)
            for node in filter(Member.leads_etcd, self.living):
                node.etcdctl("move-leader", f"{member:x}")
            return target.leads_etcd()

        wait_until(moved, f"the member of {target.name} leads etcd")

    def wait_healthy(self) -> None:
        """Until each living node sees all of them, and no problem."""

        def is_healthy(node: Member) -> bool:
            seen = node.replication()
            return len(seen["copies"]) == len(self.living) and not seen["problems"]

        wait_until(lambda: all(map(is_healthy, self.living)), "the cluster is healthy", poll=0.2)

    def __enter__(self) -> Replicas:
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            node.close()


STEADY = {"TOCSIN_LEADER_TIMEOUT": "5s", "TOCSIN_LEASE_TTL": "15s"}
"""For tests that want no election because the machine is busy."""


def command(node: Tocsin, *words: str) -> subprocess.CompletedProcess[str]:
    """Run the command line against a node; ``stdout`` has both streams."""
    env = {"TOCSIN_SERVER": f"http://127.0.0.1:{node.port}", "TOCSIN_KEY": KEY}
    return run_tocsin(*words, env=clean_environment(env))
