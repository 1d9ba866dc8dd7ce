"""Chooses the occurrences of a name that count: the last, but in JSON all the outermost ones.

A total such as ``{"rejected": 5, "batches": [{"rejected": 0}]}`` must not be hidden by its parts.
A JSON parser cannot decide that, because the text arrives in chunks, and may mix objects with log
lines. This module only follows braces and strings, and keeps none of the text.
"""

import re
from collections.abc import Mapping
from typing import NamedTuple

from msgspec import field

from tocsin.domain.value import Value

_KEY, _BREAK, _NEXT_ITEM = 0, 1, 2
"""Bytes that mark the separator after a name, a line break that JSON does not allow, and the brace
that opens a further object of an array."""
_CLOSED = "\3"
"""Stands in for a closing brace that has been counted."""

_OPEN, _CLOSE, _QUOTE, _EQUALS = b'{}"='
_WITHOUT_MARKS = bytes.maketrans(b"\0\1\2\3", b"____")
_NOT_STRUCTURE = bytes(set(range(256)) - set(b'\0\1\2{}"\n'))
_STAND_INS = {b"\\": "\\"} | dict.fromkeys((b",", b":", b"[", b"{"), ",")

_ILLEGAL_BREAK = re.compile(rb"\n(?<![,:\[{\n]\n)\n*(?=[^,\]}\n])")
"""Two lines with no punctuation between them. This ends the effect of a stray brace in a log."""
_BETWEEN_ITEMS = re.compile(rb"([}\3])[\]\n]*,[\[\n]*\{")
_ENDS_AFTER_ITEM = re.compile(rb"[}\3][\]\n]*+(,[\[\n]*+)?\Z")


class Nesting(Value, frozen=True, kw_only=True, omit_defaults=True):
    """Where in a JSON document the text so far ends."""

    depth: int = 0
    in_string: bool = False
    depths: dict[str, int] = field(default_factory=dict)
    """The least depth at which each name has occurred in this document."""
    tail: str = ""
    """Stands in for the last characters, on which an escape or a line break depends."""


class Chosen(NamedTuple):
    """The positions in a chunk at which a name counts."""

    positions: list[int]
    continues: bool = False
    """Whether the occurrences that counted before the chunk still do."""


def choose_keys(
    before: Nesting, chunk: bytes, keys: Mapping[int, str]
) -> tuple[dict[str, Chosen], Nesting]:
    """Return the occurrences that count for each name, unless they are all in earlier chunks.

    ``keys`` has the names in the chunk, by the position of the ``=`` or ``:`` that follows them.
    """
    structure, tail = _extract_structure(before.tail, chunk, keys)
    depth, in_string, depths = before.depth, before.in_string, dict(before.depths)
    chosen: dict[str, Chosen] = {}
    positions = iter(sorted(keys))
    for mark in structure:
        if mark == _KEY:
            name = keys[position := next(positions)]
            level = depth + 1 if in_string else depth
            if not depth or (chunk[position] == _EQUALS and not in_string):  # This is not JSON.
                chosen[name] = Chosen([position])
                depths.pop(name, None)
            elif level == depths.get(name):
                chosen.setdefault(name, Chosen([], continues=True)).positions.append(position)
            elif name not in depths or level < depths[name]:
                chosen[name], depths[name] = Chosen([position]), level
        elif mark in {_OPEN, _NEXT_ITEM}:
            if mark == _OPEN and not depth:  # A new document begins.
                depths = {}
            if not in_string:
                depth += 1
        elif mark == _CLOSE:
            if depth and not in_string:
                depth -= 1
        elif mark == _QUOTE:
            in_string = depth > 0 and not in_string
        elif mark == _BREAK or in_string:  # No string of JSON spans lines.
            depth, in_string, depths = 0, False, {}
    return chosen, Nesting(depth=depth, in_string=in_string, depths=depths, tail=tail)


def _extract_structure(tail: str, chunk: bytes, keys: Mapping[int, str]) -> tuple[bytes, str]:
    """Reduce a chunk to the few bytes that a loop has to visit, and return its tail too."""
    marked = bytearray(chunk.translate(_WITHOUT_MARKS))
    for position in keys:
        marked[position] = _KEY
    text = (tail.encode() + marked).translate(None, b" \t\r")
    text = text.replace(b"\\\\", b"__").replace(b'\\"', b"__")
    text, tail = _ILLEGAL_BREAK.sub(b"\1", text), _stand_in_for_end(text)
    structure = _BETWEEN_ITEMS.sub(b"\\1\2", text).translate(None, _NOT_STRUCTURE)
    return structure.replace(b'""', b""), tail


def _stand_in_for_end(text: bytes) -> str:
    if item := _ENDS_AFTER_ITEM.match(text, max(0, text.rfind(b"}"))):
        last = _CLOSED + ("," if item[1] else "")
    else:
        last = _STAND_INS.get(text.rstrip(b"\n")[-1:], "_")
    return last + ("\n" if text.endswith(b"\n") else "")
