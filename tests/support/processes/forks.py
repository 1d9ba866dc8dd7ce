"""Starts ``tocsin`` by forking a process that has imported it: imports are most of a start.

A fork is a process like any other, with its own arguments, environment, signals and exit code.
It differs in what the interpreter and the kernel fix at ``exec``: the hash seed, ``PYTHON…``
variables, and the command line that ``ps`` shows. The workers of a forked node are forks too,
and so are not its children. At its exit, a fork does not free the modules.
"""

import atexit
import gc
import importlib
import multiprocessing
import os
import random
import runpy
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from functools import cache, partial
from multiprocessing.connection import Connection, Pipe, wait
from multiprocessing.reduction import recv_handle, send_handle
from pathlib import Path
from typing import Any

from tests.support.processes import preludes, warm_up
from tests.support.suite import cpu

PLAIN_OUTPUT = {"NO_COLOR": "1", "COLUMNS": "400", "PYTHONUNBUFFERED": "1"}
"""Messages are compared with what one reads in a log: no colours, no wrapping."""

COLD_WORKERS = {"FORK_HAS_COLD_WORKERS": "1"}
"""With this variable, a forked node starts its workers as any other node does."""

_forkable_paths: set[str] = set()
_launched: list[subprocess.Popen] = []
_prototypes: dict[str | None, ForkServer] = {}


def forkable_path(python_path: str) -> dict[str, str]:
    """Return ``PYTHONPATH`` as a variable, and give the processes that have it a fork server.

    That server costs one cold start, so it pays only for a path that several processes use.
    """
    _forkable_paths.add(python_path)
    return {"PYTHONPATH": python_path}


def allows_fork(env: Mapping[str, str]) -> bool:
    """Whether all of these variables take effect in a fork."""
    read_at_exec = {name for name in env if name.startswith(("PYTHON", "LD_"))}
    if env.get("PYTHONPATH") in _forkable_paths:
        read_at_exec.remove("PYTHONPATH")
    return not read_at_exec


def fork_server(env: Mapping[str, str] | None = None) -> ForkServer:
    """Return the server for processes with these variables, and launch it if necessary."""
    path = (env or {}).get("PYTHONPATH")
    return _own_server(path if path in _forkable_paths else None)


def launch_prototype() -> None:
    """Launch a server that the forks of this process copy, instead of each warming up its own."""
    _prototypes[None] = _launch(None)


@cache
def _own_server(python_path: str | None) -> ForkServer:
    prototype = _prototypes.get(python_path)
    return prototype.copy() if prototype else _launch(python_path)


def _launch(python_path: str | None) -> ForkServer:
    env = {k: v for k, v in os.environ.items() if not k.startswith(("TOCSIN_", "OTEL_"))}
    ours, theirs = Pipe()
    with theirs:
        options = ["--nodes-only"] if python_path else []
        process = subprocess.Popen(
            [sys.executable, "-m", __name__, str(theirs.fileno()), *options],
            cwd=Path(__file__).parents[3],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            env=env | PLAIN_OUTPUT | ({"PYTHONPATH": python_path} if python_path else {}),
            pass_fds=[theirs.fileno()],
        )
    _launched.append(process)  # A fork that dropped it would warn that it still runs.
    atexit.register(process.wait)
    atexit.register(ours.close)
    return ForkServer(ours, multiprocessing.get_context("fork").Lock())


class ForkServer:
    """The parent of the forks. It kills them and ends when this process ends."""

    def __init__(self, pipe: Connection, lock: AbstractContextManager | None = None) -> None:
        self._lock = lock or threading.Lock()
        self._pipe = pipe

    def copy(self) -> ForkServer:
        """Fork the server. The copy has this process's priority, and counts for its CPU time."""
        ours, theirs = Pipe()
        pid = self._hand_over(theirs, "copy")
        os.setpriority(os.PRIO_PROCESS, pid, os.nice(0))
        cpu.adopt(pid)
        atexit.register(ours.close)
        return ForkServer(ours)

    def start(
        self,
        argv: Sequence[str],
        env: Mapping[str, str],
        cwd: Path,
        log: Path,
        network: Path | None = None,
        stdin: Path = Path(os.devnull),
        errors: Path | None = None,
    ) -> Fork:
        """Run a command line of ``tocsin`` or of a script, and append its output to ``log``.

        ``network`` is the file of a network namespace to enter. ``errors`` takes standard error
        instead of ``log``.
        """
        streams = (stdin, log, errors or log)
        return Fork(self, self.ask("start", list(argv), dict(env), cwd, network, streams))

    def start_worker(self, end: socket.socket) -> Fork:
        """Start a worker for the node at the other end of a socket."""
        return Fork(self, self._hand_over(end, "worker", dict(os.environ)))

    def _hand_over(self, end: socket.socket | Connection, *request: Any) -> int:
        with self._lock, end:
            self._pipe.send(request)
            send_handle(self._pipe, end.fileno(), 0)
            return self._pipe.recv()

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
            case ["copy"]:
                theirs = Connection(recv_handle(pipe))
                program = partial(_run_server, theirs)
        if not (pid := os.fork()):
            for other in pipes:
                other.close()
            return program
        theirs.close()
        if program.func is not _run_server:  # A copy must live to kill its own forks.
            codes[pid] = None
        pipe.send(pid)
        return None

    with suppress(KeyboardInterrupt):
        while owner in pipes:
            for pipe in wait(pipes):
                try:
                    if program := respond(pipe):
                        return program
                except EOFError, ConnectionError:
                    pipes.remove(pipe)
    for pid, code in codes.items():
        if code is None:
            os.kill(pid, signal.SIGKILL)
    os._exit(0)


def _run_server(owner: Connection) -> None:
    program = _serve(owner)
    program()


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
            preludes.call_libc("setns", file.fileno(), 0)
    for number, path in enumerate(streams):
        with path.open("ab" if number else "rb") as file:
            os.dup2(file.fileno(), number)
    os.chdir(cwd)
    _replace_environment(env)

    def start_worker(worker: Any, end: socket.socket) -> None:
        worker._process = server.start_worker(end)

    pid = os.getpid()
    preludes.run_prelude()
    # Children that a prelude has forked cannot share the pipe.
    if os.getpid() == pid and COLD_WORKERS.keys().isdisjoint(env):
        sys.modules["tocsin.services.workers.process"].WorkerProcess._start = start_worker
    try:
        if argv[0].endswith(".py"):
            runpy.run_path(argv[0], run_name="__main__")
        else:
            importlib.import_module("tocsin.__main__").main()
    except SystemExit as end:
        if isinstance(end.code, int):
            _exit(end.code)
        raise


def _exit(code: int) -> None:
    """End as the interpreter does, except for freeing objects, which would copy their pages."""
    threading._shutdown()
    atexit._run_exitfuncs()
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(code)


def _run_worker(node: Connection, env: Mapping[str, str]) -> None:
    _replace_environment(env)
    sys.modules["tocsin.services.workers.main"].main(node.fileno())


def _replace_environment(env: Mapping[str, str]) -> None:
    os.environ.clear()
    os.environ.update(env)
    time.tzset()


def _main() -> None:
    gc.disable()
    del sys.path[0]  # The checkout, which `tocsin` would not search.
    if "--nodes-only" in sys.argv:
        warm_up.warm_up_for_nodes()
    else:
        warm_up.warm_up_fully()
    for generator in [one for one in gc.get_objects() if type(one) is random.Random]:
        os.register_at_fork(after_in_child=generator.seed)
    gc.freeze()
    gc.enable()
    _run_server(Connection(int(sys.argv[1])))


if __name__ == "__main__":
    _main()
