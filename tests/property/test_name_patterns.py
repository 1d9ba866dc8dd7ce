"""Names in rules and silences match as they did with ``fnmatchcase``, in whatever steps."""

import random
from fnmatch import fnmatchcase
from itertools import product

import pytest

from tests.support.scale import seeds
from tocsin.domain.alerts import policy_matching
from tocsin.domain.alerts.incident import Subject, SubjectKind, Trouble
from tocsin.domain.alerts.policy_matching import Selectors
from tocsin.domain.alerts.selectors import SubjectSelector

# The expressions of `fnmatch` can look like nested sets.
pytestmark = pytest.mark.filterwarnings("ignore::FutureWarning")

PIECES = [*"aabbz**??[[]]!--^\\&|~./\né", "[!", "[a-z]", "z-a", "[z-a", "!-a"]


def subject(name, tags=()):
    return Subject(
        kind=SubjectKind.JOB,
        id=name,
        name=name,
        trouble=Trouble.FAILED,
        since=0,
        last_at=0,
        tags=tags,
    )


def assert_same(pattern, subjects):
    expected = [item for item in subjects if fnmatchcase(item.name, pattern)]
    assert SubjectSelector(names=(pattern,)).select(subjects) == expected, pattern


def test_every_short_class_matches_as_with_fnmatch():
    subjects = [subject(name) for name in (*"!,-]amz[", "a]", "[]", "[!]")]
    for length in range(6):
        for members in product("!-]az", repeat=length):
            assert_same(f"[{''.join(members)}]", subjects)


@pytest.mark.parametrize("seed", seeds(3))
def test_random_patterns_match_as_with_fnmatch(seed):
    rng = random.Random(seed)
    for _ in range(1_000):
        pattern = "".join(rng.choices(PIECES, k=rng.randint(1, 8)))
        names = ["".join(rng.choices("aabbz!-]^[\\é\n", k=rng.randint(0, 4))) for _ in range(20)]
        names += pattern, pattern.replace("*", "ab").replace("?", "b"), pattern.replace("*", "")
        assert_same(pattern, [subject(name) for name in names])


@pytest.mark.parametrize("seed", seeds(3))
def test_steps_and_remembered_matches_change_no_result_across_edits(seed, monkeypatch):
    monkeypatch.setattr(policy_matching, "SMALL_COST", 40)
    monkeypatch.setattr(policy_matching, "MAX_REMEMBERED", 4)
    rng, scopes, versions = random.Random(seed), [], [([], Selectors([], []))]
    for _ in range(300):
        name = "".join(rng.choices("ab*?", k=rng.randint(1, 3)))
        added = SubjectSelector(names=(name,), tags=("db",) * rng.randint(0, 1))
        scopes = [*(scope for scope in scopes if rng.random() < 0.9), added]
        rng.shuffle(scopes)
        versions.append((scopes, Selectors(scopes, list(map(str, scopes)), versions[-1][1])))
        # A transaction may still use a version that has been replaced.
        listed, version = rng.choice(versions[-3:])
        item = subject("".join(rng.choices("ab", k=2)), ("db",) * rng.randint(0, 1))
        version.try_match(item, rng.randrange(50))
        if rng.random() < 0.5:
            expected = [index for index, scope in enumerate(listed) if scope.matches(item)]
            assert version.find_matching(item) == expected
