"""The child process of ``tocsin exec``: its output, OS signals and exit status.

The child inherits standard input, environment and open files unchanged. It writes directly to
terminals and files, so that write errors reach it. Other output is relayed through a pipe, to
capture the last part. If stdout and stderr have the same destination, they share one pipe to
preserve their order.
"""

from __future__ import annotations

import _thread
import errno
import os
import select
import signal
import time
from contextlib import suppress

from tocsin.standalone.exec.destinations import (
    LogFile,
    can_relay_output,
    is_stdout_piped_to_command,
)
from tocsin.standalone.exec.messages import print_warning

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

MAX_OUTPUT = 100_000
"""How many bytes from the end of the output are kept for the report."""

READ_SIZE = 65_536
"""Bytes that are read at once."""

WRITE_SIZE = 4_096
"""Bytes that a writable pipe accepts without blocking."""

SIGNAL_GRACE = 2.0
"""Seconds that the last report may take after a signal, whose sender may follow up with KILL."""

NOT_FOUND = 127
NOT_EXECUTABLE = 126

FORWARDED_SIGNALS = {
    number
    for name in ("HUP", "INT", "QUIT", "TERM", "USR1", "USR2", "ALRM", "WINCH", "PWR")
    if (number := getattr(signal, f"SIG{name}", None)) is not None
}
TERMINATING_SIGNALS = {signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM}
TTY_SIGNALS = {signal.SIGINT, signal.SIGQUIT, signal.SIGHUP, signal.SIGWINCH}
"""Signals that a terminal sends to its whole foreground process group."""

_SI_KERNEL = 0x80
"""The origin of a signal that no process sent (``SI_KERNEL``)."""


