"""Texts whose times are still data, and the counts and lists that many texts contain."""

import re
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple, TypeAlias

from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.duration import format_duration
from tocsin.domain.instant import Millis, format_instant, parse_instant
from tocsin.domain.sentences import capitalize

_TIMESTAMP = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)")


class At(NamedTuple):
    """An instant within a phrase."""

    at: Millis


class Elapsed(NamedTuple):
    """A duration within a phrase."""

    duration_ms: Millis


Phrase: TypeAlias = tuple[str | At | Elapsed, ...]


def insert_time(template: str, at: Millis) -> Phrase:
    """Return a phrase with an instant in the place of the template's ``{}``."""
    before, _, after = template.partition("{}")
    return (before, At(at), after) if after else (before, At(at))


def format_phrase(
    phrase: Phrase,
    format_time: Callable[[Millis], str],
    format_elapsed: Callable[[Millis], str] = format_duration,
) -> str:
    """Return a phrase as text."""
    text = ""
    for part in phrase:
        if isinstance(part, str):
            text += part
        else:
            text += (
                format_time(part.at) if isinstance(part, At) else format_elapsed(part.duration_ms)
            )
    return text


def phrase_json(phrase: Phrase) -> list[str | dict[str, str | int]]:
    """Render a phrase for the API, with a capital first letter."""
    parts: list[str | dict[str, str | int]] = []
    for part in phrase:
        if isinstance(part, str):
            parts.append(part if parts else capitalize(part))
        else:
            parts.append(
                {"at": format_instant(part.at)} if isinstance(part, At) else part._asdict()
            )
    return parts


def count_noun(count: int, noun: str) -> str:
    """Return a number with its noun, such as ``2 runs``."""
    return f"{count:,} {noun}" if count == 1 else f"{count:,} {noun}s"


def join_names(names: Sequence[str], more: int) -> str:
    """List names, and say how many are left out."""
    return f"{', '.join(names)} and {more:,} more" if more else ", ".join(names)


def list_names(names: Sequence[str], more: int = 0) -> str:
    """List names as in a sentence: ``a, b and c``, or ``a, b, c and 2 more``."""
    *first, last = [*names, f"{more:,} more"] if more else names
    return f"{', '.join(first)} and {last}" if first else last


def choose_timezone(own_zones: Iterable[str | None]) -> str | None:
    """Return the zone of an incident's times: that of its subjects, unless they have several."""
    zones = set(filter(None, own_zones))
    return zones.pop() if len(zones) == 1 else None


def localize_times(cause: str, format_time: Callable[[Millis], str]) -> str:
    """Format the RFC 3339 times in Tocsin's own sentences. An error after a colon stays as is."""

    def localize(match: re.Match[str]) -> str:
        try:
            return format_time(parse_instant(match[0]))
        except ValueError:  # A name that only looks like a time must not prevent the alert.
            return match[0]

    own, colon, quoted = cause.partition(": ")
    return _TIMESTAMP.sub(localize, own) + colon + quoted


def format_namespace_option(namespace: str) -> str:
    """Return what a suggested command needs to reach a namespace, after a space."""
    return "" if namespace == DEFAULT_NAMESPACE else f" --namespace {namespace}"
