"""Detection of duplicate JSON keys, which parsers silently drop."""

import json
from collections.abc import Iterator

import orjson

from tocsin.domain.errors import InvalidInput


def reject_duplicate_keys(raw: bytes, value: object) -> None:
    """Raise ``InvalidInput`` if a JSON object in ``raw`` has a duplicate key.

    As a shortcut, ``value`` (the parsed JSON) is serialized again. If the result has as many colons
    as ``raw``, the parser dropped no key, and no slower check is needed.
    """
    try:
        encoded = orjson.dumps(value)
    except orjson.JSONEncodeError:
        return  # nested too deeply for any route to accept
    if raw.count(b":") == encoded.count(b":") and b"\\u003" not in raw:
        return
    for path in _duplicate_paths(json.loads(raw, object_pairs_hook=_KeyValuePairs), ""):
        raise InvalidInput.of(path, "is given twice; remove one of them", "duplicate")


class _KeyValuePairs(list[tuple[str, object]]):
    """The members of a JSON object, including duplicates."""


def _duplicate_paths(value: object, path: str) -> Iterator[str]:
    if isinstance(value, _KeyValuePairs):
        seen: set[str] = set()
        for name, part in value:
            inner = f"{path}.{name[:100]}" if path else name[:100]
            if name in seen:
                yield inner
            seen.add(name)
            yield from _duplicate_paths(part, inner)
    elif isinstance(value, list):
        for index, part in enumerate(value):
            yield from _duplicate_paths(part, f"{path}.{index}" if path else str(index))
