"""A running command and its descendants: their output, exit status and resource use."""

from __future__ import annotations

import fcntl
import math
import os
import select
import signal
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from tocsin.standalone.runner.policy import ProcessSpec
from tocsin.standalone.runner.processes import (
    Launcher,
    holds_pipe,
    name_processes,
    signal_descendants,
)

LEFTOVER_GRACE = 2.0
"""Seconds for which other processes may outlive the main one, such as a ``tee`` of its output."""

KILL_INTERVAL = 0.02
UNKILLABLE_AFTER = 5.0
"""Seconds after which processes that survive KILL are reported in the output."""

_READ_SIZE = 1_048_576
_F_GETPIPE_SZ = 1032

_STOPPED_WITH_SERVER = {
    "stopped": "lost",
    "error": "the Tocsin server was stopping, and ended the command before it had finished",
}


class Waker:
    """A wait that is interrupted by a signal, a child's exit or a call from another thread."""

    def __init__(self) -> None:
        self._wake_reader, self._waker = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        signal.set_wakeup_fd(self._waker, warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda *_: None)

    def wake(self) -> None:
        """Interrupt the current call of ``wait``, or the next call if none is in progress."""
        with suppress(BlockingIOError):
            os.write(self._waker, b"!")

    def wait(self, seconds: float, readable: int | None = None) -> None:
        """Wait until woken or a descriptor is readable, for up to a minute."""
        descriptors = [self._wake_reader] if readable is None else [self._wake_reader, readable]
        if self._wake_reader in select.select(descriptors, [], [], max(0, min(seconds, 60)))[0]:
            os.read(self._wake_reader, 4_096)


