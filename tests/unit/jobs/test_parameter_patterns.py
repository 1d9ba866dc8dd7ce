"""Which values the pattern of a parameter accepts."""

import pytest

from tocsin.domain.jobs.parameter_patterns import matches, pattern_problem


@pytest.mark.parametrize(
    ("pattern", "accepted", "refused"),
    [
        ("[b-d]+", "bcd", "a e B"),
        ("[^/]+", "a^", "a/b"),
        ("a.c", "a-c", "ac"),
        ("[a-z&&[^x]]", "a", "x 1"),
        ("[a-z--x]", "a", "x"),
        ("[a-c~~b-d]+", "ad", "b"),
        (r"\pL+", "aé", "1"),
        ("(?i)[^a]", "b", "a A"),
        ("(?i:(a))b", "Ab", "AB"),
        ("((?i)a)b", "Ab", "AB"),
        ("(?i)a(?-i)b", "Ab", "AB"),
        ("(?i)[[:^lower:]]", "1", "a A"),
        ("(?i-u)k", "K", "\N{KELVIN SIGN}"),
        (r".\b.", "a-", "ab +-"),
    ],
)
def test_a_pattern_accepts_only_matching_values(pattern, accepted, refused):
    assert pattern_problem(pattern) is None
    assert [value for value in (accepted, *refused.split()) if matches(pattern, value)] == [
        accepted
    ]


@pytest.mark.parametrize("largest", ["a{500}", "(a(?i)b){1,250}", r"\pL{50}", r"[[\pL]]{500}"])
def test_repetitions_may_add_up_to_500(largest):
    assert pattern_problem(largest) is None
    assert "too large" in pattern_problem(f"{largest}a")
