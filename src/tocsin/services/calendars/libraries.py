"""The holidays of countries and markets, from the ``holidays`` library."""

import warnings
from collections.abc import Callable, Iterable
from datetime import date
from difflib import get_close_matches
from functools import partial
from importlib.metadata import version
from typing import Any

from tocsin.domain.calendars.model import Calendar, Holidays
from tocsin.domain.errors import InvalidInput
from tocsin.domain.extras import describe_missing, is_installed
from tocsin.domain.schedule.open_days import date_to_day


def require_library(field: str, module: str) -> None:
    """Raise ``InvalidInput`` for a field if a module of the ``holidays`` extra is missing."""
    if not is_installed(module):
        raise InvalidInput.of(field, describe_missing("holidays", module), "missing_extra")


def load_holidays(calendar: Calendar, years: range, this_year: int) -> Holidays:
    """Look up a calendar's country or market; raises ``InvalidInput`` if it is unknown.

    The result ends before the first coming year that the library does not cover fully.
    """
    field = "market" if calendar.market else "country"
    require_library(field, "holidays")
    load, library = _find_source(calendar), f"holidays {version('holidays')}"
    closed: dict[date, str] = {}
    workdays: set[date] = set()
    weekend, last = None, this_year - 1
    for year in years:
        with warnings.catch_warnings(record=True) as raised:
            warnings.simplefilter("always")
            found = load(years=year)
        # Outside its range the library returns nothing, or warns and returns only a part.
        is_partial = any(warning.category is UserWarning for warning in raised)
        if year >= this_year and (is_partial or not found.start_year <= year <= found.end_year):
            break
        closed |= dict(found)
        workdays |= found.weekend_workdays
        if year == this_year:
            december = (date(year, 12, day) for day in range(25, 32))
            weekend = frozenset(day.weekday() for day in december if found.is_weekend(day))
        last = year
    if weekend is None:
        message = f"has no dates for {this_year} in {library}; upgrade it"
        raise InvalidInput.of(field, message)
    return Holidays(
        weekend=weekend,
        closed={date_to_day(day): name for day, name in closed.items()},
        workdays=frozenset(date_to_day(day) for day in workdays if years[0] <= day.year <= last),
        until=date_to_day(date(last, 12, 31)),
        library=library,
        regions=() if calendar.region else _find_regions(load, this_year),
    )


def _find_regions(load: Callable[..., Any], year: int) -> tuple[str, ...]:
    """List the regions that have holidays besides the nationwide ones."""
    with warnings.catch_warnings(action="ignore"):
        nationwide = load(years=year)
        return tuple(
            region
            for region in nationwide.subdivisions
            if load(years=year, subdiv=region).keys() - nationwide.keys()
        )


def _find_source(calendar: Calendar) -> Callable[..., Any]:
    import holidays
    from holidays.registry import COUNTRIES, FINANCIAL

    field, given = ("market", calendar.market) if calendar.market else ("country", calendar.country)
    # Each entry has the name of a class, then its codes.
    entries = (FINANCIAL if calendar.market else COUNTRIES).values()
    codes = {word: entry[1] for entry in entries for word in entry}
    example = "a market code such as XNYS" if calendar.market else "a country code such as DE"
    code = codes[_choose(field, str(given), codes, f"use {example}")]
    load = holidays.financial_holidays if calendar.market else holidays.country_holidays
    source, region = load(code), None
    if calendar.region is not None:
        regions = [*source.subdivisions, *source.subdivisions_aliases]
        known = f"{code} has {', '.join(source.subdivisions) or 'none'}"
        region = _choose("region", calendar.region.removeprefix(f"{code}-"), regions, known)
    # A fixed language, so that the names do not depend on the node's locale.
    language = "en_US" if "en_US" in source.supported_languages else source.default_language
    return partial(load, code, subdiv=region, language=language)


def _choose(field: str, given: str, choices: Iterable[str], accepted: str) -> str:
    def fold(text: str) -> str:
        return "".join(filter(str.isalnum, text.casefold()))

    by_folded = {fold(choice): choice for choice in choices}
    if found := by_folded.get(fold(given)):
        return found
    near = get_close_matches(fold(given), by_folded, n=1, cutoff=0.75)
    hint = f"did you mean {by_folded[near[0]]}? Otherwise " if near else ""
    raise InvalidInput.of(field, f"{given!r} is unknown; {hint}{accepted}", "not_one_of")
