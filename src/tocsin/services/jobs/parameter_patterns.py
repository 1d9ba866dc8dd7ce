"""The patterns of parameters: regular expressions whose cost is bounded.

Values come from outside, and Python's ``re`` can take exponential time. Pydantic's engine (Rust's
``regex``) takes time proportional to the value times the pattern with its repetitions written out.
"""

import re
from functools import lru_cache
from typing import Final

from pydantic_core import SchemaError, SchemaValidator, core_schema

MAX_SIZE: Final = 500
"""The most characters and classes in a pattern, with repetitions such as ``{8}`` written out."""

_UNICODE_CLASS_SIZE = 10

_ESCAPE = re.compile(r"\\.", re.DOTALL)
# The Unicode classes are large, and would accept look-alike digits and letters.
_ASCII = {r"\w": "[[:word:]]", r"\W": "[[:^word:]]", r"\d": "[[:digit:]]", r"\D": "[[:^digit:]]"}
_TOKEN = re.compile(
    r"\\[pPxuU]\{[^}]*\}|\\[pP]?.|\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]\\])*+\]|\{[\d\s,]+\}|.",
    re.DOTALL,
)
_UNICODE_CLASS = re.compile(r"\\[pP]")
_VERBOSE = re.compile(r"\(\?[a-zA-Z-]*x")


def pattern_problem(pattern: str) -> str | None:
    """Return why a pattern cannot be used, or ``None``."""
    if _VERBOSE.search(pattern):  # Its spaces and comments would hide repetitions.
        return "cannot use the flag x"
    if _measure(pattern) > MAX_SIZE:
        return f"is too large: its repetitions add up to more than {MAX_SIZE}; use + or *"
    try:
        _compile(pattern)  # By itself, so that it cannot close the group around it.
        matches(pattern, "")
    except SchemaError as error:
        cause = str(error).rpartition("rror: ")[2].strip()
        return f"is not a valid regular expression: {cause}"
    return None


def matches(pattern: str, value: str) -> bool:
    """Whether a valid pattern matches the whole value."""
    return _compile(rf"\A(?:{pattern})\z").isinstance_python(value)


@lru_cache(maxsize=128)
def _compile(pattern: str) -> SchemaValidator:
    narrowed = _ESCAPE.sub(lambda match: _ASCII.get(match[0], match[0]), pattern)
    return SchemaValidator(core_schema.str_schema(pattern=narrowed, regex_engine="rust-regex"))


def _measure(pattern: str) -> int:
    groups, last = [0], 0
    for part in _TOKEN.findall(pattern):
        if part == "(":
            groups.append(0)
        elif part == ")" and len(groups) > 1:
            last = groups.pop()
            groups[-1] += last
        elif part[0] == "{" and (counts := re.findall(r"\d+", part)):
            repeated = last * max(1, *map(int, counts))
            groups[-1] += repeated - last
            last = repeated
        elif part not in "*+?":
            last = _UNICODE_CLASS_SIZE if _UNICODE_CLASS.search(part) else 1
            groups[-1] += last
    return sum(groups)
