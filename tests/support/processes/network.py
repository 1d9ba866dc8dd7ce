"""Hosts in network namespaces, and cuts between them.

The bridge is in a namespace too, which the calling thread enters, and with it all that it starts.
So nothing is changed in the machine's own network, and no packet can reach it.
"""

import contextlib
import ctypes
import os
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

from tests.support.processes.forks import fork_server

NETWORK = "10.73.80"
HUB = f"{NETWORK}.254"
"""Where the hosts reach the test."""

_CLONE_NEWNET = 0x40000000


class Host:
    """A namespace. It lasts as long as a process that ends with this one."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        command = ["unshare", "--net", "sh", "-c", "echo; exec cat"]
        holder = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        stack.enter_context(holder)
        assert holder.stdout is not None
        assert holder.stdout.readline(), "no network namespace can be made here"
        self.pid = holder.pid
        self.file = Path(f"/proc/{self.pid}/ns/net")
        self.prefix = ("nsenter", f"--net={self.file}")
        """Runs a command on this host."""
        self.ip("link set lo up")

    def ip(self, *commands: str) -> None:
        self._run(["ip", "-batch", "-"], commands)

    def drop(self, *matches: str) -> None:
        """Lose the arriving packets that match, in the words of nftables, and no others."""
        chain = "add chain ip cuts arriving { type filter hook input priority 0; }"
        rules = [f"add rule ip cuts arriving ip saddr != {HUB} {one} drop" for one in matches]
        self._run(["nft", "-f", "-"], ["add table ip cuts", chain, "flush table ip cuts", *rules])

    def _run(self, command: Sequence[str], lines: Sequence[str]) -> None:
        subprocess.run(
            [*self.prefix, *command],
            input="\n".join([*lines, ""]).encode(),
            env={"PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin"},
            check=True,
        )


@contextlib.contextmanager
def hosts(count: int) -> Iterator[dict[str, Host]]:
    """So many by their addresses, from ``NETWORK``.1 on; this thread is at ``HUB`` meanwhile."""
    with isolated() as hub, contextlib.ExitStack() as stack:
        # Without an address of its own a bridge changes it as ports are added.
        hub.ip("link add name hub address 02:00:00:00:00:01 type bridge")
        hub.ip(f"address add {HUB}/24 dev hub", "link set hub up")
        made = {f"{NETWORK}.{number + 1}": Host(stack) for number in range(count)}
        for address, host in made.items():
            hub.ip(
                f"link add name to{host.pid} type veth peer name eth0 netns {host.pid}",
                f"link set to{host.pid} master hub up",
            )
            host.ip(f"address add {address}/24 dev eth0", "link set eth0 up")
        yield made


@contextlib.contextmanager
def isolated() -> Iterator[Host]:
    """Move this thread, and all that it starts, to a namespace with only a loopback interface."""
    fork_server()  # It outlives the namespace, so it must start outside of it.
    with contextlib.ExitStack() as stack:
        host = Host(stack)
        with Path("/proc/thread-self/ns/net").open() as outside, host.file.open() as inside:
            _enter(inside.fileno())
            try:
                yield host
            finally:
                _enter(outside.fileno())


def _enter(namespace: int) -> None:
    if ctypes.CDLL(None, use_errno=True).setns(namespace, _CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "cannot enter the network namespace")
