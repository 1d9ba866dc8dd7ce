"""Incremental splitting of a request body into lines."""


class LineSplitter:
    """Splits chunks into numbered, non-empty lines of limited length.

    Buffers at most one line, and discards oversized lines.
    """

    def __init__(self, max_length: int) -> None:
        self._max_length = max_length
        self._rest = b""
        self._skipping = False
        self.count = 0
        """The number of complete lines so far, including empty ones."""

    def feed(self, data: bytes) -> list[tuple[int, bytes | None]]:
        """Return the numbered lines that a chunk completes; ``None`` marks an oversized line."""
        first, *others = data.split(b"\n")
        if not others:
            self._buffer_partial(first)
            return []
        found: list[tuple[int, bytes | None]] = []
        number = self.count + 1
        if self._skipping or len(self._rest) + len(first) > self._max_length:
            found.append((number, None))
        else:
            line = self._rest + first
            if line.strip():
                found.append((number, line))
        last = others.pop()
        for line in others:
            number += 1
            if len(line) > self._max_length:
                found.append((number, None))
            elif line.strip():
                found.append((number, line))
        self.count = number
        self._rest, self._skipping = b"", False
        self._buffer_partial(last)
        return found

    def finish(self) -> list[tuple[int, bytes | None]]:
        """Return the final unterminated line, if any."""
        return self.feed(b"\n") if self._rest or self._skipping else []

    def _buffer_partial(self, part: bytes) -> None:
        if self._skipping or len(self._rest) + len(part) > self._max_length:
            self._rest, self._skipping = b"", True
        else:
            self._rest += part
