"""A pattern that is reduced to a value's characters decides as the engine does on the original."""

import random
import re

import pytest
from pydantic_core import SchemaError

from tests.support.scale import seeds
from tocsin.domain.jobs.parameter_patterns import matches, pattern_problem
from tocsin.domain.jobs.pattern_syntax import compile_pattern

CHARACTERS = "aAbkK\u212as\u017f0_ -]^:&éÉ\u03c3ςΣßẞ漢٣"
MANY = CHARACTERS + "".join(map(chr, range(0x400, 0x500)))
ESCAPES = [
    *(r"\w", r"\W", r"\d", r"\D", r"\s", r"\S", r"\pL", r"\PL", r"\p{Lu}", r"\P{Lu}", r"\p{Greek}"),
    *(r"\p{gc!=Ll}", r"\P{gc!=Ll}", r"\x41", r"\x{3c3}", r"\u00e9", r"\-", r"\]", r"\q"),
]
ITEMS = [
    *(*CHARACTERS, *ESCAPES, "a-z", "A-b", "à-ς", r"\x30-\x{4b}"),
    *("[:lower:]", "[:^upper:]", "[:no:]", "&&", "--", "~~"),
]
STRUCTURE = [
    *"|*+?^$..(){}[\\",
    *("{2}", "{0,2}", "*?", r"\b", r"\B", r"\b{start}", r"\<", "(?i)", "(?-i)", "(?-u)"),
]
GROUPS = ["(", "(?:", "(?i:", "(?i-u:", "(?P<n[0]>", "(?ii:"]
ASCII = {r"\w": "[[:word:]]", r"\W": "[[:^word:]]", r"\d": "[[:digit:]]", r"\D": "[[:^digit:]]"}


def make_class(rng):
    items = (
        make_class(rng) if rng.random() < 0.15 else rng.choice(ITEMS)
        for _ in range(rng.randint(1, 4))
    )
    return f"[{rng.choice(['', '', '^'])}{''.join(items)}]"


def make_pattern(rng):
    makers = (
        lambda: rng.choice(CHARACTERS),
        lambda: rng.choice(ESCAPES),
        lambda: rng.choice(STRUCTURE),
        lambda: make_class(rng),
        lambda: make_class(rng) + "*",
        lambda: f"{rng.choice(GROUPS)}{make_pattern(rng)})",
    )
    return "".join(rng.choice(makers)() for _ in range(rng.randint(1, 3)))


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(8))
def test_a_reduced_pattern_accepts_what_the_original_accepts(seed):
    rng, outcomes = random.Random(seed), set()
    for _ in range(200):
        pattern = rng.choice(["", "", "(?i)"]) + make_pattern(rng)
        original = re.sub(r"\\.", lambda escape: ASCII.get(escape[0], escape[0]), pattern)
        try:
            compile_pattern(original)
        except SchemaError:
            assert pattern_problem(pattern), pattern
            outcomes.add("invalid")
            continue
        assert pattern_problem(pattern) is None, pattern
        oracle = compile_pattern(rf"\A(?:{original})\z")
        for _ in range(10):
            value = "".join(rng.choices(CHARACTERS, k=rng.choice([0, 1, 1, 1, 2, 2, 3, 5])))
            assert matches(pattern, value) == oracle(value), (pattern, value)
            outcomes.add(oracle(value))
        assert matches(f"(?:{pattern}).*", MANY) == compile_pattern(rf"\A(?:{original})")(MANY), (
            pattern
        )
    assert outcomes == {True, False, "invalid"}
