"""Names in rules and silences match as they did with ``fnmatchcase``, with or without an index."""

import random
from fnmatch import fnmatchcase
from itertools import product

import pytest

from tests.support.scale import seeds
from tocsin.domain.alerts.incident import AlertType, Subject, SubjectKind
from tocsin.domain.alerts.policy.selectors import SelectorIndex, SubjectSelector

# The expressions of `fnmatch` can look like nested sets.
pytestmark = pytest.mark.filterwarnings("ignore::FutureWarning")

PIECES = [*"aabbz**??[[]]!--^\\&|~./\né", "[!", "[a-z]", "z-a", "[z-a", "!-a"]


def subject(name, tags=()):
    return Subject(
        kind=SubjectKind.JOB,
        id=name,
        name=name,
        trouble=AlertType.FAILED,
        since=0,
        last_at=0,
        tags=tags,
    )


def assert_same(pattern, subjects):
    expected = [item for item in subjects if fnmatchcase(item.name, pattern)]
    assert SubjectSelector(names=(pattern,)).select(subjects) == expected, pattern
    index = SelectorIndex([SubjectSelector(names=(pattern,))])
    assert all(map(index.find_matching, expected)), pattern


@pytest.mark.slow
def test_every_short_class_matches_as_with_fnmatch():
    subjects = [subject(name) for name in (*"!,-]amz[", "a]", "[]", "[!]")]
    for length in range(6):
        for members in product("!-]az", repeat=length):
            assert_same(f"[{''.join(members)}]", subjects)


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(3))
def test_random_patterns_match_as_with_fnmatch(seed):
    rng = random.Random(seed)
    for _ in range(1_000):
        pattern = "".join(rng.choices(PIECES, k=rng.randint(1, 8)))
        names = ["".join(rng.choices("aabbz!-]^[\\é\n", k=rng.randint(0, 4))) for _ in range(20)]
        names += pattern, pattern.replace("*", "ab").replace("?", "b"), pattern.replace("*", "")
        assert_same(pattern, [subject(name) for name in names])


@pytest.mark.parametrize("seed", seeds(3))
def test_an_index_finds_the_same_filters_in_the_same_order(seed):
    rng = random.Random(seed)

    def selector():
        patterns = ("".join(rng.choices("aaab*?", k=rng.randint(1, 12))) for _ in range(2))
        return SubjectSelector(
            names=tuple(patterns)[: rng.randint(0, 2)], tags=("db",) * rng.randint(0, 1)
        )

    scopes = [selector() for _ in range(100)]
    index = SelectorIndex(scopes)
    for _ in range(100):
        item = subject(
            "".join(rng.choices("aaab", k=rng.randint(1, 12))), ("db",) * rng.randint(0, 1)
        )
        expected = [at for at, scope in enumerate(scopes) if scope.matches(item)]
        assert index.find_matching(item) == expected
