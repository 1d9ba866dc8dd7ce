"""Finds numbers that a text gives as ``NAME=NUMBER`` or ``"NAME": NUMBER``.

For a name that has neither form, a line that is only ``NAME: NUMBER`` counts.
"""

import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from math import isfinite
from typing import NamedTuple, TypeAlias

from msgspec import field

from tocsin.domain.numbers.labelled_lines import find_lines
from tocsin.domain.numbers.nesting import Chosen, Nesting, choose_keys
from tocsin.domain.value import Value

Reading: TypeAlias = int | float | str | None
"""A number, or the text that stands in its place, or ``None`` if its name does not occur.

The text is empty unless it begins like a number, because other output may be a secret.
"""

NAME = r"[A-Za-z][A-Za-z0-9_.-]{0,49}"

CUT = "…".encode()
"""Stands for omitted text. No name can follow it, and a number before it is ambiguous."""

_IN_NAME = rb"[\w.\-\x80-\xff]"
_CONTINUES_NAME = re.compile(_IN_NAME)
_QUOTES = b"\"'"

_VALUE = re.compile(
    rb"""[ \t]{0,20}["']?([-+.\d][-+.,:/'_\deE]{0,39}[ \x80-\xff]{0,3}[\w%]{0,4})?"""
)
"""A number, and as much of the text after it as may change its meaning.

Every beginning of a match matches too. A match that ends before its chunk does is thus final.
"""

_NUMBER = re.compile(rb"[-+]?(?:\d+(?:\.\d+)?|\.\d+)(?:[eE][-+]?\d+)?")
_MAX_LENGTH = 32
_AMBIGUOUS = re.compile(
    rb"[-+.,:/'_]\d[-+.,:/'_\d]*"  # 1,204 or a date
    rb"|[\w%\x80-\xff]+"  # 48M
    rb"| (?:\d{3}|[KMG]|(?i:[kmgt]i?b))\b"  # 1 204 or 48 MB
)
_ANY_KEY = re.compile(rb"""(?<!%b)(%b)(?:=|["'] ?:|:(?= *[-+.\d]))""" % (_IN_NAME, NAME.encode()))
_COLOR = re.compile(rb"\x1b\[[\d;]{0,40}m")
_UNFINISHED_COLOR = re.compile(rb"\x1b(?:\[[\d;]{0,40})?\Z")


class Readings(NamedTuple):
    """The numbers in a run's output."""

    last: Mapping[str, Reading]
    """The last value of each name, which is stored and charted."""
    earlier: Mapping[str, Sequence[Reading]]
    """Of a name's other values that a bound applies to, the extremes, or one that is no number."""

    def list_values(self, name: str) -> list[Reading]:
        """Return the values that must meet a name's bounds, with the last one at the end."""
        return [*self.earlier.get(name, ()), self.last.get(name)]


class Scan(Value, frozen=True, kw_only=True):
    """What has been found so far in text that arrives in chunks."""

    found: dict[str, Reading] = field(default_factory=dict)
    """The last value of each name that has occurred in one of the two main forms."""
    earlier: dict[str, list[Reading]] = field(default_factory=dict)
    """See ``Readings.earlier``."""
    lines: dict[str, Reading] = field(default_factory=dict)
    """The value in each name's last complete line of the form ``NAME: NUMBER``."""
    line: str = ""
    """The unfinished line, if it may take that form."""
    offset: int = 0
    """The position after the last byte that was scanned."""
    partial: str = ""
    """The end of the text, in hexadecimal, if a name or number may continue in the next chunk.

    It holds at most four characters of the word after a number, so storing it reveals no secret.
    """
    color: str = ""
    """The beginning of an ANSI color code, if the text ends in one."""
    nesting: Nesting = Nesting()


def read_numbers(names: Sequence[str], text: bytes) -> Readings:
    """Read numbers from a whole text. Names that do not occur are omitted."""
    return finish_scan(names, scan_chunk(names, Scan(), text))


def finish_scan(names: Sequence[str], scan: Scan) -> Readings:
    """Return the readings of a text that ends after the scanned chunks."""
    last_line, _ = _read_lines(names, scan.line, b"\n")
    return Readings(scan.lines | last_line | scan.found, scan.earlier)


def scan_chunk(names: Sequence[str], before: Scan, data: bytes, offset: int | None = None) -> Scan:
    """Scan a chunk that starts at ``offset``, by default after the last one.

    Bytes that were scanned before are skipped, and nothing is matched across missing ones.
    """
    start = before.offset if offset is None else offset
    if start + len(data) <= before.offset:
        return before
    new = CUT + data if start > before.offset else data[before.offset - start :]
    new, color = _remove_colors(before.color.encode() + new)
    partial = bytes.fromhex(before.partial)
    text = partial + new
    nesting = Nesting() if start > before.offset else before.nesting
    chosen, nesting = _find_separators(names, text, len(partial), nesting)
    # The value that the previous chunk ended in is read again.
    begun = _find_last_separators(names, partial)
    found = before.found | {name: _read_value(text, position) for name, position in begun.items()}
    earlier = dict(before.earlier)
    for name, (positions, continues) in chosen.items():
        values = [*earlier.get(name, ()), found.get(name)] if continues else []
        values += (_read_value(text, position) for position in positions)
        found[name], earlier[name] = values[-1], _keep_extremes(values[:-1])
    last = begun | {name: positions[-1] for name, (positions, _) in chosen.items()}
    keep = min(_find_unfinished_value(last, text), _find_unfinished_key(names, text))
    lines, line = _read_lines([name for name in names if name not in found], before.line, new)
    return Scan(
        found=found,
        earlier={name: values for name, values in earlier.items() if values},
        lines=before.lines | lines,
        line=line,
        offset=start + len(data),
        partial=(_stand_in(text[max(0, keep - 1) : keep]) + text[keep:]).hex(),
        color=color,
        nesting=nesting,
    )