class ChildProcess:
    """The wrapped command's process."""

    def __init__(self, command: Sequence[str], *, capture: bool) -> None:
        self._command = command
        self._capture = capture
        self._streams: list[_OutputRelay] = []
        self._output = bytearray()
        self._closed = _reopen_closed_stdio()
        self._errors = bytearray()
        """The part of the output that came from standard error."""
        self._log = LogFile()
        self.on_output: Callable[[int, bytes], None] | None = None
        """Gets all output that is relayed, with the number of its stream."""
        self._piped_on: bool | None = None
        self._wake_reader, self._wake_writer = os.pipe()
        os.set_blocking(self._wake_writer, False)
        self._pid = 0
        self._signal_mask: set[int] = set()
        self._began = 0.0
        self.started_at = 0
        self.ended_at = 0
        """In milliseconds since 1970."""
        self.duration = 0.0
        """Seconds from the start to the end."""
        self.ended = False
        self.status = 0
        """The shell-style exit status."""
        self.terminating = False
        """Whether a terminating signal was forwarded."""
        self._exit_by = float("inf")
        """The exit deadline set by a signal received after the child ended."""

    def start(self) -> None:
        """Spawn the command; if that fails, print why and set exit status 126 or 127."""
        if signal.getsignal(signal.SIGCHLD) is signal.SIG_IGN:
            # Ignoring SIGCHLD would discard the exit status.
            signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        # Block signals before spawning; a thread then receives and forwards them.
        self._signal_mask = set(signal.pthread_sigmask(signal.SIG_BLOCK, FORWARDED_SIGNALS))
        actions: list[tuple[int, ...]] = [(os.POSIX_SPAWN_CLOSE, stream) for stream in self._closed]
        ends = []
        for stream, targets in _streams_to_capture(self._closed) if self._capture else ():
            source, end = os.pipe()
            ends.append(end)
            self._streams.append(_OutputRelay(source, stream))
            actions += [(os.POSIX_SPAWN_DUP2, end, target) for target in targets]
        self.started_at = self.ended_at = time.time_ns() // 1_000_000
        self._began = time.monotonic()
        try:
            self._pid = self._spawn_command(actions)
        except OSError as error:
            self._record_spawn_error(error)
        finally:
            for end in ends:
                os.close(end)
        if not self.ended:
            _thread.start_new_thread(self._wait_for_exit, ())
        _thread.start_new_thread(self._forward_signals, ())

    def wait(self, timeout: float | None = None) -> bool:
        """Relay output until exit or timeout; return whether the command exited."""
        self.relay_output_until(lambda: self.ended, timeout)
        if not self.ended:
            return False
        for stream in self._streams:
            self._capture_output(stream, stream.drain())
        return True

    def relay_output_until(self, ready: Callable[[], bool], timeout: float | None) -> None:
        """Relay output until ``ready()`` is true or the timeout expires."""
        never = float("inf")
        end = never if timeout is None else time.monotonic() + timeout
        while not ready() and (left := min(end, self._exit_by) - time.monotonic()) > 0:
            self._poll_once(None if left == never else left)

    def wake(self) -> None:
        """Wake ``relay_output_until`` from another thread."""
        with suppress(BlockingIOError):  # a wake-up is already pending
            os.write(self._wake_writer, b"!")

    def output(self) -> bytes:
        """Return the end of the command's output, without stdout if that was redirected alone."""
        if not (self._capture and self._pid):
            return bytes(self._output)
        relayed = self._output if 1 in self.reported_streams() else self._errors
        return b"".join([relayed, *self._log.read(MAX_OUTPUT)])[-MAX_OUTPUT:]

    def reported_streams(self) -> tuple[int, ...]:
        """Return the streams whose relayed output counts. What is piped on is probably data."""
        return (2,) if self._output and self._is_piped_on() else (1, 2)

    def read_log(self) -> Iterable[bytes]:
        """Return the chunks of all output that went to a log file, instead of being relayed."""
        return self._log.read() if self._capture and self._pid else ()

    def sees_stdout(self) -> bool:
        """Return whether ``output`` has what the command wrote to its standard output."""
        if any(stream.target == 1 for stream in self._streams):
            return 1 in self.reported_streams()
        return self._capture and self._log.has_stdout()

    def _is_piped_on(self) -> bool:
        if self._piped_on is None:
            self._piped_on = is_stdout_piped_to_command()
        return self._piped_on

    def detach(self) -> int:
        """Return the command's exit status.

        If its background processes may still write output, fork a process that keeps relaying it,
        so that ``tocsin exec`` can exit now.
        """
        if any(stream.open for stream in self._streams) and os.fork() == 0:
            signal.signal(signal.SIGINT, signal.SIG_DFL)
            signal.pthread_sigmask(signal.SIG_SETMASK, self._signal_mask)
            os.close(0)
            while any(stream.open for stream in self._streams):
                self._poll_once(None)
            os._exit(0)
        return self.status

    def _spawn_command(self, actions: Sequence[tuple[int, ...]]) -> int:
        program, environment = self._command[0], _original_environment()

        def spawn(start: Callable[..., int], path: str, command: Sequence[str]) -> int:
            return start(
                path,
                command,
                environment,
                file_actions=actions,
                setsigmask=self._signal_mask,
                # Python ignores these signals, and the command would inherit that.
                setsigdef=(signal.SIGPIPE, signal.SIGXFSZ),
            )

        try:
            return spawn(os.posix_spawnp, program, self._command)
        except OSError as error:
            if error.errno != errno.ENOEXEC:
                raise
        # Run a script without a shebang through sh, as shells do.
        from shutil import which

        script = which(program) or program
        return spawn(os.posix_spawn, "/bin/sh", ["/bin/sh", script, *self._command[1:]])

    def _record_spawn_error(self, error: OSError) -> None:
        missing = error.errno in {errno.ENOENT, errno.ENOTDIR}
        self.ended, self.status = True, NOT_FOUND if missing else NOT_EXECUTABLE
        reason = "not found" if missing else (error.strerror or "cannot be run").lower()
        message = f"{self._command[0]}: {reason}"
        self._output += message.encode(errors="replace")
        print_warning(message)

    def _wait_for_exit(self) -> None:
        _, status = os.waitpid(self._pid, 0)
        self.duration = time.monotonic() - self._began
        self.ended_at = time.time_ns() // 1_000_000
        code = os.waitstatus_to_exitcode(status)
        self.status = code if code >= 0 else 128 - code
        self.ended = True
        self.wake()

    def _forward_signals(self) -> None:
        while True:
            number, from_terminal = _next_signal()
            if self.ended:
                self._exit_by = min(self._exit_by, time.monotonic() + SIGNAL_GRACE)
                self.wake()
            elif not from_terminal:
                self.terminating |= number in TERMINATING_SIGNALS
                with suppress(OSError):  # it has just ended, or has another user
                    os.kill(self._pid, number)

    def _poll_once(self, timeout: float | None) -> None:
        poll = select.poll()
        poll.register(self._wake_reader, select.POLLIN)
        for stream in self._streams:
            stream.register(poll)
        ready = dict(poll.poll(None if timeout is None else timeout * 1_000 + 1))
        if self._wake_reader in ready:
            os.read(self._wake_reader, READ_SIZE)
        for stream in self._streams:
            self._capture_output(stream, stream.transfer(ready))

    def _capture_output(self, stream: _OutputRelay, data: bytes) -> None:
        if self.on_output:
            self.on_output(stream.target, data)
        for buffer in (self._output, self._errors) if stream.target == 2 else (self._output,):
            buffer.extend(data)
            if len(buffer) > 2 * MAX_OUTPUT:
                del buffer[:-MAX_OUTPUT]


