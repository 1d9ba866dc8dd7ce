"""The checks themselves: each breach of a promise is seen."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from tests.chaos.engine.evidence import (
    Interruption,
    OneShot,
    check_gapless,
    check_once,
    check_one_shots,
)
from tests.chaos.engine.evidence_samples import FIRE, ID, JOB, ROW, SECOND
from tests.support.processes.process import Row, rfc3339
from tests.support.processes.receiver import Arrival
from tests.support.tables import table

LOST = {"number": 1, "http_status": None, "error_kind": "lost"}
KILL = Interruption(
    began_ns=(FIRE + 100) * 1_000_000,
    dead_ns=(FIRE + 101) * 1_000_000,
    over_ns=(FIRE + 2_000) * 1_000_000,
    in_hands={ID: replace(ROW, state="claimed", available_at=FIRE, attempts=[])},
)


def _call(after_ms: int, **changes: Any) -> Arrival:
    call = Arrival((FIRE + after_ms) * 1_000_000, ID, 1, "job", "once", rfc3339(FIRE), "/ok")
    return call._replace(**changes)


def test_what_is_right_passes() -> None:
    check_one_shots([JOB], [ROW], [_call(1)])
    counts = check_one_shots(
        [JOB], [replace(ROW, attempts=[LOST, SECOND])], [_call(1), _call(5_000)], [KILL]
    )
    assert (counts.repeats, counts.in_flight, counts.lost_attempts) == (1, 1, 1)


@table(
    ("job", "rows", "calls", "kills", "why"),
    {
        "a job was never run": (JOB, [], [], [], "without an execution"),
        "a job was run twice": (
            JOB,
            [ROW, replace(ROW, id="other")],
            [_call(1)],
            [],
            "two executions",
        ),
        "a recorded call never arrived": (JOB, [ROW], [], [], "never arrived"),
        "a repeat has no cause": (JOB, [ROW], [_call(1), _call(2)], [], "without a reason"),
        "a call belongs to no run": (
            JOB,
            [ROW],
            [_call(1), _call(2, execution_id="other")],
            [],
            "do not exist",
        ),
        "a call was lost without a kill": (
            JOB,
            [replace(ROW, state="failed", attempts=[LOST])],
            [_call(1)],
            [],
            "without a reason",
        ),
        "a run never ended": (JOB, [replace(ROW, state="pending")], [_call(1)], [], "pending"),
        "a run is missing from the history": (JOB, [ROW], [_call(1)], [KILL], "not in the history"),
        "a later kill is no excuse": (
            JOB,
            [replace(ROW, attempts=[LOST, SECOND])],
            [_call(1), _call(2)],
            [KILL],
            "not because its node was interrupted",
        ),
        "a kill does not excuse a forbidden repeat": (
            replace(JOB, at_most_once=True),
            [replace(ROW, attempts=[LOST, SECOND])],
            [_call(1), _call(5_000)],
            [KILL],
            "at most once, but repeated",
        ),
        "a lost call was not repeated": (
            JOB,
            [replace(ROW, state="failed", reason="lost", attempts=[LOST])],
            [_call(1)],
            [KILL],
            "failed",
        ),
    },
)
def test_each_breach_is_seen(
    job: OneShot,
    rows: Sequence[Row],
    calls: Sequence[Arrival],
    kills: Sequence[Interruption],
    why: str,
) -> None:
    with pytest.raises(AssertionError, match=why):
        check_one_shots([job], rows, calls, kills)


def test_gaps_are_seen() -> None:
    def at(second: int, **changes: Any) -> Row:
        return replace(ROW, fire_time=FIRE + second * 1_000, **changes)

    skipped = at(1, state="skipped", skipped_until=FIRE + 3_000, skipped_count=3)
    assert check_gapless([at(0), at(4), skipped], step=1_000, until=FIRE + 4_000) == 5
    for rows, until in (
        ([at(0), at(2)], None),
        ([at(0), at(0)], None),
        ([at(0), skipped, at(3)], None),
        ([at(0), replace(skipped, skipped_count=2), at(4)], None),
        ([at(0)], FIRE + 1_000),
    ):
        with pytest.raises(AssertionError):
            check_gapless(rows, step=1_000, until=until)


def test_repeats_and_silence_are_seen() -> None:
    check_once([ROW], [_call(1)])
    with pytest.raises(AssertionError):
        check_once([ROW], [_call(1), _call(2)])
    with pytest.raises(AssertionError):
        check_once([ROW], [])