class ProcessTree:
    """The process of a running command and all its descendants, including orphaned ones."""

    def __init__(
        self, launcher: Launcher, spec: ProcessSpec, waker: Waker, write: Callable[[bytes], None]
    ) -> None:
        """Start the command, and pass its output to ``write``; raise ``NotStarted``."""
        self._spec = spec
        self._waker = waker
        self._write = write
        launcher.start(spec)
        self.pid, pipe = launcher.pid, launcher.output
        self.started_at_ms = time.time_ns() // 1_000_000
        self._began = time.monotonic()
        os.set_blocking(pipe, False)
        self._pipe: int | None = pipe
        self._status: int | None = None
        self._is_empty = False
        self._emptied_at: float | None = None
        self._cpu_seconds = 0.0
        self._peak_memory = 0
        self._term_by = self._kill_by = math.inf

    def end_by(self, deadline: float) -> None:
        """Make ``wait`` end all processes by a monotonic time, because the server is stopping.

        The command gets at least half of the time to finish, and the rest to react to SIGTERM.
        """
        left = max(0, deadline - time.monotonic())
        self._term_by, self._kill_by = deadline - min(self._spec.kill_after, left / 2), deadline

    def leave_alone(self, seconds: float) -> None:
        """Use no CPU for a fixed time, except to note when the command ends."""
        until = time.monotonic() + seconds
        self._waker.wait(seconds)
        woken_at = time.monotonic()
        time.sleep(max(0, until - woken_at))
        self._reap()
        if self._is_empty:
            self._emptied_at = woken_at

    def wait(self, is_cancelled: Callable[[], bool]) -> dict[str, Any]:
        """Relay output until the run has ended, stopping it if necessary; return the result."""
        spec, cause = self._spec, {}
        timeout_at = self._began + (spec.timeout or math.inf)
        self._relay_until(
            lambda: self._status is not None or is_cancelled(),
            timeout_at - time.monotonic(),
            lambda: self._term_by,
        )
        if self._status is None:
            if is_cancelled():
                cause = {"stopped": "cancel"}
            elif timeout_at <= self._term_by:
                cause = {"stopped": "timeout"}
            else:
                cause = _STOPPED_WITH_SERVER
            self._terminate()
        else:
            self._relay_until(lambda: self._is_empty, LEFTOVER_GRACE)
            if not (self._is_empty or spec.keep_background):
                cause = self._stop_leftovers()
        self._drain_output()
        code = os.waitstatus_to_exitcode(self._status or 0)
        return {
            "exit_code": code if code >= 0 else None,
            "signal": _signal_name(-code) if code < 0 else None,
            "stopped": None,
            **cause,
            "started_at_ms": self.started_at_ms,
            "duration_ms": round(((self._emptied_at or time.monotonic()) - self._began) * 1_000),
            "cpu_ms": round(self._cpu_seconds * 1_000),
            "peak_memory_bytes": self._peak_memory,
            "success_codes": spec.success_codes,
        }

    def discard_output_until(self, done: Callable[[], bool]) -> None:
        """Read and discard output until ``done()``, so background processes get no SIGPIPE."""
        self._write = lambda _: None
        self._relay_until(done, float("inf"))

    def has_writers(self) -> bool:
        """Return whether a process of the command may still write output."""
        return self._pipe is not None and not self._is_empty

    def _stop_leftovers(self) -> dict[str, str]:
        """Stop a failed run's session, and return the error that unfinished work causes.

        That is a process in the session that still holds the output, as after ``upload &``. Any
        other means to stay, such as the database of ``pg_ctl start`` or a connection of ``ssh``.
        It keeps the open files that it has inherited from the script, and so the lock of a
        ``flock`` without ``--close``. But the retry of a failed run must not meet its workers.
        """
        session = signal_descendants(session=self.pid)
        inode = None if self._pipe is None else os.fstat(self._pipe).st_ino
        is_unfinished = inode is not None and any(holds_pipe(own, inode) for own in session)
        code = os.waitstatus_to_exitcode(self._status or 0)
        work = session if is_unfinished or code not in (self._spec.success_codes or (0,)) else []
        if daemons := [process for process in signal_descendants() if process not in work]:
            self._write_notice(f"left running as a daemon: {name_processes(daemons)}")
        if not work:
            return {}
        stopped = f"stopped what the command left running ({name_processes(work)})"
        self._terminate(session=self.pid)
        self._write_notice(stopped)
        cures = "add `wait` to the script, stop it there, or set keep_background"
        return {"error": f"the runner {stopped}; {cures}"} if is_unfinished else {}

    def _terminate(self, session: int | None = None) -> None:
        """Stop all processes, or one session's, with SIGTERM and then SIGKILL."""

        def have_ended() -> bool:
            return self._is_empty or not (session is None or signal_descendants(session=session))

        signal_descendants(signal.SIGTERM, signal.SIGCONT, session=session)
        self._relay_until(have_ended, self._spec.kill_after, lambda: self._kill_by)
        note_at, interval = time.monotonic() + UNKILLABLE_AFTER, KILL_INTERVAL
        while not have_ended():
            living = signal_descendants(signal.SIGKILL, session=session)
            if time.monotonic() > note_at:
                pids = ", ".join(str(process.pid) for process in sorted(living)[:10])
                self._write_notice(f"cannot kill process {pids}; the run ends when it does")
                note_at, interval = float("inf"), 1.0
            self._relay_until(have_ended, interval)

    def _relay_until(
        self,
        done: Callable[[], bool],
        seconds: float,
        latest: Callable[[], float] = lambda: math.inf,
    ) -> None:
        """Relay output; ``latest`` is a monotonic time that a signal handler may bring forward."""
        deadline = time.monotonic() + seconds
        while True:
            self._reap()
            left = min(deadline, latest()) - time.monotonic()
            if done() or left <= 0:
                return
            self._waker.wait(left, self._pipe)
            self._read_output()

    def _reap(self) -> None:
        try:
            while (ended := os.wait4(-1, os.WNOHANG))[0]:
                pid, status, usage = ended
                self._cpu_seconds += usage.ru_utime + usage.ru_stime
                # The kernel reports the peak of the largest single process, and no total.
                self._peak_memory = max(self._peak_memory, usage.ru_maxrss * 1_024)
                if pid == self.pid and self._status is None:
                    self._status = status
        except ChildProcessError:
            self._is_empty = True
            self._emptied_at = self._emptied_at or time.monotonic()

    def _read_output(self) -> int:
        if self._pipe is None:
            return 0
        try:
            data = os.read(self._pipe, _READ_SIZE)
        except BlockingIOError:
            return 0
        if data:
            self._write(data)
        else:
            os.close(self._pipe)
            self._pipe = None
        return len(data)

    def _drain_output(self) -> None:
        """Read only the output already in the pipe, as a background process may write forever."""
        left = 0 if self._pipe is None else fcntl.fcntl(self._pipe, _F_GETPIPE_SZ)
        while left > 0 and (count := self._read_output()):
            left -= count

    def _write_notice(self, text: str) -> None:
        self._drain_output()
        self._write(f"\ntocsin: {text}\n".encode())


def _signal_name(number: int) -> str:
    try:
        return signal.Signals(number).name
    except ValueError:
        return f"SIG{number}"
