"""Time zone lookup and UTC offsets."""

from bisect import bisect_left
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from typing import NamedTuple
from zoneinfo import ZoneInfo

from tocsin.domain.instant import MAX_INSTANT, Millis, format_instant
from tocsin.domain.schedule.zone_rules import ZoneRules, local_rules

_DAY = 86_400
_CHUNK = 32 * _DAY
_MAX_CHUNKS = 64
# Local time must not run over the year 9999 either; nobody changes clocks on its last days.
_LAST_PROBE = MAX_INSTANT // 1_000 - 2 * _DAY


class OffsetPeriod(NamedTuple):
    """A period ``[start, end)`` with a constant UTC offset, in epoch seconds.

    `before` is the offset until `start`. Adjacent periods may have the same offset.
    """

    start: int
    end: int
    offset: int
    before: int


class ZoneOffsets:
    """The UTC offsets of one zone, with a bounded cache."""

    def __init__(self, zone: ZoneInfo) -> None:
        self.zone = zone
        self._chunks: dict[int, tuple[OffsetPeriod, ...]] = {}

    def period_at(self, second: int) -> OffsetPeriod:
        """Return the period of constant UTC offset that contains a non-negative Unix time.

        The period's `start` is exact only if the clocks changed in the previous two days.
        """
        number = second // _CHUNK
        chunk = self._chunks.get(number)
        if chunk is None:
            chunk = self._scan_chunk(number)
            if len(self._chunks) >= _MAX_CHUNKS:
                self._chunks.clear()
            self._chunks[number] = chunk
        for period in chunk:
            if second < period.end:
                return period
        raise AssertionError("the stretches of a chunk reach to its end")

    def offset_at(self, instant: Millis) -> Millis:
        """Return the zone's UTC offset at an instant, in milliseconds."""
        return self._offset_seconds(max(0, instant // 1_000)) * 1_000

    def _offset_seconds(self, second: int) -> int:
        offset = datetime.fromtimestamp(min(second, _LAST_PROBE), self.zone).utcoffset()
        assert offset is not None  # noqa: S101 - a ZoneInfo always knows
        return offset.days * _DAY + offset.seconds

    def _scan_chunk(self, number: int) -> tuple[OffsetPeriod, ...]:
        # One sample per day finds every change: since 1970 no zone has changed its offset twice
        # within six days. Start two days early to detect a change just before the chunk.
        end = (number + 1) * _CHUNK
        start = max(0, number * _CHUNK - 2 * _DAY)
        offset = before = self._offset_seconds(start)
        found = []
        for day in range(start + _DAY, end + 1, _DAY):
            if self._offset_seconds(day) != offset:
                change = self._find_offset_change(day - _DAY, day, offset)
                found.append(OffsetPeriod(start, change, offset, before))
                start, before = change, offset
                offset = self._offset_seconds(change)
        if start < end:
            found.append(OffsetPeriod(start, end, offset, before))
        return tuple(found)

    def _find_offset_change(self, low: int, high: int, offset: int) -> int:
        """Return the first second in ``(low, high]`` whose UTC offset differs from ``offset``."""
        seconds = range(low, high)
        return low + bisect_left(seconds, True, key=lambda at: self._offset_seconds(at) != offset)


_in_force: list[ZoneRules] = []
"""The time zone rules from the database, if they are newer than this machine's."""


def active_rules() -> ZoneRules:
    """Return the time zone rules in use."""
    return _in_force[0] if _in_force else local_rules()


def set_rules(rules: ZoneRules) -> None:
    """Replace the active time zone rules. Use ``activate_zone_rules`` to also reset cron caches."""
    _in_force[:] = [rules]
    for known in (zone_names, zone_offsets):
        known.cache_clear()


@lru_cache(maxsize=1)
def zone_names() -> frozenset[str]:
    """Return the names of all zones in the active time zone database."""
    return active_rules().names()


@lru_cache(maxsize=1024)
def zone_offsets(name: str) -> ZoneOffsets:
    """Return the UTC offset lookup for a named time zone.

    Raises ``ValueError`` for an unknown zone, such as one stored by a node with newer tzdata.
    """
    try:
        return ZoneOffsets(active_rules().load_zone(name))
    except KeyError, OSError, ValueError:
        raise ValueError(
            f"the time zone {name!r} is unknown on this node; update the tzdata package"
        ) from None


def format_local_time(instant: Millis, zone_name: str) -> str:
    """Format an instant as RFC 3339 in local time, such as ``2026-12-24T19:00:00+01:00``.

    Uses UTC if the local time could exceed the year 9999.
    """
    second, ms = divmod(instant, 1_000)
    if second > _LAST_PROBE:
        return format_instant(instant)
    local = datetime.fromtimestamp(second, zone_offsets(zone_name).zone)
    if ms:
        return local.replace(microsecond=ms * 1_000).isoformat(timespec="milliseconds")
    return local.isoformat()


def describe_time(instant: Millis, zone_name: str) -> str:
    """Format an instant for a sentence: ``2026-12-24 19:00 CET``, with any whole seconds."""
    second = min(instant // 1_000, _LAST_PROBE)
    local = datetime.fromtimestamp(second, zone_offsets(zone_name).zone)
    return f"{local:%Y-%m-%d %H:%M:%S %Z}" if local.second else f"{local:%Y-%m-%d %H:%M %Z}"


def local_day(instant: Millis, zone_name: str) -> tuple[Millis, Millis]:
    """Return the first and the last instant of the local day that includes an instant."""
    start = to_local_datetime(instant, zone_name).replace(
        hour=0, minute=0, second=0, microsecond=0, fold=0
    )
    first, end = (round(day.timestamp() * 1_000) for day in (start, start + timedelta(days=1)))
    return max(first, 0), end - 1


def to_local_datetime(instant: Millis, zone_name: str) -> datetime:
    """Convert an instant to a local ``datetime``; uses UTC in the last days of the year 9999."""
    second = instant // 1_000
    zone = UTC if second > _LAST_PROBE else zone_offsets(zone_name).zone
    return datetime.fromtimestamp(second, zone)
