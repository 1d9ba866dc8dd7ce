"""How alerts and the command line write numbers and their ranges."""

from tocsin.domain.duration import format_duration
from tocsin.domain.instant import MINUTE, SECOND
from tocsin.domain.numbers.scanner import Reading

DURATION = "duration"
"""The name of the built-in number: how many seconds a run took."""

_SCALES = ((10**12, "trillion"), (10**9, "billion"), (10**6, "million"))


def format_number(name: str, value: float) -> str:
    """Write a value in full, such as ``1,204``, or as a duration, such as ``15m3s``."""
    if name == DURATION:
        return format_duration(round(value * SECOND) if value < 10 else round(value) * SECOND)
    return f"{value:,.15g}"


def format_range(name: str, low: float, high: float) -> str:
    """Write a range briefly, such as ``11 to 12 million`` or ``48m to 52m``."""
    (first, first_scale), (last, scale) = _shorten(name, low), _shorten(name, high)
    if scale and abs(low) < 1_000:  # "20 to 3 million" would read as 20 million.
        return f"{first} to {format_number(name, round(high))}"
    if first_scale != scale:
        return f"{first}{first_scale} to {last}{scale}"
    if first != last:
        return f"{first} to {last}{scale}"
    about = "about " if low != high or scale else ""
    return f"{about}{last}{scale}"


def describe_unreadable(name: str, reading: Reading) -> str:
    """Say why a reading is no number."""
    if name == DURATION:
        return "the duration is unknown, because no start was reported"
    if reading is None:
        path, _, key = name.rpartition(".")
        hint = f"; a name is not a JSON path, so try {key}" if path and key[:1].isalpha() else ""
        return f'{name} is missing: found neither {name}=NUMBER nor "{name}": NUMBER{hint}'
    if not reading:
        return f"{name} is not a number"
    return f'{name} is "{reading}", which is ambiguous; write it without separators or units'


def _shorten(name: str, value: float) -> tuple[str, str]:
    if name == DURATION and value * SECOND >= 10 * MINUTE:
        return format_duration(round(value * SECOND / MINUTE) * MINUTE), ""
    for size, word in _SCALES:
        if abs(value) >= size:
            return f"{value / size:,.{1 if abs(value) < 10 * size else 0}f}".removesuffix(
                ".0"
            ), f" {word}"
    return format_number(name, round(value) if abs(value) >= 100 else float(f"{value:.3g}")), ""
