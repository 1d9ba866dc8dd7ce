"""Chooses the occurrence of a name that counts: the last, but in a JSON object the outermost.

A total such as ``{"rejected": 5, "batches": [{"rejected": 0}]}`` must not be hidden by its parts.
A JSON parser cannot decide that, because the text arrives in chunks, and may mix objects with log
lines. This module only follows braces and strings, and keeps none of the text.
"""

import re
from collections.abc import Mapping

from msgspec import field

from tocsin.domain.value import Value

_KEY, _BREAK = 0, 1
"""Bytes that mark the separator after a name, and a line break that JSON does not allow."""

_OPEN, _CLOSE, _QUOTE, _EQUALS = b'{}"='
_WITHOUT_MARKS = bytes.maketrans(b"\0\1", b"__")
_NOT_STRUCTURE = bytes(set(range(256)) - set(b'\0\1{}"\n'))
_STAND_INS = {b"\\": "\\"} | dict.fromkeys((b",", b":", b"[", b"{"), ",")

_ILLEGAL_BREAK = re.compile(rb"\n(?<![,:\[{\n]\n)\n*(?=[^,\]}\n])")
"""Two lines with no punctuation between them. This ends the effect of a stray brace in a log."""


class Nesting(Value, frozen=True, kw_only=True, omit_defaults=True):
    """Where in a JSON object the text so far ends."""

    depth: int = 0
    in_string: bool = False
    depths: dict[str, int] = field(default_factory=dict)
    """The least depth at which each name has occurred in this object."""
    tail: str = ""
    """Stands in for the last characters, on which an escape or a line break depends."""


def choose_keys(
    before: Nesting, chunk: bytes, keys: Mapping[int, str]
) -> tuple[dict[str, int], Nesting]:
    """Return the position that counts for each name, unless it is in an earlier chunk.

    ``keys`` has the names in the chunk, by the position of the ``=`` or ``:`` that follows them.
    """
    structure, tail = _extract_structure(before.tail, chunk, keys)
    depth, in_string, depths = before.depth, before.in_string, dict(before.depths)
    chosen, positions = {}, iter(sorted(keys))
    for mark in structure:
        if mark == _KEY:
            name = keys[position := next(positions)]
            level = depth + in_string
            if not depth or (chunk[position] == _EQUALS and not in_string):  # This is not JSON.
                chosen[name] = position
                depths.pop(name, None)
            elif level <= depths.get(name, level):
                chosen[name], depths[name] = position, level
        elif mark == _OPEN:
            depth += not in_string
        elif mark == _CLOSE:
            if not in_string:
                depth, depths = (depth - 1, depths) if depth > 1 else (0, {})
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
    last = text.rstrip(b"\n")[-1:]
    tail = _STAND_INS.get(last, "_") + "\n" * text.endswith(b"\n")
    structure = _ILLEGAL_BREAK.sub(b"\1", text).translate(None, _NOT_STRUCTURE)
    return structure.replace(b'""', b""), tail
