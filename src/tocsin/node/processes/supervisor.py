"""Supervision of server processes that share a listening socket.

Each child runs in its own session, so Ctrl-C reaches only the supervisor, which forwards it once.
Each child has a socket to the supervisor, used to report startup and to detect the supervisor's
exit.
"""

import asyncio
import contextlib
import os
import shutil
import signal
import socket
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import structlog

from tocsin.node.processes.role import ProcessRole
from tocsin.telemetry.logging import flush_logging

log = structlog.stdlib.get_logger("tocsin")

STABLE_UPTIME = 10.0
"""Seconds of uptime that reset the restart backoff."""

FIRST_PAUSE = 0.2
MAX_PAUSE = 30.0
"""Maximum restart delay in seconds."""

START_FAILURES = frozenset({1, 2})
"""Exit codes of a failed startup."""

MAX_PATH = 80
"""Characters of the directory's path: the system takes about 100 for a socket in it."""

Launch = Callable[[int], tuple[Sequence[str], Mapping[str, str]]]
"""The command line and the environment of a child, by its number."""


@dataclass(slots=True)
class _Child:
    process: asyncio.subprocess.Process
    line: socket.socket
    born: float
    started: bool = False


class Supervisor:
    """Starts ``count`` processes, restarts any that exit, and stops them together.

    ``timeout`` is the shutdown timeout in seconds, after which the processes are killed.
    ``on_started`` is called whenever a process has begun to serve.
    """

    def __init__(
        self,
        *,
        count: int,
        launch: Launch,
        listener: socket.socket,
        timeout: float,
        on_started: Callable[[], None] = lambda: None,
    ) -> None:
        self._on_started = on_started
        self._count = count
        self._launch = launch
        self._listener = listener
        self._stop_timeout = timeout
        self._children: dict[int, _Child] = {}
        self._stopping = asyncio.Event()
        self._directory = ""
        self._exit_code = 0

    async def run(self) -> int:
        """Supervise until SIGTERM or SIGINT; returns the exit code."""
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self._on_stop_signal, number)
        self._directory = _private_directory()
        try:
            tasks = [
                asyncio.create_task(self._supervise_child(number))
                for number in range(1, self._count + 1)
            ]
            await self._stopping.wait()
            # New connections are refused once the last child has exited.
            self._listener.close()
            _, late = await asyncio.wait(tasks, timeout=self._stop_timeout)
            if late:
                log.error("processes.killed", count=len(late), after_s=self._stop_timeout)
                self._signal_all(signal.SIGKILL)
            await asyncio.gather(*tasks)
        finally:
            shutil.rmtree(self._directory, ignore_errors=True)
        return self._exit_code

    def _on_stop_signal(self, number: signal.Signals) -> None:
        if self._stopping.is_set():
            # A second signal forces the exit.
            log.warning("stopped.at_once", signal=number.name)
            self._signal_all(signal.SIGKILL)
            shutil.rmtree(self._directory, ignore_errors=True)
            flush_logging()
            os._exit(128 + number)
        log.info("stopping", processes=len(self._children))
        self._stop_all()

    def _stop_all(self) -> None:
        self._stopping.set()
        self._signal_all(signal.SIGTERM)

    def _signal_all(self, what: signal.Signals) -> None:
        for child in self._children.values():
            with contextlib.suppress(ProcessLookupError):
                child.process.send_signal(what)

    async def _supervise_child(self, number: int) -> None:
        """Run one child process, restarting it with backoff whenever it exits."""
        early_ends = 0
        first_start = True
        while not self._stopping.is_set():
            try:
                child = await self._start_child(number, first_start=first_start)
            except OSError as error:  # no more processes, no more memory
                early_ends += 1
                pause = _restart_delay(early_ends)
                log.error(  # noqa: TRY400  # a traceback would not help
                    "process.not_started", number=number, error=str(error), again_in_s=pause
                )
                await self._sleep_unless_stopping(pause)
                continue
            code = await self._wait_for_exit(number, child)
            if self._stopping.is_set():
                return
            if first_start and not child.started and code in START_FAILURES:
                # A restart would fail too; the child has logged the cause.
                log.error("start.failed", code="process_failed", number=number, exit_code=code)
                self._exit_code = code
                self._stop_all()
                return
            first_start = False
            lived = time.monotonic() - child.born
            early_ends = 0 if lived >= STABLE_UPTIME else early_ends + 1
            pause = 0.0 if early_ends <= 1 else _restart_delay(early_ends)
            log.error(
                "process.ended",
                number=number,
                pid=child.process.pid,
                **({"signal": _signal_name(-code)} if code < 0 else {"exit_code": code}),
                lived_s=round(lived, 1),
                again_in_s=pause,
            )
            await self._sleep_unless_stopping(pause)

    async def _start_child(self, number: int, *, first_start: bool) -> _Child:
        command, environment = self._launch(number)
        ours, theirs = socket.socketpair()
        ours.setblocking(False)
        role = ProcessRole(
            number=number,
            of=self._count,
            first_start=first_start,
            listener=self._listener.fileno(),
            line=theirs.fileno(),
            directory=self._directory,
        )
        try:
            process = await asyncio.create_subprocess_exec(
                *command,
                env=role.environment(environment),
                stdin=asyncio.subprocess.DEVNULL,
                pass_fds=(role.listener, role.line),
                start_new_session=True,
            )
        except OSError:
            ours.close()
            raise
        finally:
            theirs.close()
        child = self._children[number] = _Child(process, ours, time.monotonic())
        if self._stopping.is_set():
            process.send_signal(signal.SIGTERM)  # It missed the stop signal.
        return child

    async def _wait_for_exit(self, number: int, child: _Child) -> int:
        """Wait for a child; return its exit code, negative for a signal."""
        listening = asyncio.create_task(self._read_status(child))
        code = await child.process.wait()
        # Read any startup report that the child sent before exiting.
        await listening
        child.line.close()
        del self._children[number]
        return code

    async def _read_status(self, child: _Child) -> None:
        loop = asyncio.get_running_loop()
        with contextlib.suppress(OSError):
            while await loop.sock_recv(child.line, 1):
                child.started = True
                self._on_started()

    async def _sleep_unless_stopping(self, seconds: float) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._stopping.wait()


def _restart_delay(early_ends: int) -> float:
    return min(MAX_PAUSE, FIRST_PAUSE * 2.0 ** min(early_ends, 20))


def _private_directory() -> str:
    """Create an owner-only temporary directory with a path short enough for Unix sockets."""
    directory = tempfile.mkdtemp(prefix="tocsin-")
    if len(directory) <= MAX_PATH or not Path("/tmp").is_dir():  # noqa: S108
        return directory
    Path(directory).rmdir()
    return tempfile.mkdtemp(prefix="tocsin-", dir="/tmp")


def _signal_name(number: int) -> str:
    try:
        return signal.Signals(number).name
    except ValueError:
        return str(number)
