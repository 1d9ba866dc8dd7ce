"""Which of a job's scheduled times lack proof, and when there are too many."""

from dataclasses import replace

import pytest

from tests.support import build
from tests.support.alerts.activity import JOB, activity, ended
from tests.support.build import DAY, MINUTE, NOW, SECOND, every
from tests.support.fields import assert_fields
from tests.support.monitors.states import minute
from tests.support.tables import table
from tocsin.domain.alerts.detection.unproven_jobs import ProofHistory, check_proof, lacks_proof
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.executions.model import Reason, State, TriggerKind
from tocsin.domain.monitors.state import Outage


def failed(number, **fields):
    return ended(number, State.FAILED, **fields)


def skipped(number, reason=Reason.MISFIRE, **fields):
    return ended(number, State.SKIPPED, reason=reason, **fields)


TWO = [failed(1), failed(2)]
THREE = [*TWO, failed(3)]
END = minute(3) + SECOND


@pytest.mark.parametrize(
    ("run", "expected"),
    [
        (failed(1), True),
        (skipped(1), True),
        (ended(1, State.SUCCEEDED), False),
        (failed(1, trigger=TriggerKind.MANUAL), False),
        (replace(skipped(1), finished_at=minute(1)), True),
        (replace(skipped(1), finished_at=minute(1) - 1), False),
        (skipped(1, Reason.RESTORED), False),
        (skipped(1, Reason.REQUESTED), False),
        (skipped(1, Reason.PAUSED), False),
        (ended(1, State.CANCELLED, reason=Reason.REQUESTED), True),
    ],
)
def test_a_due_scheduled_run_lacks_proof_unless_it_succeeded_or_was_skipped_by_choice(
    run, expected
):
    assert lacks_proof(run) is expected


