"""Matching of names against the patterns of rules and silences, as ``fnmatchcase`` does it.

A namespace can have 200,000 patterns, and compiling them to regular expressions takes minutes.
This needs no preparation, and reads each character of a pattern at most once.
"""

import re
from bisect import bisect_left, bisect_right
from collections.abc import Iterable
from functools import lru_cache
from itertools import accumulate
from operator import or_

_CLASS = re.compile(r"\[(!?+)(.[^\]]*+)\]", re.DOTALL)
_MEMBER = re.compile(r"(.)(?:-(.))?", re.DOTALL)


MAX_LITERAL = 8


def required_literal(pattern: str) -> str:
    """Return up to ``MAX_LITERAL`` characters that every name which matches a pattern contains."""
    before_classes = pattern.partition("[")[0].replace("?", "*")
    return before_classes.rstrip("*").rpartition("*")[2][-MAX_LITERAL:]


def list_literals(name: str) -> set[str]:
    """Return all substrings of a name of up to ``MAX_LITERAL`` characters, including the empty one.

    They include the ``required_literal`` of every pattern that the name matches.
    """
    sizes = range(MAX_LITERAL + 1)
    return {name[start : start + size] for start in range(len(name) + 1) for size in sizes}


def matches_any(name: str, patterns: Iterable[str]) -> bool:
    """Whether a name matches one of the patterns, which may have ``*``, ``?`` and ``[…]``."""
    return any(map(_index_name(name).matches, patterns))


class _IndexedName:
    """The positions of each character in a name, as bits of an integer."""

    def __init__(self, name: str) -> None:
        self._end = 1 << len(name)
        self._positions: dict[str, int] = {}
        for index, char in enumerate(name):
            self._positions[char] = self._positions.get(char, 0) | 1 << index
        self._chars = sorted(self._positions)
        self._before = [0, *accumulate(map(self._positions.__getitem__, self._chars), or_)]
        """For each of ``_chars``, the positions of all lower ones."""

    def matches(self, pattern: str) -> bool:
        positions, anywhere = self._positions.get, self._end - 1
        reached = 1  # Bit n is set if the pattern so far can match the first n characters.
        resume = 0
        for index, char in enumerate(pattern):
            if index < resume:
                continue
            if char == "*":
                reached |= -reached
                continue
            if char == "?":
                accepted = anywhere
            elif char == "[" and (found := _CLASS.match(pattern, index)):
                accepted, resume = (
                    self._find_class(found[2], is_negated=bool(found[1])),
                    found.end(),
                )
            else:
                accepted = positions(char, 0)
            if not (reached := (reached & accepted) << 1):
                return False
        return bool(reached & self._end)

    def _find_class(self, members: str, *, is_negated: bool) -> int:
        ranges = [(low, high) for low, high in _MEMBER.findall(members) if low <= (high or low)]
        if ranges and ranges[0][0] == "!" and not is_negated:
            # `fnmatch` removes empty ranges such as `z-a` before it looks for a leading `!`. A `!`
            # that follows them therefore negates the class too.
            is_negated, high = True, ranges[0][1]
            ranges[:1] = [("-", ""), (high, "")] if high else []
        found = 0
        for low, high in ranges:
            first, last = bisect_left(self._chars, low), bisect_right(self._chars, high or low)
            found |= self._before[last] ^ self._before[first]
        return found ^ (self._end - 1) if is_negated else found


_index_name = lru_cache(maxsize=256)(_IndexedName)
