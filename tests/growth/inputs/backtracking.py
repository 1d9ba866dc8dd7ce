"""Derives from a regular expression the texts that could make it backtrack.

Such a text leads up to a repetition, repeats something that the repetition accepts, and then ends
without a match. Or it repeats the beginning of a match, so that a search starts over and over.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import product
from re import _constants as op
from re import _parser

_CHARACTERS = "a0 \nA_-./:\"'\\=,;({[<$`*%#@&|\t\r\x1b\x00é"
_CATEGORIES = {
    op.CATEGORY_DIGIT: r"\d",
    op.CATEGORY_NOT_DIGIT: r"\D",
    op.CATEGORY_SPACE: r"\s",
    op.CATEGORY_NOT_SPACE: r"\S",
    op.CATEGORY_WORD: r"\w",
    op.CATEGORY_NOT_WORD: r"\W",
}
_REPEATS = {op.MAX_REPEAT, op.MIN_REPEAT, op.POSSESSIVE_REPEAT}
_ENDINGS = ("", "\x01", "x\n\x01\n!")
_MANY = 300
"""A repetition with a bound below this cannot cause much work."""


@dataclass(frozen=True)
class Text:
    start: str
    repeated: str
    end: str

    def __call__(self, length: int) -> str:
        return self.start + self.repeated * max(1, length // len(self.repeated)) + self.end

    def __str__(self) -> str:
        return f"{self.start!r} + {self.repeated!r} * n + {self.end!r}"


def derive_texts(pattern: re.Pattern, *, mixed: bool) -> list[Text]:
    """With ``mixed``, also alternate between what different parts of the expression accept."""
    source = pattern.pattern
    source = source if isinstance(source, str) else source.decode("latin-1")
    repetitions = list(_list_repetitions(_parser.parse(source, pattern.flags), ""))
    everywhere = dict.fromkeys(body for _, bodies in repetitions for body in bodies)
    literals = dict.fromkeys(re.sub(r"\w\w+", "", source))
    pairs = []
    for start, bodies in repetitions:
        tails = [start, start[-1:], start[-2:], start[-3:]]
        pairs += [
            (start, text) for text in (*bodies, *tails, *(tail + bodies[0] for tail in tails))
        ]
        # A first character that does not match gets past alternatives for the start of the text.
        pairs += [(first, start + body) for first in ("", "!") for body in bodies]
        if mixed:
            for body, other in product(bodies, (*everywhere, *literals)):
                pairs += [(start, body + other), ("", other + start + body)]
    return [
        Text(start, body, end)
        for (start, body), end in product(dict.fromkeys(pairs), _ENDINGS)
        if body
    ]


def _list_repetitions(items, before: str) -> Iterator[tuple[str, list[str]]]:
    """Yield a text that leads to each long repetition, and texts that it repeats."""
    earlier = [before]
    for kind, value in items:
        for start in earlier:
            for inner in _list_parts(kind, value):
                yield from _list_repetitions(inner, start)
            if kind in _REPEATS and value[1] > _MANY:
                yield start, _examples(value[2])
        added = _examples([(kind, value)])
        # With the fewest and with all of the optional parts.
        earlier = list(
            dict.fromkeys((earlier[0] + added[0], earlier[-1] + (added[0] or added[-1])))
        )


def _list_parts(kind, value) -> list:
    if kind is op.BRANCH:
        return value[1]
    if kind is op.ATOMIC_GROUP:
        return [value]
    if kind is op.GROUPREF_EXISTS:
        return [part for part in value[1:] if part]
    if kind in {op.SUBPATTERN, op.ASSERT, op.ASSERT_NOT, *_REPEATS}:
        return [value[-1]]
    return []


def _examples(items) -> list[str]:
    """Return a short match of a sequence, then its variations in one place each."""
    choices = [_choices(kind, value) for kind, value in items]
    first = [texts[0] for texts in choices]
    varied = (
        "".join((*first[:index], text, *first[index + 1 :]))
        for index, texts in enumerate(choices)
        for text in texts[1:]
    )
    return list(dict.fromkeys(("".join(first), *varied)))[:12]


def _choices(kind, value) -> list[str]:
    if kind is op.LITERAL:
        return [chr(value)]
    if kind is op.NOT_LITERAL:
        return _members([(op.NEGATE, None), (op.LITERAL, value)])
    if kind is op.ANY:
        return _members([(op.NEGATE, None)])
    if kind is op.IN:
        return _members(value)
    if kind in _REPEATS:
        texts = _examples(value[2])
        return [texts[0] * value[0], *(text * max(1, value[0]) for text in reversed(texts))]
    if kind in {op.ASSERT, op.ASSERT_NOT}:
        return _examples(value[1])[:1] if kind is op.ASSERT and value[0] < 0 else [""]
    branches = [_examples(part) for part in _list_parts(kind, value)]
    rest = (text for texts in branches for text in texts[1:])
    return [*(texts[0] for texts in branches), *rest] or [""]


def _members(parts) -> list[str]:
    """Return a few characters of a class: a letter, a digit, spaces and others."""

    def has(character: str) -> bool:
        return any(
            (kind is op.LITERAL and value == ord(character))
            or (kind is op.RANGE and value[0] <= ord(character) <= value[1])
            or (kind is op.CATEGORY and re.match(_CATEGORIES[value], character))
            for kind, value in parts
        ) != (parts[0][0] is op.NEGATE)

    named = [chr(value) for kind, value in parts if kind is op.LITERAL]
    named += [chr(value[0]) for kind, value in parts if kind is op.RANGE]
    return list(filter(has, dict.fromkeys((*_CHARACTERS[:4], *named, *_CHARACTERS))))[:6] or [""]
