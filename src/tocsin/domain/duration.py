"""Parsing and formatting of durations, which are represented as milliseconds."""

import math
import re
from decimal import Decimal
from functools import lru_cache
from typing import Annotated, TypeAlias

from tocsin.domain.instant import Millis

Duration: TypeAlias = Annotated[Millis, "duration"]
"""The type of a field that JSON holds as text such as ``30s``."""

MAX_DURATION: Millis = 36_525 * 86_400_000
"""The longest duration that can be written: 100 years of 365.25 days."""

_ACCEPTED = "a duration such as 30s, 1h30m, 500ms, 2d or PT30S, or a number of seconds"
_MAX_TEXT = 64
_NUMBER = r"(\d+(?:[.,]\d+)?)"
_UNITS = (("w", 604_800_000), ("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000))
_WORDS = re.compile(
    "^" + "".join(rf"(?:{_NUMBER}{unit}\s*)?" for unit, _ in _UNITS) + f"(?:{_NUMBER}ms)?",
    re.ASCII | re.IGNORECASE,
)
_ISO = re.compile(
    rf"P(?:{_NUMBER}W)?(?:{_NUMBER}D)?"
    rf"(?:T(?=\d)(?:{_NUMBER}H)?(?:{_NUMBER}M)?(?:{_NUMBER}S)?)?",
    re.ASCII | re.IGNORECASE,
)
_ISO_CALENDAR = re.compile(r"P[\d.,]*\d[YM][^T]*(T.*)?", re.ASCII | re.IGNORECASE)
_LONG_UNIT = re.compile(
    r"(?<=\d) *(?:(w)eek|(d)ay|(h)(?:ou)?r|(m)in(?:ute)?|(s)ec(?:ond)?)s?(?![a-z])",
    re.ASCII | re.IGNORECASE,
)
_CALENDAR_WORD = re.compile(r"\d *(?:month|year)", re.ASCII | re.IGNORECASE)
_LONE_M = re.compile(rf"{_NUMBER}M", re.ASCII)
_SECONDS = re.compile(_NUMBER, re.ASCII)
_WORD_SIZES = (*(size for _, size in _UNITS), 1)
_ISO_SIZES = _WORD_SIZES[:5]
_FORMAT = tuple((unit, size) for unit, size in (*_UNITS[1:], ("ms", 1)))


class NoFixedLengthError(ValueError):
    """A duration with months or years, or with an ``M`` that may stand for months."""


def parse_duration(value: str | int | float) -> Millis:
    """Parse ``1h30m`` (largest unit first), ISO 8601 (``P1DT2H``) or seconds to milliseconds.

    Units are ``w d h m s ms``, or words as in ``5 minutes``, in any case; a day has 24 hours. Plain
    numbers are seconds.

    Floats are rounded to the millisecond. Raises ``ValueError`` for other forms, for values outside
    0 to `MAX_DURATION`, and for text finer than a millisecond. Raises `NoFixedLengthError` for
    years, months, and a lone ``M``, which could mean minutes or months.
    """
    exact: Decimal | int
    if isinstance(value, str):
        if len(value) > _MAX_TEXT:
            raise ValueError(f"is too long: expected {_ACCEPTED}")
        exact = _parse_duration_text(value)
    elif isinstance(value, int) and not isinstance(value, bool):
        exact = value * 1_000
    elif isinstance(value, float) and math.isfinite(value):
        exact = round(value * 1_000) if abs(value) <= MAX_DURATION else -1
    else:
        raise ValueError(f"must be {_ACCEPTED}")
    if not 0 <= exact <= MAX_DURATION:
        raise ValueError(f"is out of range: 0s to {format_duration(MAX_DURATION)} is accepted")
    ms = int(exact)
    if ms != exact:
        raise ValueError(f"{value!r} must be a whole number of milliseconds")
    return ms


@lru_cache(maxsize=1024)
def _parse_duration_text(text: str) -> Decimal:
    stripped = _LONG_UNIT.sub(lambda unit: "".join(unit.groups("")).lower(), text.strip())
    stripped = re.sub(r"(?<=\d) +(?=[A-Za-z])", "", stripped)
    if _SECONDS.fullmatch(stripped):
        return _parse_decimal(stripped) * 1_000
    if lone := _LONE_M.fullmatch(stripped):
        raise NoFixedLengthError(
            f"{text!r} may mean minutes or months: write {lone[1]}m for minutes, and months, which "
            f"have no fixed length, in days: {(_parse_decimal(lone[1]) * 30).normalize():f}d"
        )
    for pattern, sizes in ((_WORDS, _WORD_SIZES), (_ISO, _ISO_SIZES)):
        match = pattern.fullmatch(stripped)
        if match is not None and any(match.groups()):
            return sum(
                (
                    _parse_decimal(number) * size
                    for number, size in zip(match.groups(), sizes, strict=True)
                    if number
                ),
                start=Decimal(0),
            )
    if _ISO_CALENDAR.fullmatch(stripped) or _CALENDAR_WORD.search(stripped):
        raise NoFixedLengthError(
            f"{text!r} has years or months, which have no fixed length: expected {_ACCEPTED}"
        )
    raise ValueError(f"{text!r} is invalid: expected {_ACCEPTED}")


def _parse_decimal(text: str) -> Decimal:
    return Decimal(text.replace(",", "."))


@lru_cache(maxsize=1_024)  # Millions of jobs share a handful of durations.
def format_duration(duration: Millis) -> str:
    """Format a duration in days and smaller units, such as ``1h30m``; 0 becomes ``0s``.

    The result round-trips through `parse_duration`. Raises ``ValueError`` for a negative duration.
    """
    if duration < 0:
        raise ValueError("a duration must not be negative")
    if duration == 0:
        return "0s"
    text = ""
    for unit, size in _FORMAT:
        count, duration = divmod(duration, size)
        if count:
            text += f"{count}{unit}"
    return text
