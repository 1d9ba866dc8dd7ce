"""Suggestions for invalid time zone names."""

import re
from datetime import datetime, timedelta
from difflib import get_close_matches
from functools import lru_cache
from zoneinfo import ZoneInfo

from tzlocal.windows_tz import win_tz

from tocsin.domain.schedule.zones import zone_names, zone_offsets

_MAX_NAME = 64
_OFFSET = re.compile(r"(?:utc|gmt)?\s*([+\-\u2212])\s*(\d{1,2})(?::?([0-5]\d))?", re.ASCII)
# The table of Windows keeps names that IANA has replaced.
_RENAMED = {
    "America/Godthab": "America/Nuuk",
    "Asia/Calcutta": "Asia/Kolkata",
    "Asia/Katmandu": "Asia/Kathmandu",
    "Asia/Rangoon": "Asia/Yangon",
    "Europe/Kiev": "Europe/Kyiv",
}
_ZONES = {name: _RENAMED.get(zone, zone) for name, zone in win_tz.items()}
_WINDOWS = {name.lower(): zone for name, zone in _ZONES.items() if " " in name}  # not "UTC"
# Long after the last change that is known, so that the newest rules of each zone hold.
_SEASONS = (datetime(2100, 1, 15), datetime(2100, 7, 15))  # noqa: DTZ001  # local in each zone


def check_zone(name: str) -> None:
    """Raise ``ValueError``, with suggestions, for an unknown zone."""
    if name in zone_names():
        return
    if len(name) > _MAX_NAME:
        raise ValueError(f"is longer than any time zone's name ({_MAX_NAME} characters)")
    raise ValueError(
        f"{name!r} is an unknown time zone; use an IANA name such as "
        f"Europe/Berlin{_suggest_zone(name)}"
    )


def find_zone(name: str) -> str | None:
    """Return a zone's name as it is, or a zone that always has an offset such as ``+02:00``."""
    if name in zone_names():
        return name
    offset = _OFFSET.fullmatch(name.lower())
    return next(iter(_find_fixed_zones(offset)), None) if offset else None


def _suggest_zone(name: str) -> str:
    name_lower = name.strip().lower()
    if offset := _OFFSET.fullmatch(name_lower):
        return _offset_hint(offset)
    if (zone := _WINDOWS.get(name_lower)) in zone_names():
        return f". It is the Windows name for {zone}"
    near = _zones_for_label(name_lower) or _similar_zones(name_lower.replace(" ", "_"))
    return f"; did you mean {' or '.join(near)}?" if near else ""


def _zones_for_label(name_lower: str) -> list[str]:
    """Return the IANA zones for a display label such as ``(UTC+01:00) Amsterdam, Berlin``."""
    label = re.sub(r"^\((utc|gmt)[^)]*\)|\(us & canada\)$", "", name_lower).strip()
    if label == name_lower:
        return []
    if zone := _WINDOWS.get(label.replace(" time", " standard time")):
        return [zone]
    cities = {city.strip().replace(" ", "_") for city in label.split(",")}
    return sorted(zone for zone in zone_names() if zone.rpartition("/")[2].lower() in cities)[:3]


def _read_offset(match: re.Match[str]) -> timedelta:
    offset = timedelta(hours=int(match[2]), minutes=int(match[3] or 0))
    return offset if match[1] == "+" else -offset


def _find_fixed_zones(match: re.Match[str]) -> list[str]:
    offset = _read_offset(match)
    hours, rest = divmod(offset, timedelta(hours=1))
    if not rest and (fixed := f"Etc/GMT{-hours:+}") in zone_names():
        return [fixed]
    zones = _representative_zones().values()
    return [zone for zone in zones if _seasonal_offsets(zone) == (offset, offset)]


def _offset_hint(match: re.Match[str]) -> str:
    """Suggest a zone with a fixed UTC offset."""
    if not _read_offset(match):
        return ". Write UTC"
    minutes = f":{match[3]}" if int(match[3] or 0) else ""
    length = f"{int(match[2])}{minutes} h {'ahead of' if match[1] == '+' else 'behind'} UTC"
    if not (zones := _find_fixed_zones(match)):
        return f". No zone is always {length}"
    hint = f". Always {length} is {' or '.join(zones[:3])}"
    return f"{hint}, whose sign is reversed" if zones[0].startswith("Etc/") else hint


def _similar_zones(name_lower: str) -> list[str]:
    # People get the case wrong, know the city and not the continent, or the abbreviation.
    lowered = {known.lower(): known for known in sorted(zone_names())}
    if name_lower in lowered:
        return [lowered[name_lower]]
    cities = [known for low, known in lowered.items() if low.rpartition("/")[2] == name_lower]
    if cities:
        return cities[:3]
    if found := _zones_for_abbreviation(name_lower.upper()):
        return found[:3]
    return [lowered[low] for low in get_close_matches(name_lower, lowered, n=3, cutoff=0.7)]


def _zones_for_abbreviation(short: str) -> list[str]:
    """Return zones that use an abbreviation such as ``EDT``, one per winter/summer offset pair."""
    if not short.isalpha():
        return []
    using = {
        name: zone
        for name, zone in _representative_zones().items()
        if any(short == season.replace(tzinfo=_load_zone(zone)).tzname() for season in _SEASONS)
    }
    # First those whose name it abbreviates: EDT is Eastern Standard Time, and only then Haiti's.
    standard = re.sub("DT$", "ST", short)
    names = sorted(using, key=lambda name: "".join(re.findall(r"\b\w", name)) != standard)
    found: dict[object, str] = {}
    for name in names:
        found.setdefault(_seasonal_offsets(using[name]), using[name])
    return list(found.values())


@lru_cache(maxsize=1)
def _representative_zones() -> dict[str, str]:
    """Map each Windows time zone name to a representative IANA zone."""
    return {
        name: zone
        for name, zone in _ZONES.items()
        if zone in zone_names() and not zone.startswith("Etc/")
    }


def _seasonal_offsets(zone: str) -> tuple[timedelta | None, ...]:
    return tuple(season.replace(tzinfo=_load_zone(zone)).utcoffset() for season in _SEASONS)


def _load_zone(zone: str) -> ZoneInfo:
    return zone_offsets(zone).zone
