r"""The patterns of parameters: regular expressions whose cost is bounded.

Values come from outside, and Python's ``re`` can take exponential time. Pydantic's engine (Rust's
``regex``) takes time proportional to the value times the pattern with its repetitions written out.

Compiling is the expensive step: ``\pL{48}`` becomes megabytes, and ``(?i)[\S]`` visits all of
Unicode. So a pattern is compiled for one value, with each class reduced to that value's characters.
"""

import re
from functools import lru_cache
from typing import Final

from pydantic_core import SchemaError

from tocsin.domain.jobs.pattern_syntax import (
    Part,
    compile_pattern,
    select_characters,
    split_pattern,
    write_class,
)

MAX_SIZE: Final = 500
"""The most characters and classes in a pattern, with repetitions such as ``{8}`` written out."""

_UNICODE_CLASS_SIZE = 10

_ESCAPE = re.compile(r"\\.", re.DOTALL)
# The Unicode classes would accept look-alike digits and letters.
_ASCII = {r"\w": "[[:word:]]", r"\W": "[[:^word:]]", r"\d": "[[:digit:]]", r"\D": "[[:^digit:]]"}
_UNICODE_CLASS = re.compile(r"\\[pP]")
_NESTED_CLASS = re.compile(r".\[(?!:)", re.DOTALL)
_VERBOSE = re.compile(r"\(\?[a-zA-Z-]*x")
_BOUNDARIES = frozenset({r"\b", r"\B", r"\<", r"\>"})
_WORD_CHARACTERS = [
    Part(text, is_character=True, ignore_case=False, unicode=True) for text in (r"\w", "\0-\x7f")
]
"""What word boundaries depend on, with and without the flag ``u``."""


@lru_cache(maxsize=1_024)
def pattern_problem(pattern: str) -> str | None:
    """Return why a pattern cannot be used, or ``None``."""
    if _VERBOSE.search(pattern):  # Its spaces and comments would hide repetitions.
        return "cannot use the flag x"
    if _measure(pattern) > MAX_SIZE:
        return f"is too large: its repetitions add up to more than {MAX_SIZE}; use + or *"
    parts = _split(pattern)
    characters = "".join(
        f"(?{'u' if part.unicode else '-u'}:{part.text})" for part in parts if part.is_character
    )
    try:
        compile_pattern(f"(?:{characters}){{0}}")  # This only parses them.
        # By itself, so that it cannot close the group around it.
        compile_pattern("".join("(?:0)" if part.is_character else part.text for part in parts))
    except SchemaError as error:
        cause = str(error).rpartition("rror: ")[2].strip()
        return f"is not a valid regular expression: {cause}"
    return None


@lru_cache(maxsize=1_024)
def matches(pattern: str, value: str) -> bool:
    """Whether a valid pattern matches the whole of a value that has no line break."""
    parts, characters = _split(pattern), set(value)
    tests = {part for part in parts if part.is_character}
    if any(part.text in _BOUNDARIES for part in parts):
        tests.update(_WORD_CHARACTERS)
    selected = {part: select_characters(part, characters) for part in tests}

    # One character stands in for all that the pattern cannot tell apart.
    kinds: dict[tuple[bool, ...], str] = {}
    stand_ins = {
        character: kinds.setdefault(
            tuple(character in characters for characters in selected.values()), character
        )
        for character in characters
    }
    reduced = "".join(
        f"(?u-i:{write_class(selected[part].intersection(kinds.values()))})"
        if part.is_character
        else part.text
        for part in parts
    )
    return compile_pattern(rf"\A(?:{reduced})\z")("".join(map(stand_ins.__getitem__, value)))


def _split(pattern: str) -> list[Part]:
    return list(split_pattern(_ESCAPE.sub(lambda match: _ASCII.get(match[0], match[0]), pattern)))


def _measure(pattern: str) -> int:
    groups, last = [0], 0
    for text, *_ in split_pattern(pattern):
        if text[0] == "(":
            if text[-1] != ")":
                groups.append(0)
        elif text == ")" and len(groups) > 1:
            last = groups.pop()
            groups[-1] += last
        elif text[0] == "{" and (counts := re.findall(r"\d+", text)):
            repeated = last * max(1, *map(int, counts))
            groups[-1] += repeated - last
            last = repeated
        elif text not in {"*", "+", "?"}:
            # Version 0.3.0 counted a nested class as one, and its patterns stay valid.
            is_large = _UNICODE_CLASS.search(text) and not _NESTED_CLASS.search(text)
            last = _UNICODE_CLASS_SIZE if is_large else 1
            groups[-1] += last
    return sum(groups)
