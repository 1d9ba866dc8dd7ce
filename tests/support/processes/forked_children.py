"""Makes the first children of a forked ``tocsin serve --processes`` forks too.

They are forked before the supervisor has threads, and wait until it starts them. A child that
replaces one of them starts cold.
"""

import asyncio
import json
import os
import sys
from collections.abc import Mapping
from multiprocessing.connection import Connection, Pipe
from multiprocessing.reduction import recv_handle, send_handle
from typing import Any

_ROLE = "_TOCSIN_PROCESS"
_SOCKETS = ("listener", "line")


class _Child:
    """A fork, with the methods of ``asyncio.subprocess.Process``."""

    def __init__(self, pid: int, pipe: Connection) -> None:
        self.pid = pid
        self.pipe = pipe

    def send_signal(self, number: int) -> None:
        os.kill(self.pid, number)

    async def wait(self) -> int:
        _, status = await asyncio.to_thread(os.waitpid, self.pid, 0)
        return os.waitstatus_to_exitcode(status)


def fork_children(count: int) -> None:
    """A prelude. It also returns in each child, once that has its arguments and environment."""
    waiting: list[_Child] = []
    for _ in range(count):
        ours, theirs = Pipe()
        with theirs:
            waiting.append(_Child(os.fork(), ours))
            if not waiting[-1].pid:
                for child in waiting:
                    child.pipe.close()
                _wait_for_start(theirs)
                return
    start_cold = asyncio.create_subprocess_exec

    async def start(*command: str, env: Mapping[str, str], **options: Any) -> Any:
        if not waiting:
            return await start_cold(*command, env=env, **options)
        child = waiting.pop(0)
        with child.pipe as pipe:
            pipe.send((command, env))
            for descriptor in options["pass_fds"]:
                send_handle(pipe, descriptor, child.pid)
        return child

    asyncio.create_subprocess_exec = start


def _wait_for_start(supervisor: Connection) -> None:
    try:
        command, env = supervisor.recv()
    except EOFError:
        os._exit(0)
    role = json.loads(env[_ROLE]) | {name: recv_handle(supervisor) for name in _SOCKETS}
    os.setsid()
    os.environ.clear()
    os.environ.update(env | {_ROLE: json.dumps(role)})
    sys.argv = list(command[command.index("tocsin") :])
