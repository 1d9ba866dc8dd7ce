"""Masking, searching and size-limited buffering of a command's output before it is sent."""

from __future__ import annotations

import os
import struct
import threading
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from tocsin.domain.executions.keyword_matching import KeywordFinder
from tocsin.domain.secrets.encodings import encoded_forms

MASK = b"***"

HEAD = 256 * 1_024
TAIL = 768 * 1_024
"""Bytes of unsent output that are kept from the start and from the end, as on the server."""

CHUNK = 256 * 1_024
"""Bytes of output that one request sends at most."""

_MIN_SECRET_LINE = 8
_HEADER = struct.Struct("!QQQ")


class Masker:
    """Masks secrets and their encodings in a byte stream, even if they overlap or are split."""

    def __init__(self, secrets: Iterable[str]) -> None:
        values = {secret.encode(errors="replace").strip() for secret in secrets}
        # Programs often print a key or certificate line by line, with a prefix.
        lines = {line.strip() for value in values for line in value.splitlines()}
        lines = {line for line in lines if len(line) >= _MIN_SECRET_LINE}
        forms = {form.encode() for value in values for form in encoded_forms(value.decode())}
        self._secrets = (forms | lines) - {b""}
        self._pending = b""
        self._masked = 0
        """How many of the pending bytes are part of a secret that was already replaced."""

    def feed(self, chunk: bytes, *, final: bool = False) -> bytes:
        """Return a chunk with secrets masked, holding back final bytes that may begin a secret."""
        data = self._pending + chunk
        cut = len(data) if final else self._find_partial_secret(data)
        spans = []
        for secret in self._secrets:
            start = -1
            while 0 <= (start := data.find(secret, start + 1)) < cut:
                spans.append((start, start + len(secret)))
        parts, at = [], self._masked
        for start, end in sorted(spans):
            if start >= at:
                parts += [data[at:start], MASK]
            at = max(at, end)
        self._pending, self._masked = data[cut:], max(0, at - cut)
        return b"".join([*parts, data[at:cut]])

    def _find_partial_secret(self, data: bytes) -> int:
        cut = len(data)
        for secret in self._secrets:
            start = max(0, len(data) - len(secret) + 1) - 1
            while (start := data.find(secret[:1], start + 1, cut)) >= 0:
                if secret.startswith(data[start:]):
                    cut = start
        return cut


class OutputSearch:
    """Searches for a job's keywords, because the server cannot search output that is dropped."""

    def __init__(self, run: Mapping[str, Any]) -> None:
        self._lists = {kind: run.get(f"{kind}_keywords") or [] for kind in ("failure", "success")}
        self._finder = KeywordFinder(*self._lists.values())

    def feed(self, masked: bytes) -> None:
        """Search the next output. It must be masked, or a job's keywords could guess a secret."""
        self._finder.feed(masked)

    def describe(self) -> dict[str, int]:
        """Return the result's fields. They are positions, as keywords may not fit the journal."""
        return {
            f"{kind}_keyword_index": keywords.index(keyword)
            for kind, keywords in self._lists.items()
            for keyword in self._finder.found
            if keyword in keywords
        }


class OutputBuffer:
    """A thread-safe buffer of unsent output, which drops the middle of very long output."""

    def __init__(self, spool: Path) -> None:
        """Start with the contents of the spool file, if there is one."""
        self._spool = spool
        self._lock = threading.Lock()
        self._spool_lock = threading.Lock()
        self._head, self._tail = bytearray(), bytearray()
        self.size = 0
        """Bytes of output so far. The tail ends here."""
        self._sent = 0
        """The offset of the first unsent byte. The head starts here."""
        with suppress(OSError, struct.error):
            data = spool.read_bytes()
            self._sent, self.size, length = _HEADER.unpack_from(data)
            self._head += data[_HEADER.size :][:length]
            self._tail += data[_HEADER.size + length :]
        self._spooled = self.size

    def append(self, data: bytes) -> None:
        """Add output; if the buffer is full, drop the oldest bytes after the first ``HEAD``."""
        with self._lock:
            free = max(0, HEAD - self.size)
            self._head += data[:free]
            self._tail += data[free:]
            del self._tail[:-TAIL]
            self.size += len(data)

    def next_chunk(self) -> tuple[int, bytes]:
        """Return the next chunk of unsent output with its offset; it is empty if all was sent."""
        with self._lock:
            if self._head:
                return self._sent, bytes(self._head[:CHUNK])
            return self.size - len(self._tail), bytes(self._tail[:CHUNK])

    def acknowledge(self, end: int) -> None:
        """Drop the bytes below an offset, because the server has received them."""
        with self._lock:
            del self._head[: end - self._sent]
            del self._tail[: max(0, end - (self.size - len(self._tail)))]
            self._sent = end

    def save(self) -> None:
        """Write unsent output to the spool file. If the disk is full, it stays in memory only."""
        with self._spool_lock:
            with self._lock:
                if self._spooled == self.size or not (self._head or self._tail):
                    return
                size = self.size
                data = _HEADER.pack(self._sent, size, len(self._head)) + self._head + self._tail
            unfinished = self._spool.with_suffix(".new")
            try:
                flags = os.O_WRONLY | os.O_CREAT | os.O_TRUNC
                with os.fdopen(os.open(unfinished, flags, 0o600), "wb") as file:
                    file.write(data)
                unfinished.replace(self._spool)
                self._spooled = size
            except OSError:
                with suppress(OSError):
                    unfinished.unlink()

    def remove_spool(self) -> None:
        """Remove the spool file."""
        for path in (self._spool, self._spool.with_suffix(".new")):
            with suppress(OSError):
                path.unlink()
