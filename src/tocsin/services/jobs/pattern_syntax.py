"""Splits a pattern in the syntax of Rust's ``regex``, and evaluates its character classes."""

import operator
import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Set
from functools import cache
from typing import NamedTuple

from pydantic_core import SchemaValidator, core_schema

_CHARACTER = r"\\[pPxuU]\{[^{}]*\}|\\[pP].|\\x..|\\u.{4}|\\U.{8}|\\.|[^\\]"
_OPENING = r"\[\^?(?:-+|\])?"
_TOKEN = re.compile(
    r"(?P<structure>\(\?P?<[^<>]*>|\(\?(?P<flags>[a-zA-Z-]*)[:)]|\{[^{}]*\}|\\[AzbB<>]|\\\Z"
    rf"|[(){{|*+?^$])|{_OPENING}|{_CHARACTER}",
    re.DOTALL,
)
_NAMED = "alnum alpha ascii blank cntrl digit graph lower print punct space upper word xdigit"
_CLASS_TOKEN = re.compile(
    rf"\[:\^?(?:{_NAMED.replace(' ', '|')}):\]|(?P<opening>{_OPENING})|\]|&&|--|~~"
    rf"|(?:{_CHARACTER})(?:-(?![\]-])(?:{_CHARACTER}))?",
    re.DOTALL,
)
_OPERATORS: Mapping[str, Callable[[set[str], set[str]], set[str]]] = {
    "&&": operator.and_,
    "--": operator.sub,
    "~~": operator.xor,
}
_CASED_LIMIT = 0x1F000
"""No character from here on has an upper or lower case."""


class Part(NamedTuple):
    """A piece of a pattern, with the flags that apply to it."""

    text: str
    is_character: bool
    """Whether it matches one character. Groups, repetitions and assertions do not."""
    ignore_case: bool
    unicode: bool


def compile_pattern(pattern: str) -> Callable[[str], bool]:
    """Return a function that searches a text; raises ``SchemaError`` for an invalid pattern."""
    schema = core_schema.str_schema(pattern=pattern, regex_engine="rust-regex")
    return SchemaValidator(schema).isinstance_python


def write_class(characters: Set[str]) -> str:
    """Return a class of exactly these characters."""
    listed = "".join(rf"\x{{{ord(character):x}}}" for character in sorted(characters))
    return f"[{listed or 'a&&b'}]"


def split_pattern(pattern: str) -> Iterator[Part]:
    """Yield the parts of a pattern, which need not be valid."""
    groups = [{"i": False, "u": True}]
    position = 0
    while token := _TOKEN.match(pattern, position):
        end = _find_class_end(pattern, token.end()) if token[0][0] == "[" else token.end()
        yield Part(pattern[position:end], not token["structure"], groups[-1]["i"], groups[-1]["u"])
        position = end
        if token[0][0] == "(" and token[0][-1] != ")":
            groups.append(dict(groups[-1]))
        elif token[0] == ")" and len(groups) > 1:
            groups.pop()
        enabled, _, disabled = (token["flags"] or "").partition("-")
        groups[-1] |= dict.fromkeys(enabled, True) | dict.fromkeys(disabled, False)


def _find_class_end(pattern: str, start: int) -> int:
    depth = 1
    for token in _CLASS_TOKEN.finditer(pattern, start):
        depth += 1 if token["opening"] else -(token[0] == "]")
        if not depth:
            return token.end()
    return len(pattern)


def select_characters(part: Part, characters: Set[str]) -> set[str]:
    """Return those of the characters that a valid part matches."""
    spellings = {character: {character} for character in characters}
    if part.ignore_case:
        for character, cases in spellings.items():
            folded = character.casefold()
            cases.update(
                other
                for other in _list_cases().get(folded, ())
                if part.unicode or (other.isascii() and character.isascii())
            )
    if part.text == ".":
        return set(characters)
    if part.text[0] != "[":
        return _select_item(part.text, spellings)
    # The first token is an opening even in `[:alpha:]`, which is no named class out here.
    opening = next(_TOKEN.finditer(part.text))[0]
    return _select_class(opening, _CLASS_TOKEN.finditer(part.text, len(opening)), spellings)


def _select_class(
    opening: str, tokens: Iterator[re.Match[str]], spellings: Mapping[str, Set[str]]
) -> set[str]:
    left: set[str] = set()
    right = spellings.keys() & set(opening.lstrip("[^"))
    combine: Callable[[set[str], set[str]], set[str]] = operator.or_
    for token in tokens:
        if token[0] == "]":
            break
        if token[0] in _OPERATORS:
            left, right, combine = combine(left, right), set(), _OPERATORS[token[0]]
        elif token["opening"]:
            right |= _select_class(token[0], tokens, spellings)
        else:
            right |= _select_item(token[0], spellings)
    selected = combine(left, right)
    return spellings.keys() - selected if opening.startswith("[^") else selected


def _select_item(item: str, spellings: Mapping[str, Set[str]]) -> set[str]:
    """Evaluate a character, a range or a named class for the keys, each with its other cases."""
    candidates = set().union(*spellings.values())
    if len(item) == 1 or (len(item) == 3 and item[1] == "-" and item[0] != "\\"):
        members = {other for other in candidates if item[0] <= other <= item[-1]}
    else:
        members = set(filter(compile_pattern(f"[{write_class(candidates)}&&{item}]"), candidates))
    # A negated class excludes every case of what it names.
    if item.startswith((r"\P", "[:^")) != ("!=" in item):
        return {character for character, cases in spellings.items() if cases <= members}
    return {character for character, cases in spellings.items() if cases & members}


@cache
def _list_cases() -> Mapping[str, list[str]]:
    """Return the characters that differ only in case, by their folded form."""
    cases = defaultdict(list)
    for character in map(chr, range(_CASED_LIMIT)):
        if (folded := character.casefold()) != character:
            cases[folded].append(character)
    for folded, others in cases.items():
        if len(folded) == 1:
            others.append(folded)
    return dict(cases)