class _OutputRelay:
    """Relays output from a pipe to a file descriptor."""

    def __init__(self, source: int, target: int) -> None:
        self._source = source
        self.target = target
        self._pending = b""
        self._has_writers = True
        """Whether the pipe's write end is still open."""

    @property
    def open(self) -> bool:
        """Whether more output may need relaying."""
        return self._has_writers or bool(self._pending)

    def register(self, poll: select.poll) -> None:
        """Register the descriptors to poll."""
        if self._pending:
            poll.register(self.target, select.POLLOUT)
        elif self._has_writers:
            poll.register(self._source, select.POLLIN)
            poll.register(self.target, 0)  # reports only that its reader has closed it

    def transfer(self, ready: dict[int, int]) -> bytes:
        """Do one non-blocking read from the pipe or write to the target; return bytes read."""
        if self._pending:
            if self.target in ready:
                self._write()
        elif self._has_writers:
            if self.target in ready:
                self._discard_and_close()
            elif self._source in ready:
                return self._read()
        return b""

    def drain(self) -> bytes:
        """Read from the pipe without blocking."""
        poll = select.poll()
        if not self._has_writers:
            return b""
        poll.register(self._source, select.POLLIN)
        return self._read() if poll.poll(0) else b""

    def _read(self) -> bytes:
        data = os.read(self._source, READ_SIZE)
        self._pending += data
        if not data:
            self._close_pipe()
        return data

    def _write(self) -> None:
        try:
            written = os.write(self.target, self._pending[:WRITE_SIZE])
        except OSError:
            self._discard_and_close()
        else:
            self._pending = self._pending[written:]

    def _discard_and_close(self) -> None:
        """Drop buffered output and close the pipe, so that the command's next write fails."""
        self._pending = b""
        if self._has_writers:
            self._close_pipe()

    def _close_pipe(self) -> None:
        os.close(self._source)
        self._has_writers = False


def _reopen_closed_stdio() -> list[int]:
    """Open ``/dev/null`` on any closed descriptor 0 to 2, and return those descriptors.

    Otherwise a new pipe could be assigned the number of a standard stream.
    """
    closed = []
    while (descriptor := os.open(os.devnull, os.O_RDWR)) <= 2:
        closed.append(descriptor)
    os.close(descriptor)
    return closed


def _streams_to_capture(closed: Sequence[int]) -> list[tuple[int, tuple[int, ...]]]:
    """Return the output streams to capture, each with the child's descriptors that write to it."""
    streams = [stream for stream in (1, 2) if stream not in closed and can_relay_output(stream)]
    if len(streams) == 2 and os.path.sameopenfile(1, 2):
        return [(1, (1, 2))]
    return [(stream, (stream,)) for stream in streams]


def _original_environment() -> dict[bytes, bytes]:
    """Return the environment as this process received it, before Python modified it.

    If no locale is set, as under cron, Python adds ``LC_CTYPE`` (PEP 538). The wrapped command must
    not inherit that.
    """
    environment = dict(os.environb)
    if environment.get(b"LC_CTYPE") in {b"C.UTF-8", b"C.utf8", b"UTF-8"}:
        try:
            with open("/proc/self/environ", "rb") as file:  # noqa: PTH123  # pathlib takes longer
                if not any(
                    variable.startswith(b"LC_CTYPE=") for variable in file.read().split(b"\0")
                ):
                    del environment[b"LC_CTYPE"]
        except OSError:
            pass  # not Linux
    return environment


def _next_signal() -> tuple[int, bool]:
    """Wait for a signal; return its number and whether the terminal also sent it to the child."""
    if hasattr(signal, "sigwaitinfo"):
        info = signal.sigwaitinfo(FORWARDED_SIGNALS)
        return info.si_signo, info.si_code == _SI_KERNEL and info.si_signo in TTY_SIGNALS
    number = signal.sigwait(FORWARDED_SIGNALS)
    try:
        foreground = os.tcgetpgrp(0) == os.getpgrp()
    except OSError:
        foreground = False
    return number, foreground and number in TTY_SIGNALS