@table(
    ("runs", "facts", "now", "expected", "check_at"),
    {
        "without runs nothing lacks proof": ([], {}, END, None, None),
        "two times are too few": (TWO, {}, END, None, None),
        "the third time warns": (THREE, {}, END, {"count": 3, "since": minute(1), "at": END}, None),
        "the third counts only at its deadline": (THREE, {}, END - 1, None, END),
        "future times do not count": ([*THREE, failed(4), failed(5)], {}, END, {"at": END}, None),
        "a rule can tolerate more": (THREE, {"rule": Rule(failures=4)}, END, None, None),
        "a warning that was closed at the last run's end stays closed": (
            THREE,
            {"dismissed_at": END},
            END,
            None,
            None,
        ),
        "a warning that was closed later stays closed too": (
            THREE,
            {"dismissed_at": END + 1},
            END,
            None,
            None,
        ),
        "a run after the close warns": (THREE, {"dismissed_at": END - 1}, END, {"count": 3}, None),
        "a success before the three times does not prove them": (
            [ended(0, State.SUCCEEDED), *THREE],
            {},
            END,
            {"count": 3},
            None,
        ),
        "a success restarts the count": ([ended(1, State.SUCCEEDED), *THREE], {}, END, None, None),
        "a person's skip restarts the count like a success": (
            [*THREE, skipped(4, Reason.REQUESTED)],
            {},
            END,
            None,
            None,
        ),
        "a backfill is no proof": (
            [*THREE, ended(4, State.SUCCEEDED, trigger=TriggerKind.BACKFILL)],
            {},
            END,
            {"count": 3},
            None,
        ),
        "skips get a grace period": ([skipped(3, skipped_count=3)], {}, END, None, END + MINUTE),
        "each time of a skipped range counts": (
            [skipped(3, skipped_count=3)],
            {},
            minute(9),
            {"count": 3},
            None,
        ),
        "a closed warning about a range stays closed": (
            [skipped(3, skipped_count=3)],
            {"dismissed_at": END},
            minute(9),
            None,
            None,
        ),
        "a lost period's own alert comes first": (
            [*TWO, skipped(3, Reason.EXPIRED)],
            {},
            END,
            None,
            END + 153 * SECOND,
        ),
        "a run in progress may make up for a skip": (
            [*TWO, skipped(3)],
            {"unfinished": [build.execution(JOB, END)]},
            minute(5),
            None,
            None,
        ),
        "a run that is due later excuses no skip": (
            [*TWO, skipped(3)],
            {"unfinished": [build.execution(JOB, END + 1)]},
            minute(5),
            {"count": 3},
            None,
        ),
        "an earlier run within its limit excuses a skip": (
            [*TWO, skipped(3)],
            {"unfinished": [build.execution(JOB, minute(2))]},
            minute(5),
            None,
            None,
        ),
        "an overdue run counts": (
            TWO,
            {"unfinished": [build.execution(JOB, minute(3))]},
            minute(8),
            {"at": minute(8)},
            None,
        ),
        "a run within its limit does not count": (
            TWO,
            {"unfinished": [build.execution(JOB, minute(3))]},
            minute(8) - 1,
            None,
            None,
        ),
        "a run that waits for a pool does not count": (
            TWO,
            {"unfinished": [build.execution(JOB, minute(3), available_at=None)]},
            minute(9),
            None,
            None,
        ),
        "an overdue run whose time has proof does not count": (
            [ended(0, State.SUCCEEDED), *TWO],
            {"unfinished": [build.execution(JOB)]},
            minute(9),
            None,
            None,
        ),
        "an overlap counts only behind an overdue run": (
            TWO,
            {"recent": [skipped(3, Reason.OVERLAP)]},
            minute(30),
            None,
            None,
        ),
        "overlaps count from the overdue run's deadline": (
            [],
            {
                "unfinished": [build.execution(JOB)],
                "recent": [skipped(number, Reason.OVERLAP) for number in (7, 6, 5, 4)]
                + [skipped(8)],
            },
            minute(30),
            {"count": 3},
            None,
        ),
        "all times that one edit removes count as one": (
            [replace(skipped(number, Reason.CHANGED), finished_at=END) for number in (1, 2, 3)],
            {},
            minute(30),
            None,
            None,
        ),
        "a time that an edit removes still counts": (
            [*TWO, skipped(3, Reason.CHANGED)],
            {},
            minute(30),
            {"count": 3},
            None,
        ),
    },
)
def test_three_times_since_the_last_proof_warn_once_their_deadlines_have_passed(
    runs, facts, now, expected, check_at
):
    signal, next_check = check_proof(
        JOB, activity(**facts), ProofHistory(runs=runs, outages=()), now
    )
    assert_fields(signal, expected)
    assert next_check == check_at


@pytest.mark.parametrize(
    ("start", "end", "is_excused"),
    [
        (END, minute(9), True),
        (END + 1, minute(9), False),
        (NOW, minute(3), True),
        (NOW, minute(3) - 1, False),
        (NOW, minute(9), True),
    ],
)
def test_a_run_that_an_outage_overlaps_is_not_counted(start, end, is_excused):
    history = ProofHistory(runs=[*TWO, skipped(3)], outages=[Outage(start=start, end=end)])
    assert (check_proof(JOB, activity(), history, minute(30))[0] is None) is is_excused


@pytest.mark.parametrize(
    ("run", "error"),
    [
        (
            failed(0, attempts=(build.failed_attempt(error="first"), build.failed_attempt(2))),
            "failed: answered 503",
        ),
        (skipped(0), "was skipped: misfire"),
        (ended(0, State.CANCELLED, reason=Reason.REQUESTED), "did not end: the run was cancelled"),
        (skipped(0, Reason.CHANGED), None),
    ],
)
def test_one_weekly_run_without_proof_warns_unless_an_edit_has_removed_it(run, error):
    signal, _ = check_proof(
        build.job("sync", every(7 * DAY)),
        activity(),
        ProofHistory(runs=[run], outages=()),
        minute(30),
    )
    assert_fields(signal, error and {"error": f"The last scheduled run {error}"})
