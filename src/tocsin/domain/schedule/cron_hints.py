"""Suggestions for invalid cron expressions."""

import json
import re

from tocsin.domain.instant import Millis, parse_instant
from tocsin.domain.schedule.cron_field import SEE_RECIPES, CronSyntaxError
from tocsin.domain.schedule.cron_syntax_and_day_rule import parse_cron
from tocsin.domain.schedule.dialects import CronTranslation, translate_dialects
from tocsin.domain.schedule.jitter_and_bounds import Schedule
from tocsin.domain.schedule.kinds import Cron, OnCalendar
from tocsin.domain.schedule.zones import describe_time

_LONG_NAME = re.compile(
    r"\b((mon|tues|wednes|thurs|fri|satur|sun)day|tues|thurs?|january|february|march|april|june"
    r"|july|august|sept|september|october|november|december)\b",
    re.IGNORECASE,
)


def cron_hint(expression: str, *, timezone: str, now: Millis) -> str | None:
    """Suggest a correction for an invalid cron expression, or return ``None``.

    If other schedulers interpret it in different ways, each meaning is listed with its next fire.
    """
    closed = re.sub(r" ?([,/-]) ?", r"\1", expression)
    if closed != expression and _is_valid(closed):
        return f"has a space within a field: write {closed}"
    found = translate_dialects(closed, timezone=timezone)
    if not found:
        return _paste_error_hint(expression)
    if len(found) > 1:
        meanings = (
            f"for {translation.dialect} {_format_suggestion(translation)}"
            f"{_describe_next_fire(translation, timezone, now)}"
            for translation in found
        )
        return f"means different things to other schedulers: {'; '.join(meanings)}"
    (only,) = found
    if only.schedule is None:
        return f"is written for {only.dialect}, and {only.reason}"
    exactly = ", with no exact translation here" if only.reason else ""
    # Its years may have passed.
    bounded = _describe_next_fire(only, timezone, now) if "ends_at" in only.schedule else ""
    recipes = f"; {SEE_RECIPES}" if "oncalendar" in only.schedule else ""
    return f"is written for {only.dialect}{exactly}: {_format_suggestion(only)}{bounded}{recipes}"


def _paste_error_hint(expression: str) -> str | None:
    """Suggest a fix for copy-and-paste errors in a cron expression, such as quotes or a command."""
    for error, corrected in (
        ("has quotes in it", expression.strip("\"'`\u201c\u201d\u2018\u2019")),
        ("has a dash instead of a hyphen", re.sub("[\u2010-\u2015\u2212]", "-", expression)),
        ("takes names of three letters", _LONG_NAME.sub(lambda m: m[0][:3].upper(), expression)),
    ):
        if _is_valid(corrected):
            return f"{error}: write {corrected}"
    words = expression.split()
    fields = 1 if expression.startswith("@") else 5
    schedule, rest = " ".join(words[:fields]), " ".join(words[fields:])
    # A path, or a word with arguments; a word alone may be a misspelt day of the week.
    command = re.match(r"[.~]?/[a-z]|[a-z][\w.-]* [^\d*]", rest)
    if command and _is_valid(schedule) and not _is_valid(" ".join(words[:6])):
        return f"has a command after the schedule: write {schedule}"
    return None


def _format_suggestion(translation: CronTranslation) -> str:
    if translation.schedule is None:
        return str(translation.reason)
    given = translation.schedule
    written = given["cron"] if set(given) == {"cron"} else json.dumps(given)
    return (
        f"{translation.reason}; closest is {written}" if translation.reason else f"write {written}"
    )


def _describe_next_fire(translation: CronTranslation, timezone: str, now: Millis) -> str:
    if translation.schedule is None:
        return ""
    start, end = (translation.schedule.get(bound) for bound in ("starts_at", "ends_at"))
    found = Schedule(
        kind=Cron(expression=translation.schedule["cron"])
        if "cron" in translation.schedule
        else OnCalendar(expression=translation.schedule["oncalendar"]),
        timezone=timezone,
        starts_at=None if start is None else parse_instant(start),
        ends_at=None if end is None else parse_instant(end),
    ).next_after(now)
    return (
        f" (next at {describe_time(found, timezone)})" if found else " (all its runs have passed)"
    )


def _is_valid(expression: str) -> bool:
    try:
        parse_cron(expression)
    except CronSyntaxError:
        return False
    return True
