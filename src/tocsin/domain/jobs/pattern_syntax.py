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
_FEW = 200
"""To list more characters takes longer than to compile a whole Unicode class."""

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
        if token["opening"]:
            depth += 1
        elif token[0] == "]":
            depth -= 1
        if not depth:
            return token.end()
    return len(pattern)


def select_characters(part: Part, characters: Set[str]) -> set[str]:
    """Return those of the characters that a valid part matches."""
    if part.text == ".":
        return set(characters)
    alphabet = _Alphabet(characters, {})
    for character in characters if part.ignore_case else ():
        cases = set(_list_cases().get(character.casefold(), ()))
        if not part.unicode:
            cases = {other for other in cases if other.isascii() and character.isascii()}
        if cases:
            alphabet.cases[character] = cases
    if part.text[0] != "[":
        return _select_item(part.text, alphabet)
    # The first token is an opening even in `[:alpha:]`, which is no named class out here.
    opening = next(_TOKEN.finditer(part.text))[0]
    return _select_class(opening, _CLASS_TOKEN.finditer(part.text, len(opening)), alphabet)


class _Alphabet(NamedTuple):
    characters: Set[str]
    cases: dict[str, set[str]]
    """All cases of the characters that have several, if case is ignored."""


def _select_class(opening: str, tokens: Iterator[re.Match[str]], alphabet: _Alphabet) -> set[str]:
    left: set[str] = set()
    right = set(opening.lstrip("[^")).intersection(alphabet.characters)
    combine: Callable[[set[str], set[str]], set[str]] = operator.or_
    for token in tokens:
        if token[0] == "]":
            break
        if token[0] in _OPERATORS:
            left, right, combine = combine(left, right), set(), _OPERATORS[token[0]]
        elif token["opening"]:
            right |= _select_class(token[0], tokens, alphabet)
        else:
            right |= _select_item(token[0], alphabet)
    selected = combine(left, right)
    return set(alphabet.characters) - selected if opening.startswith("[^") else selected


def _select_item(item: str, alphabet: _Alphabet) -> set[str]:
    """Evaluate a character, a range or a named class."""
    candidates = set(alphabet.characters).union(*alphabet.cases.values())
    if len(item) == 1:
        members = candidates & {item}
    elif len(item) == 3 and item[1] == "-" and item[0] != "\\":
        members = {other for other in candidates if item[0] <= other <= item[2]}
    else:
        among = write_class(candidates) if len(candidates) <= _FEW else r"\s\S"
        members = set(filter(compile_pattern(f"[{among}&&{item}]"), candidates))
    # A negated class excludes every case of what it names.
    is_negated = item.startswith((r"\P", "[:^")) != ("!=" in item)
    by_case = {
        character
        for character, cases in alphabet.cases.items()
        if (cases <= members if is_negated else cases & members)
    }
    return members.intersection(alphabet.characters).difference(alphabet.cases) | by_case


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
