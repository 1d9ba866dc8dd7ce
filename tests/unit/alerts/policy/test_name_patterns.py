"""Name patterns match as Python's ``fnmatchcase`` does."""

from fnmatch import fnmatchcase

import pytest

from tests.support.tables import table
from tocsin.domain.alerts.policy.name_patterns import list_literals, matches_any, required_literal

NAMES = [
    "",
    "a",
    "b",
    "c",
    "z",
    "!",
    "-",
    "[",
    "]",
    "#",
    " ",
    "ab",
    "ba",
    "abc",
    "aab",
    "a]",
    "[a",
    "[]",
    "a[b]",
    "b-c",
]


@pytest.mark.parametrize(
    "pattern",
    [
        "",
        "a",
        "*",
        "?",
        "??",
        "a*",
        "*b",
        "a*c",
        "*a*b",
        "a?c",
        "*?b",
        "[a]",
        "[ac]",
        "[a-c]",
        "[b-b]",
        "[a-bb-c]",
        "[c-a]",
        "[!a]",
        "[!a-b]",
        "[!]]",
        "[]]",
        "[]",
        "[a",
        "[a-]",
        "[a]b",
        "a[ab]*",
        "[#a]",
        "[ a]",
        "[!!]",
        "[a!]",
        "[z-a!]",
        "[z-a!a]",
        "[z-a!-b]",
        "[!z-a!]",
        "a[[]b]",
        "]",
    ],
)
def test_a_pattern_matches_the_same_names_as_fnmatch(pattern):
    matching = [name for name in NAMES if fnmatchcase(name, pattern)]
    assert [name for name in NAMES if matches_any(name, [pattern])] == matching
    assert all(required_literal(pattern) in list_literals(name) for name in matching)


@table(
    ("pattern", "literal"),
    {
        "a lone star requires no text": ("*", ""),
        "of several texts the last is taken": ("db-*-eu*", "-eu"),
        "a question mark separates texts like a star": ("db?x", "x"),
        "text after a class is not used": ("db[12]-eu", "db"),
        "a long text is cut to its last eight characters": ("nightly-import", "y-import"),
    },
)
def test_the_required_literal_is_the_last_plain_text_before_any_class(pattern, literal):
    assert required_literal(pattern) == literal


def test_the_literals_of_a_name_have_up_to_eight_characters():
    assert list_literals("ab") == {"", "a", "b", "ab"}
    assert max(map(len, list_literals("nightly-import"))) == 8
