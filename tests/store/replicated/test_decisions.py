"""Which copy gives way, and how far the log may be trimmed."""

from typing import Any

import pytest

from tests.support.tables import table
from tocsin.store.port.replication import ReplicaInfo
from tocsin.store.replicated.decisions import has_diverged, safe_trim_position


def state(number: int, **fields: Any) -> ReplicaInfo:
    fields.setdefault("role", "follower" if number else "leader")
    return ReplicaInfo(name=str(number), address=str(number), **fields)


@pytest.mark.parametrize(
    ("hashes", "giving_way"),
    [
        ("a", []),
        ("aaa", []),
        ("aab", [2]),
        ("baa", [0]),
        ("abc", [1, 2]),
        ("ab", [1]),
        ("ab?", []),
        ("ab-", [1]),
        ("-ab", []),
        ("aabb", [2, 3]),
        ("abb??", []),
        ("aabbb", [0, 1]),
    ],
)
def test_most_hashes_decide_and_else_the_leaders(hashes: str, giving_way: list[int]) -> None:
    """The leader's comes first; ``?`` has only told an older one, and ``-`` is silent."""
    special: dict[str, Any] = {"?": {"checked": 1, "digest": "b"}, "-": {"role": "silent"}}
    copies = [
        state(n, **special.get(one, {"checked": 9, "digest": one})) for n, one in enumerate(hashes)
    ]
    assert [n for n, one in enumerate(copies) if has_diverged(one, copies)] == giving_way


@table(
    ("second", "third", "roomy", "crowded"),
    {
        "only a full log leaves the slowest behind": ({}, {}, 10, 20),
        "a silent copy is not waited for": ({}, {"role": "silent"}, 20, 20),
        "a stopped copy may come back": ({}, {"role": "stopped"}, 10, 20),
        "a restoring copy needs the whole log": ({}, {"role": "restoring", "position": 0}, 0, 20),
        "a majority is awaited if there is room": ({"role": "silent"}, {"role": "silent"}, 20, 30),
        "a full log skips a faulty copy": (
            {"problem": "the disk is full"},
            {"role": "silent"},
            20,
            30,
        ),
    },
)
def test_the_log_is_kept_for_the_slowest_living_copy_while_there_is_room(
    second: dict[str, Any], third: dict[str, Any], roomy: int, crowded: int
) -> None:
    copies = [
        state(0, position=30),
        state(1, position=20, **second),
        state(2, **{"position": 10, **third}),
    ]
    assert (
        safe_trim_position(copies, crowded=False),
        safe_trim_position(copies, crowded=True),
    ) == (
        roomy,
        crowded,
    )


def test_nothing_is_trimmed_while_no_copy_is_known() -> None:
    assert safe_trim_position([], crowded=False) == safe_trim_position([], crowded=True) == 0
