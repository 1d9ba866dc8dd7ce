"""When an absent member of a replicated cluster is a problem, and when the majority is bare."""

from types import SimpleNamespace

import pytest

from tests.support.tables import table
from tocsin.domain.components.problem import NODE_LOST
from tocsin.domain.instant import MINUTE
from tocsin.services.stats.problems import check_members
from tocsin.store.port.replication import ReplicaInfo, ReplicationOverview


def overview(roles, *, voters=None, away=0):
    copies = [
        ReplicaInfo(name=f"n{number}", address="", role=role, lag_ms=away)
        for number, role in enumerate(roles.split())
    ]
    names = [copy.name for copy in copies][:voters]
    return ReplicationOverview(
        leader="n0", term=1, copies=copies, log_bytes=0, quota_bytes=0, problems=(), voters=names
    )


@table(
    ("role", "minutes", "voters", "is_open", "expected"),
    {
        "a silent member is reported soon": ("silent", 2, 3, False, ["n2"]),
        "a stopped member has time to restart": ("stopped", 14, 3, False, []),
        "after fifteen minutes it is reported": ("stopped", 15, 3, False, ["n2"]),
        "an open problem stays, although a new leader counts the absence anew": (
            "stopped",
            2,
            3,
            True,
            ["n2"],
        ),
        "with external etcd a stopped member costs no vote, so it is no problem": (
            "stopped",
            60,
            0,
            False,
            [],
        ),
        "a member that is back ends it": ("follower", 60, 3, True, []),
    },
)
async def test_an_absent_member_is_reported(role, minutes, voters, is_open, expected):
    # The problem opens once it has been seen for its kind's delay.
    seen = overview(
        f"leader follower {role}", voters=voters, away=minutes * MINUTE - NODE_LOST.after
    )
    known = [NODE_LOST.problem("n2", cause="", remedy="")] if is_open else []
    found = await check_members(SimpleNamespace(overview=lambda: seen), known, 0)
    assert [problem.name for problem in found] == expected


@pytest.mark.parametrize(
    ("roles", "voters", "is_bare"),
    [
        ("leader", 1, False),
        ("leader follower follower", 3, False),
        ("leader follower stopped", 3, True),
        ("leader follower silent", 3, True),
        ("leader follower stopped", 0, False),
        ("leader follower follower silent", 3, False),
        ("leader follower follower stopped", 4, True),
        ("leader follower follower follower stopped", 5, False),
        ("leader follower follower silent stopped", 5, True),
    ],
)
def test_a_bare_majority_is_a_risk(roles, voters, is_bare):
    assert bool(overview(roles, voters=voters).majority_risk) is is_bare
