"""Convert the ``timing`` of a Cronicle event to a schedule with the same times."""

import json
from collections.abc import Callable, Mapping
from itertools import groupby
from typing import Any

from tocsin.importers.errors import Untranslatable
from tocsin.importers.fields import get_list
from tocsin.importers.references import excerpt

_RANGES = {
    "minutes": range(60),
    "hours": range(24),
    "days": range(1, 32),
    "months": range(1, 13),
    "weekdays": range(7),
    "years": range(1970, 2200),
}
_WEEKDAYS = ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun")


def convert_timing(timing: Mapping[str, Any], timezone: str) -> tuple[dict[str, str], list[str]]:
    """Return the schedule of a timing, and notes; raises ``Untranslatable`` if it never matches.

    In Cronicle, all lists must match, and an empty one matches everything. Cron has no years, and
    runs when either the day or the weekday matches, so those timings need ``oncalendar``.
    """
    lists: dict[str, list[int]] = {}
    notes = []
    for name, possible in _RANGES.items():
        given = get_list(timing, name)
        # Cronicle compares strictly, so neither "5" nor the weekday 7 ever matches.
        invalid = [value for value in given if isinstance(value, bool) or value not in possible]
        values = [value for value in given if not isinstance(value, bool) and value in possible]
        if invalid:
            problem = f"timing.{name} has {excerpt(json.dumps(invalid))}, which never matches"
            if not values:
                raise Untranslatable(problem)
            notes.append(f"{problem} and is dropped")
        distinct = sorted(set(map(int, values)))
        lists[name] = [] if len(distinct) == len(possible) else distinct
    if lists["years"] or (lists["days"] and lists["weekdays"]):
        return {"oncalendar": _format_calendar(lists), "timezone": timezone}, notes
    cron = " ".join(_format_cron_field(name, lists[name]) for name in _RANGES if name != "years")
    return {"cron": cron, "timezone": timezone}, notes


def _format_cron_field(name: str, values: list[int]) -> str:
    step = values[1] - values[0] if len(values) > 3 else 1
    if step == 1 or values != list(range(values[0], values[-1] + 1, step)):
        return _format_ranges(values, "-", str)
    # In the other fields, a `*` would change the rules for clock changes and for days.
    if name == "minutes" and values == list(_RANGES[name][::step]):
        return f"*/{step}"
    return f"{values[0]}-{values[-1]}/{step}"


def _format_calendar(lists: Mapping[str, list[int]]) -> str:
    year, month, day, hour, minute = (
        _format_ranges(lists[name], "..", "{:02}".format)
        for name in ("years", "months", "days", "hours", "minutes")
    )
    from_monday = sorted((weekday - 1) % 7 for weekday in lists["weekdays"])
    weekdays = _format_ranges(from_monday, "..", _WEEKDAYS.__getitem__)
    return f"{weekdays} {year}-{month}-{day} {hour}:{minute}".removeprefix("* ")


def _format_ranges(values: list[int], dash: str, format_value: Callable[[int], str]) -> str:
    """List sorted values, with a range for each three or more in a row."""
    terms = []
    for _, pairs in groupby(enumerate(values), lambda pair: pair[1] - pair[0]):
        texts = [format_value(value) for _, value in pairs]
        terms += [f"{texts[0]}{dash}{texts[-1]}"] if len(texts) > 2 else texts
    return ",".join(terms) or "*"
