"""Log output to standard error and a rotated file, each written by its own thread.

A suspended terminal, a full pipe or a slow disk blocks only the writer thread. The queue is
bounded; lines that do not fit are dropped and counted.
"""

import errno
import os
import select
import threading
from collections.abc import Callable, Iterator, Sequence
from logging.handlers import RotatingFileHandler
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import Protocol, TextIO, TypeAlias

MAX_WAITING = 20_000
"""Maximum lines queued per sink."""

MAX_BATCH = 1_000
"""The maximum number of lines that are written at once."""

ATOMIC = getattr(select, "PIPE_BUF", 512)
"""Maximum size of an atomic pipe write."""

_Item: TypeAlias = "Sequence[bytes] | threading.Event | None"


class Sink(Protocol):
    """A destination for log lines; raises ``OSError`` on failure."""

    def write(self, lines: Sequence[bytes]) -> None:
        """Write log lines, each of which already ends with a newline."""

    def close(self) -> None:
        """Release resources."""


class StreamSink:
    """Writes log lines to a stream such as stderr, and discards them after a write has failed."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream
        self._broken = False
        try:
            self._fd: int | None = stream.fileno()
        except OSError, ValueError, AttributeError:
            self._fd = None  # a stream in memory, as in tests

    def write(self, lines: Sequence[bytes]) -> None:
        """Write whole lines in atomic chunks, so that processes do not interleave them."""
        if self._broken:
            return
        try:
            if self._fd is None:
                self._stream.write(b"".join(lines).decode("utf-8", "replace"))
                self._stream.flush()
            else:
                for chunk in _join_into_chunks(lines, ATOMIC):
                    _write_all(self._fd, chunk)
        except OSError, ValueError:
            self._broken = True

    def close(self) -> None:
        """Do nothing, because the caller owns the stream."""


class FileSink:
    """Writes log lines to a file that is rotated by size; ``FILE.1`` is the newest backup.

    Raises ``OSError`` if the file cannot be opened.
    """

    def __init__(self, path: Path, *, max_bytes: int, count: int) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        self._path = path.absolute()
        self._file = self._path.open("ab", buffering=0)
        self._count = count
        self._max_bytes = max_bytes
        self._torn = False

    def write(self, lines: Sequence[bytes]) -> None:
        """Write lines in chunks that respect the file size limit."""
        for chunk in _join_into_chunks(lines, self._max_bytes):
            self._append_with_rotation(chunk)

    def close(self) -> None:
        """Close the file."""
        self._file.close()

    def _descriptor(self) -> int:
        if self._file.closed:
            self._file = self._path.open("ab", buffering=0)
        return self._file.fileno()

    def _rotate(self) -> None:
        if self._count:
            self._file.close()
            # With `delay`, the handler only renames the files.
            RotatingFileHandler(self._path, backupCount=self._count, delay=True).doRollover()
        else:
            self._file.truncate(0)

    def _append_with_rotation(self, data: bytes) -> None:
        fd = self._descriptor()
        size = os.fstat(fd).st_size
        if size and size + len(data) > self._max_bytes:
            self._rotate()
            fd, size = self._descriptor(), 0
            self._torn = False
        try:
            # If a full disk left a partial line, start a new line first.
            _write_all(fd, b"\n" + data if self._torn else data)
        except OSError:
            self._torn = os.fstat(fd).st_size > size or self._torn
            raise
        self._torn = False


class LogWriter:
    """Writes log lines to a sink in order, on a dedicated thread.

    The ``notice`` callback renders the warning that is logged after lines were dropped.
    """

    def __init__(self, sink: Sink, *, name: str, notice: Callable[[int, str], bytes]) -> None:
        self._sink = sink
        self._notice = notice
        self._queue: SimpleQueue[_Item] = SimpleQueue()
        # Producers and the writer thread each update one counter, so no lock is needed. Concurrent
        # producers are rare, and a lost increment is harmless.
        self._enqueued = 0
        self._dequeued = 0
        self._lost = 0
        self._lost_reason = ""
        self._closed = False
        self._thread = threading.Thread(target=self._run, name=name, daemon=True)
        self._thread.start()

    def put(self, *lines: bytes) -> None:
        """Queue log lines, dropping any overflow; never blocks or raises.

        Prefer passing many lines per call, because waking the writer thread is expensive.
        """
        if self._closed:
            if not self._thread.is_alive():
                self._write(list(lines))
            return
        free = max(0, MAX_WAITING - (self._enqueued - self._dequeued))
        if len(lines) > free:
            self._count_lost_lines(
                len(lines) - free, "the log cannot be written as fast as it grows"
            )
            lines = lines[:free]
        if lines:
            self._enqueued += len(lines)
            self._queue.put(lines)

    def flush(self, timeout: float = 2.0) -> bool:
        """Wait for queued lines to be written; return false on timeout."""
        done = threading.Event()
        self._queue.put(done)
        return self._closed or done.wait(timeout)

    def close(self, timeout: float = 2.0) -> None:
        """Write the queued lines and stop the thread, waiting up to ``timeout`` seconds."""
        if self._closed:
            return
        self._closed = True
        self._queue.put(None)
        self._thread.join(timeout)
        if not self._thread.is_alive():
            self._sink.close()

    def _run(self) -> None:
        ending = False
        while not ending:
            batch, marks, ending = self._next_batch()
            if batch:
                self._write(batch)
            for mark in marks:
                mark.set()

    def _next_batch(self) -> tuple[list[bytes], list[threading.Event], bool]:
        batch: list[bytes] = []
        marks: list[threading.Event] = []
        item = self._queue.get()
        while True:
            if item is None:
                return batch, marks, True
            if isinstance(item, threading.Event):
                marks.append(item)
            else:
                batch += item
                self._dequeued += len(item)
            if len(batch) >= MAX_BATCH:
                return batch, marks, False
            try:
                item = self._queue.get_nowait()
            except Empty:
                return batch, marks, False

    def _write(self, lines: list[bytes]) -> None:
        if self._lost:
            lines = [self._notice(self._lost, self._lost_reason), *lines]
        try:
            self._sink.write(lines)
        except OSError as error:
            count = len(lines) - 1 if self._lost else len(lines)  # The notice does not count.
            self._count_lost_lines(count, error.strerror or str(error))
        else:
            self._lost = 0

    def _count_lost_lines(self, count: int, reason: str) -> None:
        # Two threads may add at once and one addition get lost: the count is a hint.
        self._lost += count
        self._lost_reason = reason


def _join_into_chunks(lines: Sequence[bytes], max_bytes: int) -> Iterator[bytes]:
    """Join lines into chunks of at most ``max_bytes``; an oversized line gets its own chunk."""
    chunk: list[bytes] = []
    size = 0
    for line in lines:
        if chunk and size + len(line) > max_bytes:
            yield b"".join(chunk)
            chunk, size = [], 0
        chunk.append(line)
        size += len(line)
    if chunk:
        yield b"".join(chunk)


def _write_all(fd: int, data: bytes) -> None:
    view = memoryview(data)
    while view:
        try:
            view = view[os.write(fd, view) :]
        except OSError as error:
            if error.errno not in (errno.EAGAIN, errno.EWOULDBLOCK):
                raise
            select.select([], [fd], [], 1.0)  # somebody made the descriptor non-blocking
