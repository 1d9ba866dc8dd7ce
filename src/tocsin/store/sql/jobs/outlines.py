"""Outlines: definitions without what only a call needs, for code that reads many jobs.

A definition can take 5 MB once decoded. An outline must never be stored, shown or executed.
"""

from functools import lru_cache
from typing import Any

import msgspec

from tocsin.domain.calls.placeholders import SINCE_NAMES, find_templates
from tocsin.domain.jobs.sizes import decoded_size
from tocsin.store.sql.common.rows import dump_json, load_json

MAX_WHOLE_SIZE = 16_384
"""The ``decoded_size`` of a definition that is its own outline."""

MAX_FIELD_SIZE = 4_096
"""The ``decoded_size`` of a target's field that is kept whole."""

MAX_MEMBERS = 4
"""An object with so few keeps them, because ``auth`` needs its own to be decoded."""

CACHED_OUTLINES = 500

_SINCE = "{{ since }}"
_FIELDS = msgspec.json.Decoder(dict[str, msgspec.Raw])


def parse_outline(definition: str) -> dict[str, Any]:
    """Parse a definition; a large one without metadata, and with its target's fields cut."""
    if decoded_size(definition) <= MAX_WHOLE_SIZE:
        return load_json(definition)  # type: ignore[no-any-return]
    # Reading past a large body takes milliseconds, and one edit reads each relative several times.
    cached = _cache_entry(len(definition), hash(definition))
    if cached:
        return load_json(cached[0])  # type: ignore[no-any-return]
    outline = _cut_definition(definition)
    if len(text := dump_json(outline)) <= MAX_WHOLE_SIZE:
        cached.append(text)
    return outline


@lru_cache(maxsize=CACHED_OUTLINES)
def _cache_entry(_length: int, _hash: int) -> list[str]:
    """Return the list that holds the JSON of a definition's outline, once it is known.

    The definition itself would be too large a key. Its hash has a random seed.
    """
    return []


def _cut_definition(definition: str) -> dict[str, Any]:
    fields = _split(definition)
    (kind, address), *others = _split(fields.pop("target")).items() or [("", "")]
    target = {kind: load_json(address)} | {name: _parse_field(text) for name, text in others}
    fields.pop("metadata", None)
    return {name: load_json(text) for name, text in fields.items()} | {"target": target}


def _split(text: str) -> dict[str, str]:
    """Return the JSON of each field of an object, without decoding it."""
    try:
        return {name: str(raw, "utf-8") for name, raw in _FIELDS.decode(text).items()}
    except (msgspec.DecodeError, ValueError):  # It rejects lone surrogates.
        return {name: dump_json(value) for name, value in load_json(text).items()}


def _parse_field(text: str, *, is_nested: bool = False) -> Any:
    """Return a small value of the same type, which has ``{{ since }}`` if the whole one has."""
    if len(text) <= MAX_FIELD_SIZE and decoded_size(text) <= MAX_FIELD_SIZE:
        return load_json(text)
    if text.startswith("{") and not is_nested and len(members := _split(text)) <= MAX_MEMBERS:
        return {
            name[:100]: _parse_field(member, is_nested=True) for name, member in members.items()
        }
    since = [_SINCE] * _has_since(text)
    if text.startswith('"'):
        # A brace at the cut would join those of the placeholder.
        return "".join([load_json(text)[:MAX_FIELD_SIZE].partition("{{")[0].rstrip("{"), *since])
    return dict.fromkeys(since, _SINCE) if text.startswith("{") else since


def _has_since(text: str) -> bool:
    try:
        templates = find_templates(load_json(text)) if "since" in text else ()
    except ValueError:  # A field that is no template, such as `stdin`, may have any braces.
        return False
    return any(name in SINCE_NAMES for template in templates for name in template.names)