def find_all_numbers(text: bytes, limit: int) -> dict[str, int | float]:
    """Return up to ``limit`` of the numbers in a text, whatever their names, for suggestions."""
    names = dict.fromkeys(key[1].decode() for key in _ANY_KEY.finditer(_COLOR.sub(b"", text)))
    found = read_numbers(list(names)[-5 * limit :], text).last.items()
    return dict([(name, value) for name, value in found if isinstance(value, int | float)][-limit:])


def _remove_colors(text: bytes) -> tuple[bytes, str]:
    """Return a text without its ANSI color codes, and the unfinished one at its end."""
    end = unfinished.start() if (unfinished := _UNFINISHED_COLOR.search(text)) else len(text)
    return _COLOR.sub(b"", text[:end]), text[end:].decode()


def _find_separators(
    names: Sequence[str], text: bytes, seen: int, nesting: Nesting
) -> tuple[dict[str, Chosen], Nesting]:
    """Return where each ``=`` or ``:`` is that counts for a name, and the nesting at the end.

    The first ``seen`` bytes are from the previous chunk, and a name in them has been chosen there.
    """
    last = _find_last_separators(names, text)
    if not (nesting.depth or nesting.depths) and b"{" not in text:
        return {name: Chosen([at]) for name, at in last.items() if at >= seen}, nesting
    # Lines of JSON that precede the last occurrence of every name cannot change the result.
    if (line_end := text.rfind(b"}\n{", seen, min(last.values(), default=len(text)))) >= 0:
        seen, nesting = line_end + 2, Nesting()
    keys = {
        position: name
        for name in last
        for key in _key_pattern(name).finditer(text, max(0, seen - len(f'{name}" ')))
        if (position := key.end() - 1 - seen) >= 0
    }
    chosen, nesting = choose_keys(nesting, text[seen:], keys)
    return {
        name: Chosen([seen + position for position in positions], continues)
        for name, (positions, continues) in chosen.items()
    }, nesting


def _find_last_separators(names: Sequence[str], text: bytes) -> dict[str, int]:
    keys = {
        name: _key_pattern(name, last=True).match(text) for name in names if name.encode() in text
    }
    return {name: key.end() - 1 for name, key in keys.items() if key}


def _read_value(text: bytes, separator: int) -> Reading:
    value = _VALUE.match(text, separator + 1)
    return _parse_value((value and value[1]) or b"")


def _read_lines(names: Sequence[str], begun: str, chunk: bytes) -> tuple[dict[str, Reading], str]:
    values, rest = find_lines(names, begun, chunk)
    return {name: _parse_value(value) for name, value in values.items()}, rest


def _keep_extremes(values: Sequence[Reading]) -> list[Reading]:
    numbers = [value for value in values if isinstance(value, int | float)]
    if len(numbers) < len(values):
        return [next(value for value in values if not isinstance(value, int | float))]
    return [min(numbers), max(numbers)] if numbers else []


def _find_unfinished_value(separators: Mapping[str, int], text: bytes) -> int:
    """Return where the first name begins whose value may continue."""
    starts = [
        text.rfind(name.encode(), 0, position)
        for name, position in separators.items()
        if (value := _VALUE.match(text, position + 1)) and value.end() == len(text)
    ]
    return min(starts, default=len(text))


@lru_cache(maxsize=2_048)
def _key_pattern(name: str, *, last: bool = False) -> re.Pattern[bytes]:
    # A greedy start makes the engine search from the end. In either direction it is quick only if
    # a literal comes first, so the character before the name is checked afterwards.
    word = re.escape(name).encode()
    plain, quoted = rb"=(?<!%b%b=)" % (_IN_NAME, word), rb"""["'](?<=["']%b.) ?:""" % word
    prefix = b"(?s:.*)" if last else b""
    return re.compile(rb"%b%b(?:%b|%b)" % (prefix, word, plain, quoted))


def _parse_value(text: bytes) -> Reading:
    if (number := _NUMBER.match(text)) is None:
        return ""
    if suffix := _AMBIGUOUS.match(text, number.end()):
        return text[: suffix.end()].decode(errors="ignore").rstrip(",.")
    digits = number[0]
    if len(digits) > _MAX_LENGTH or not isfinite(value := float(digits)):
        return digits.decode()
    return int(value) if value.is_integer() and abs(value) <= 2**53 else value


def _find_unfinished_key(names: Sequence[str], text: bytes) -> int:
    """Return where the longest end of a text begins that may become a name with its separator."""
    keys = [f"{name}{quote} ".encode() for name in names for quote in "\"'"]
    longest = max(map(len, keys), default=0)
    for start in range(max(0, len(text) - longest), len(text)):
        end = text[start:]
        if any(key.startswith(end) for key in keys):
            return start
    return len(text)


def _stand_in(byte: bytes) -> bytes:
    """Return a byte that has the same effect on a name after it, and reveals nothing."""
    if _CONTINUES_NAME.match(byte):
        return b"_"
    return byte if byte in _QUOTES else b" "
