"""The output of an execution: UTF-8 text, of which the beginning and the end are kept."""

from typing import Final

from tocsin.domain.value import Value

MAX_APPEND: Final = 256 * 1_024
"""The maximum number of output bytes that a worker may send at once."""

KEPT_HEAD: Final = 256 * 1_024
KEPT_TAIL: Final = 768 * 1_024
"""The bytes kept at the start and end of an execution's output, rounded up to whole chunks."""

FULL_SHARES: Final = 8
"""How many runners of one execution can each keep ``KEPT_HEAD`` and ``KEPT_TAIL`` bytes.

If there are more, they share equally what this many would keep.
"""

MAX_OFFSET: Final = 2**50


class OutputShare(Value, frozen=True, kw_only=True):
    """The lines that one of several runners adds to an output, which are trimmed separately.

    ``writers`` is the number of runners, and ``size_before`` the bytes that this one has added so
    far.
    """

    prefix: str
    """The start of each line."""
    writers: int
    size_before: int

    @property
    def kept(self) -> tuple[int, int]:
        """The bytes kept at the start and at the end of these lines."""
        divisor = max(self.writers, FULL_SHARES)
        return KEPT_HEAD * FULL_SHARES // divisor, KEPT_TAIL * FULL_SHARES // divisor


class NewOutput(Value, frozen=True, kw_only=True):
    """Text to append to an execution's output, with secrets already masked."""

    text: str
    skipped: int = 0
    """The number of bytes before this text that the worker did not send."""
    share: OutputShare | None = None


class OutputChunk(Value, frozen=True, kw_only=True):
    """A stored part of an execution's output. A gap between two chunks is omitted output."""

    offset: int
    """The position of the chunk's first byte in the combined output of all attempts."""
    attempt: int
    data: bytes

    @property
    def end(self) -> int:
        """The position after the chunk's last byte."""
        return self.offset + len(self.data)
