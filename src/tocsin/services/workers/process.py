"""A node's handle of one worker."""

import asyncio
import os
import socket
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import override

from tocsin.domain.schedule.zone_rules import ZoneRules
from tocsin.services.workers.main import serve
from tocsin.services.workers.messages import Connection, Message

# Not `multiprocessing`, which would import the main module of a program that embeds Tocsin.
_PROGRAM = """# tocsin worker
import sys
sys.path[:] = sys.argv[2:]
from tocsin.services.workers.main import main
main(int(sys.argv[1]))
"""


class WorkerProcess:
    """A process that starts with the first message.

    A thread of its own starts it and exchanges the messages. Linux kills the process when that
    thread ends, however the node ends.
    """

    def __init__(self) -> None:
        self.zone_rules: ZoneRules | None = None
        """The time zone rules that it was sent last."""
        self._thread = ThreadPoolExecutor(1, "tocsin-worker")
        self._process: subprocess.Popen[bytes] | None = None
        self._connection: Connection | None = None
        self._stopped = False

    @property
    def has_ended(self) -> bool:
        """Whether it was stopped, or has crashed."""
        return self._stopped or (self._process is not None and self._process.poll() is not None)

    @property
    def memory(self) -> int:
        """The bytes that it uses."""
        return 0 if self._process is None or self._stopped else used_memory(self._process.pid)

    async def exchange(self, message: Message) -> Message:
        """Send a message and return the next one; raises ``ChildProcessError`` if it has ended."""
        if self._stopped:
            raise ChildProcessError("was stopped")
        return await asyncio.get_running_loop().run_in_executor(
            self._thread, self._exchange, message
        )

    def stop(self) -> None:
        """Kill the process without waiting for it."""
        if self._stopped:
            return
        self._stopped = True
        if self._process is not None:
            self._process.kill()
        self._thread.submit(self._clean_up)
        self._thread.shutdown(wait=False)

    def _exchange(self, message: Message) -> Message:
        try:
            if self._connection is None:
                ours, theirs = socket.socketpair()
                self._connection = Connection(ours)
                self._start(theirs)
                self._connection.receive()
            if self._stopped:  # While it started.
                raise ChildProcessError("was stopped")
            self._connection.send(message)
            return self._connection.receive()
        except (EOFError, OSError) as error:
            if self._process is None:
                raise ChildProcessError(f"could not be started ({error})") from None
            self._process.kill()
            code = self._process.wait()
            raise ChildProcessError(
                f"was ended by signal {-code}" if code < 0 else f"ended with exit code {code}"
            ) from None

    def _start(self, end: socket.socket) -> None:
        with end:
            self._process = subprocess.Popen(  # noqa: S603  # no outside input
                [_find_python(), "-P", "-c", _PROGRAM, str(end.fileno()), *map(str, sys.path)],
                # It traces nothing, and FastAPI cannot be imported with some of these settings.
                env={name: text for name, text in os.environ.items() if name[:5] != "OTEL_"},
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                pass_fds=[end.fileno()],
                process_group=0,  # Ctrl-C is for the node, which lets requests finish.
            )

    def _clean_up(self) -> None:
        if self._process is not None:
            self._process.kill()
            self._process.wait()
        if self._connection is not None:
            self._connection.close()


class WorkerThread(WorkerProcess):
    """A worker within the node. It cannot be killed, and so ends only at its next message."""

    @override
    def _start(self, end: socket.socket) -> None:
        def run() -> None:
            with closing(Connection(end)) as node:
                serve(node)

        threading.Thread(target=run, name="tocsin-small-work", daemon=True).start()


def used_memory(pid: int) -> int:
    """Return a process's resident bytes that no file backs; 0 if the system has no ``/proc``."""
    try:
        _, resident, shared, *_ = map(int, Path(f"/proc/{pid}/statm").read_bytes().split())
    except OSError, ValueError:
        return 0
    return (resident - shared) * os.sysconf("SC_PAGE_SIZE")


def _find_python() -> str:
    """Return the interpreter. In a server such as uWSGI, ``sys.executable`` is that server."""
    if "python" in Path(sys.executable or "").name.lower():
        return sys.executable
    return str(Path(sys.exec_prefix, "bin", f"python{sys.version_info[0]}.{sys.version_info[1]}"))
