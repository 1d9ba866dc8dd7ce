"""Evaluate ``test``, ``[`` and ``[[`` on strings and numbers."""

import operator
import re
from collections.abc import Sequence
from fnmatch import fnmatchcase
from itertools import takewhile

from tocsin.importers.errors import Untranslatable
from tocsin.importers.references import COMPUTED, excerpt, require_resolved
from tocsin.importers.shell.parser import Command, WordExpander

_CLOSERS = {"test": None, "[": "]", "[[": "]]"}
_NUMERIC = {f"-{name}": getattr(operator, name) for name in ("eq", "ne", "lt", "le", "gt", "ge")}
_MAX_PATTERN_LENGTH = 100
_PATTERN = re.compile(r"(?:[\w*?\]-]|\[[0-9A-Za-z_-]+\])+")
"""The supported patterns. Unclosed brackets and wide ranges of Unicode are slow to compile."""


def is_test(command: Command) -> bool:
    """Return whether a command is a test."""
    return bool(command.words) and command.words[0] in _CLOSERS


def evaluate_test(command: Command, expander: WordExpander) -> bool:
    """Return a test's result; raises ``Untranslatable`` if it is unknown.

    For ``-n`` and ``-z``, an unresolved variable counts as set.
    """
    program, *words = command.words
    if (closer := _CLOSERS[program]) and (not words or words.pop() != closer):
        raise _unsupported_test_error(command.words)
    either, both = ("||", "&&") if program == "[[" else ("-o", "-a")
    return any(
        all(_compare(term, expander, has_patterns=program == "[[") for term in _split(part, both))
        for part in _split(words, either)
    )


def _split(words: Sequence[str], separator: str) -> list[list[str]]:
    parts: list[list[str]] = [[]]
    for word in words:
        if word == separator:
            parts.append([])
        else:
            parts[-1].append(word)
    return parts


def _compare(words: list[str], expander: WordExpander, *, has_patterns: bool) -> bool:
    if negations := len(list(takewhile("!".__eq__, words))):
        result = _compare(words[negations:], expander, has_patterns=has_patterns)
        return result != bool(negations % 2)
    values = [expander.expand(word) for word in words]
    if COMPUTED in "".join(values):
        raise Untranslatable("it tests a computed value other than the response's status")
    if not has_patterns and any(len(expander.expand_and_split(word)) != 1 for word in words):
        raise _unsupported_test_error(words)
    if len(values) == 2 and values[0] in {"-n", "-z"}:
        return bool(values[1]) == (values[0] == "-n")
    require_resolved("".join(values), "a test")
    match values:
        case [left, "=" | "==" | "!=" as sign, right]:
            if not (has_patterns and re.search(r"[*?\[]", right)):
                return (left == right) == (sign != "!=")
            if (
                right == words[2]
                and len(right) <= _MAX_PATTERN_LENGTH
                and _PATTERN.fullmatch(right)
            ):
                return fnmatchcase(left, right) == (sign != "!=")
        case [left, sign, right] if sign in _NUMERIC:
            if re.fullmatch(r"[0-9]{1,18} [0-9]{1,18}", f"{left} {right}"):
                return bool(_NUMERIC[sign](int(left), int(right)))
    raise _unsupported_test_error(words)


def _unsupported_test_error(words: Sequence[str]) -> Untranslatable:
    return Untranslatable(f"its test {excerpt(' '.join(words))} is not supported")
