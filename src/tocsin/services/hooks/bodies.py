"""Finding values in a delivery's JSON or form body, with memory in proportion to its size."""

import json
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final
from urllib.parse import unquote_to_bytes

import msgspec

MISSING: Final = object()
"""The result for a path that the body does not have. ``None`` is JSON's null."""

LARGE: Final = 1_048_576
"""Larger JSON is not parsed as a whole: 25 MB of empty objects would take 600 MB."""

MAX_INDEX: Final = 1_000
"""The first position in a large array that a path cannot name."""

_FORM = "application/x-www-form-urlencoded"
_MAX_FORM_FIELDS = 1_000
_PIECE = 65_536
_ABSENT = msgspec.Raw()


@dataclass(frozen=True, slots=True)
class _LargeJson:
    text: msgspec.Raw
    large_members: dict[str, _LargeJson]
    """Each search reads all of the text, and the paths of parameters often begin alike."""

    def member(self, step: str) -> object:
        """Return one member or element, and skip the others without building them."""
        if step in self.large_members:
            return self.large_members[step]
        first = bytes(memoryview(self.text)[:1])
        if first == b"{":
            shape = _object_with(step)
        elif first == b"[" and step.isdecimal():
            shape = _array_up_to(int(step))
        else:
            return MISSING
        found = msgspec.json.decode(self.text, type=shape).value
        member = _load_json(found) if len(found) else MISSING
        if isinstance(member, _LargeJson):
            self.large_members[step] = member
        return member


def parse_body(body: bytes, content_type: str) -> object:
    """Parse a body for ``find_value``. Both raise ``ValueError`` or ``RecursionError``."""
    stripped = body.strip()
    if not stripped:
        return {}
    # `curl -d` labels JSON as a form.
    if _FORM in content_type.lower() and stripped[:1] not in b"{[":
        form = _split_form(stripped)
        if not form.get("payload", b"").startswith(b"{"):  # As GitHub's and Slack's do.
            return {name: value.decode() for name, value in form.items()}
        return _load_json(form["payload"])
    return _load_json(body)


def find_value(content: object, path: str) -> object:
    """Return the value at a path such as ``commits.0.id``; ``None`` if a null is on the way."""
    if "." in path and (whole := _find_member(content, path)) is not MISSING:
        return whole
    for step in path.split("."):
        content = _find_member(content, step)
        if content is None:
            break
    return content


def _find_member(content: object, step: str) -> object:
    if isinstance(content, _LargeJson):
        return content.member(step)
    if isinstance(content, dict):
        return content.get(step, MISSING)
    if isinstance(content, list) and step.isdecimal() and int(step) < len(content):
        return content[int(step)]
    return MISSING


def _load_json(text: bytes | msgspec.Raw) -> object:
    """Parse JSON, keeping numbers as they were written."""
    if len(text) <= LARGE:
        return json.loads(bytes(text), parse_int=str, parse_float=str)
    if isinstance(text, bytes):
        text = msgspec.json.decode(text.removeprefix(b"\xef\xbb\xbf"), type=msgspec.Raw)
    return _LargeJson(text, {})


@lru_cache(maxsize=256)
def _object_with(name: str) -> Any:
    return msgspec.defstruct("Object", [("value", msgspec.Raw, _ABSENT)], rename={"value": name})


@lru_cache(maxsize=16)
def _array_up_to(index: int) -> Any:
    if index >= MAX_INDEX:
        raise ValueError(index)
    names = [*(f"skipped{position}" for position in range(index)), "value"]
    fields = [(name, msgspec.Raw, _ABSENT) for name in names]
    return msgspec.defstruct("Array", fields, array_like=True)


def _split_form(body: bytes) -> dict[str, bytes]:
    if body.count(b"&") >= _MAX_FORM_FIELDS:
        raise ValueError("too many fields")
    pairs = (field.partition(b"=") for field in body.split(b"&") if field)
    return {_unquote(name).decode(): _unquote(value) for name, _, value in pairs}


def _unquote(text: bytes) -> bytes:
    """Decode in pieces, because ``unquote_to_bytes`` builds an object for each escape."""
    pieces, start = [], 0
    while start < len(text):
        end = start + _PIECE
        if (escape := text.find(b"%", end - 2, end)) >= 0:
            end = escape
        pieces.append(unquote_to_bytes(text[start:end].replace(b"+", b" ")))
        start = end
    return b"".join(pieces)
