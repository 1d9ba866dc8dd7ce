"""Time-ordered UUIDv7 ids, and name checks."""

import os
import re
from collections.abc import Callable, Iterator

from tocsin.domain.instant import Millis

_UUID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}", re.IGNORECASE)
_NAME = re.compile(r"[a-z0-9][a-z0-9._-]{0,99}")
_DRAWN = 256
_TAIL_BITS = 74
_LOW_BITS = 62
_LOW = (1 << _LOW_BITS) - 1
_VARIANT = 2 << _LOW_BITS
_MIDDLE = (1 << _TAIL_BITS - _LOW_BITS) - 1

MAX_LEAD: Millis = 60_000
"""How far ids may run ahead of a clock that was set back. Beyond that they follow the clock
instead of their order, because filters by time and retention read the time from the id."""


class Uuid7:
    """Generates increasing UUIDv7 ids (RFC 9562, sections 5.7 and 6.2 method 2)."""

    def __init__(
        self, now: Callable[[], Millis], entropy: Callable[[int], bytes] = os.urandom
    ) -> None:
        self._now = now
        self._entropy = entropy
        self._time = -1
        self._middle = 0
        """The counter's upper 12 bits."""
        self._prefix = ""
        """The formatted time, version and upper counter bits."""
        self._low = 0
        """The counter's lower 62 bits."""
        self._steps: Iterator[int] = iter(())

    def __call__(self) -> str:
        """Generate the next id."""
        now = self._now()
        if not 0 <= self._time - now <= MAX_LEAD:
            self._reseed_counter(now)
            low = self._low
        else:
            # Within a millisecond (or where the clock was set back): a random step upwards.
            step = next(self._steps, None)
            if step is None:
                step = self._random_bits()
            low = self._low + 1 + step
            if low > _LOW:
                low = self._carry_overflow(low)
            self._low = low
        text = f"{low + _VARIANT:016x}"
        return f"{self._prefix}{text[:4]}-{text[4:]}"

    def _reseed_counter(self, time: Millis) -> None:
        """Reset the id counter to a random value for a new millisecond."""
        self._time = time
        # The top bit is left free, so that there is room to count up from here.
        tail = (self._random_bits() << 64 | self._random_bits() << 32 | self._random_bits()) >> (
            96 - _TAIL_BITS + 1
        )
        self._middle, self._low = tail >> _LOW_BITS, tail & _LOW
        self._format_prefix()

    def _carry_overflow(self, low: int) -> int:
        """Carry a counter overflow into the id's upper bits, and return the new lower bits."""
        if self._middle == _MIDDLE:
            self._reseed_counter(self._time + 1)
            return self._low
        self._middle += 1
        self._format_prefix()
        return low & _LOW

    def _format_prefix(self) -> None:
        time = f"{self._time:012x}"
        self._prefix = f"{time[:8]}-{time[8:]}-7{self._middle:03x}-"

    def _random_bits(self) -> int:
        """Return 32 random bits from a buffer, to avoid a GIL-releasing system call per id."""
        for step in self._steps:
            return step
        self._steps = iter(memoryview(self._entropy(4 * _DRAWN)).cast("I").tolist())
        return next(self._steps)


def parse_id_or_name(text: str) -> str | None:
    """Normalize an id or name; ``None`` if the text is neither."""
    if looks_like_uuid(text):
        return text.lower()
    return text if _NAME.fullmatch(text) else None


def is_name(text: str) -> bool:
    """Whether a string is a valid resource name, such as a job's. UUIDs are not."""
    return _NAME.fullmatch(text) is not None and not looks_like_uuid(text)


def looks_like_uuid(text: str) -> bool:
    """Whether a string is formatted as a UUID of any version."""
    return len(text) == 36 and _UUID.fullmatch(text) is not None
