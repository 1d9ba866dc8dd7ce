"""Finds the lines that consist only of ``NAME: NUMBER``, in text that arrives in chunks."""

import re
from collections.abc import Sequence
from functools import lru_cache

_INDENT = rb"[ \t]{0,20}"
_PADDING = rb"[ \t]{0,40}"
_DIGITS = rb"[-+.,:/'_\deE]{0,40}"
_END = rb"[ \t\r]{0,20}"

_BEGUN_VALUE = re.compile(_PADDING + _DIGITS + _END)
_MAX_LENGTH = 200
_OTHER_LINE = "?"
"""Stands in for the beginning of a line that gives no number, and may hold a secret."""


def find_lines(names: Sequence[str], begun: str, chunk: bytes) -> tuple[dict[str, bytes], str]:
    """Return the value in each name's last complete line, and what to pass on as ``begun``.

    ``begun`` is the unfinished line that the chunk continues.
    """
    text = b"\n" + begun.encode() + chunk
    lines = {name: _last_line(name).match(text) for name in names if f"{name}:".encode() in text}
    rest = text[text.rindex(b"\n") + 1 :]
    may_count = len(rest) < _MAX_LENGTH and any(_may_become_line(name, rest) for name in names)
    found = {name: line[1] for name, line in lines.items() if line}
    return found, rest.decode() if may_count else _OTHER_LINE


@lru_cache(maxsize=2_048)
def _last_line(name: str) -> re.Pattern[bytes]:
    label = _INDENT + re.escape(name).encode() + b":" + _PADDING
    return re.compile(rb"(?s:.*)\n%b(?=[-+.\d])(%b)%b\n" % (label, _DIGITS, _END))


def _may_become_line(name: str, begun: bytes) -> bool:
    label, text = f"{name}:".encode(), begun.lstrip(b" \t")
    if text.startswith(label):
        return _BEGUN_VALUE.fullmatch(text, len(label)) is not None
    return label.startswith(text)
