"""Starts ``tocsin`` by forking a process that has imported it: imports are most of a start.

A fork is a process like any other, with its own arguments, environment, signals and exit code.
It differs in what the interpreter and the kernel fix at ``exec``: the hash seed, ``PYTHON…``
variables, and the command line that ``ps`` shows. The workers of a forked node are forks too,
and so are not its children.
"""

import atexit
import ctypes
import gc
import importlib
import os
import random
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from multiprocessing.connection import Connection, Pipe, wait
from multiprocessing.reduction import recv_handle, send_handle
from pathlib import Path
from typing import Any

PRELOADED = (
    "alembic.command",
    "alembic.config",
    "pydantic.v1",
    "tocsin.cli.main",
    "tocsin.node.replication.start",
    "tocsin.node.start",
    "tocsin.services.workers.workspace",
    "tocsin.store.postgres",
    "uvloop",
)


class ForkServer:
    """The parent of the forks. It kills them and ends when this process ends."""

    def __init__(self, pipe: Connection) -> None:
        self._lock = threading.Lock()
        self._pipe = pipe

    @classmethod
    def launch(cls, env: Mapping[str, str]) -> "ForkServer":
        ours, theirs = Pipe()
        with theirs:
            process = subprocess.Popen(
                [sys.executable, "-m", __name__, str(theirs.fileno())],
                cwd=Path(__file__).parents[2],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                env=env,
                pass_fds=[theirs.fileno()],
            )
        atexit.register(process.wait)
        atexit.register(ours.close)
        return cls(ours)

    def start(
        self,
        argv: Sequence[str],
        env: Mapping[str, str],
        cwd: Path,
        log: Path,
        network: Path | None = None,
        stdin: Path = Path(os.devnull),
        errors: Path | None = None,
    ) -> "Fork":
        """Run a command line of ``tocsin``, and append its output to ``log``.

        ``network`` is the file of a network namespace to enter. ``errors`` takes standard error
        instead of ``log``.
        """
        streams = (stdin, log, errors or log)
        return Fork(self, self.ask("start", list(argv), dict(env), cwd, network, streams))

    def start_worker(self, end: socket.socket) -> "Fork":
        """Start a worker for the node at the other end of a socket."""
        with self._lock, end:
            self._pipe.send(("worker", dict(os.environ)))
            send_handle(self._pipe, end.fileno(), 0)
            return Fork(self, self._pipe.recv())

    def ask(self, *request: Any) -> Any:
        with self._lock:
            self._pipe.send(request)
            return self._pipe.recv()


class Fork:
    """A forked process, with the methods of ``subprocess.Popen``."""

    def __init__(self, server: ForkServer, pid: int) -> None:
        self._server = server
        self.pid = pid

    def poll(self) -> int | None:
        return self._server.ask("poll", self.pid)

    def wait(self, timeout: float = float("inf")) -> int:
        give_up = time.monotonic() + timeout
        while (code := self.poll()) is None:
            if time.monotonic() > give_up:
                raise subprocess.TimeoutExpired("tocsin", timeout)
            time.sleep(0.01)
        return code

    def send_signal(self, number: int) -> None:
        if self.poll() is None:
            os.kill(self.pid, number)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


def _serve(owner: Connection) -> Callable[[], None]:
    """Respond to the owner and to the forks. Returns only in a fork, with what that is to run."""
    codes: dict[int, int | None] = {}
    pipes = [owner]

    def respond(pipe: Connection) -> Callable[[], None] | None:
        match pipe.recv():
            case "poll", pid:
                if codes[pid] is None and (ended := os.waitpid(pid, os.WNOHANG))[0]:
                    codes[pid] = os.waitstatus_to_exitcode(ended[1])
                pipe.send(codes[pid])
                return None
            case "start", *arguments:
                ours, theirs = Pipe()
                pipes.append(ours)
                program = partial(_run_command, theirs, *arguments)
            case "worker", env:
                theirs = Connection(recv_handle(pipe))
                program = partial(_run_worker, theirs, env)
        if not (pid := os.fork()):
            for other in pipes:
                other.close()
            return program
        theirs.close()
        codes[pid] = None
        pipe.send(pid)
        return None

    with suppress(KeyboardInterrupt):
        while owner in pipes:
            for pipe in wait(pipes):
                try:
                    if program := respond(pipe):
                        return program
                except (EOFError, ConnectionError):
                    pipes.remove(pipe)
    for pid, code in codes.items():
        if code is None:
            os.kill(pid, signal.SIGKILL)
    os._exit(0)


def _run_command(
    pipe: Connection,
    argv: list[str],
    env: Mapping[str, str],
    cwd: Path,
    network: Path | None,
    streams: Sequence[Path],
) -> None:
    sys.argv, server = argv, ForkServer(pipe)
    if network:
        with network.open() as file:
            if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), 0):
                raise OSError(ctypes.get_errno(), "cannot enter the network namespace")
    for number, path in enumerate(streams):
        with path.open("ab" if number else "rb") as file:
            os.dup2(file.fileno(), number)
    os.chdir(cwd)
    _replace_environment(env)

    def start_worker(worker: Any, end: socket.socket) -> None:
        worker._process = server.start_worker(end)

    sys.modules["tocsin.services.workers.process"].WorkerProcess._start = start_worker
    importlib.import_module("tocsin.__main__").main()


def _run_worker(node: Connection, env: Mapping[str, str]) -> None:
    _replace_environment(env)
    sys.modules["tocsin.services.workers.main"].main(node.fileno())


def _replace_environment(env: Mapping[str, str]) -> None:
    os.environ.clear()
    os.environ.update(env)
    time.tzset()


def _main() -> None:
    gc.disable()
    for name in PRELOADED:
        importlib.import_module(name)
    del sys.path[0]  # The checkout, which `tocsin` would not search.
    # Results that every start would compute again, and that no setting changes.
    for command in sys.modules["tocsin.cli.main"]._build_root_command().commands.values():
        list(getattr(command, "commands", {}).values())  # A command is built at its first look-up.
    serve = sys.modules["tocsin.cli.host.serve"]
    serve.build_serve_command = cache(serve.build_serve_command)
    serve.build_serve_command().make_context("serve", [])
    _ = sys.modules["tocsin.domain.schedule.zone_rules"].local_rules().packed
    generators = [one for one in gc.get_objects() if type(one) is random.Random]
    gc.freeze()
    gc.enable()
    program = _serve(Connection(int(sys.argv[1])))
    for generator in generators:
        generator.seed()
    program()


if __name__ == "__main__":
    _main()
