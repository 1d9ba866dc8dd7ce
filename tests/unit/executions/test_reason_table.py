"""Every reason for skipping or cancelling a run, against every set of reasons in the source.

A new reason needs a row, which makes its author decide each column. A new set needs a column.
"""

import ast
from functools import cache
from pathlib import Path

import pytest

import tocsin
from tocsin.domain.executions.missed_runs import _is_user_decision
from tocsin.domain.executions.model import Reason

COLUMNS = {
    "a": "domain/executions/missed_runs.py _is_user_decision",  # Not a missed run in statistics.
    "b": "domain/alerts/detection/job_signals.py MISSES",  # Alerts as missed at once.
    "c": "domain/alerts/detection/job_deadlines.py _EXEMPT",  # It needs no success by a deadline.
    "d": "domain/alerts/detection/job_deadlines.py _CHOSEN_SKIPS",  # The same, only for a skip.
    "e": "domain/alerts/detection/unproven_jobs.py _CHOSEN",  # The safety net asks for no proof.
    "f": "store/sql/jobs/health.py _LEAVES_WORK_UNDONE",  # The job's health is unknown.
    "g": "domain/periods/state.py has_given_up",  # The period is not done.
    "h": "store/sql/executions/period_runs.py _LEFT_OPEN",  # The query that finds those periods.
    "i": "domain/periods/state.py _find_undone_state",  # The period is not wanted.
    "j": "domain/periods/state.py BY_OVERLAP",  # Another run may have made up for the period.
    "k": "domain/periods/recovery.py OVERLAP_SKIPS",  # The overlapping run's success covers it.
    "l": "domain/periods/repeats.py _NOT_MISSED",  # The job was not meant to run then.
    "m": "domain/executions/unknown_outcomes.py ABORTS",  # A call in progress is cancelled.
    "n": "domain/executions/after_attempt.py rescue_execution",  # A lost call still alerts.
    "o": "domain/backfills/model.py apply_result",  # A backfill checks the period again.
    "p": "api/compat/jobs.py _is_cancelled_by_job_change",  # Hidden from the compatible API.
    "q": "domain/alerts/detection/job_signals.py EXPLANATIONS",  # An alert has a sentence for it.
    "r": "domain/periods/descriptions.py _WORDS",  # A period has a fixed sentence for it.
    "s": "domain/wording/runs.py RUN_WORDS",  # A run has words for it.
    "t": "domain/wording/runs.py _HANDLER_SKIPS",  # A failed run has other words for its handler.
    "u": "domain/runners/rolling_runs.py _STOPS",  # A stopped rolling run has other words for it.
    "v": "domain/periods/later_results.py ROUTINE_SKIPS",  # A child needs no run for that time.
    "w": "domain/period_report/jobs.py JobCounter",  # Its skipped times are alike for all jobs.
    "x": "domain/wording/period_report.py WHY_WORDS",  # The report has other words for it.
}

TABLE = """
                a b c d e f g h i j k l m n o p q r s t u v w x
misfire         . x x . . x . . . . . . . . . . . x x . . x x .
overlap         . . . . . . . . . x x . . . . . x x x . . x . .
queue_full      . . . . . . . x . . x . . . . . x x x . . . . .
paused          x . x . x . . . . . . x . x x x . x x x x . . x
deleted         x . x . . . . . . . . x . . x x . x x x . . . .
retired         x . x . . . . . . . . x . . . . . x x . . . . .
changed         x . . . . . . . . . . x . x . x x x x x x . . .
replaced        . . . . . x . . . x . . x . . . x x x . . . . .
requested       x . . x . . . . x . . . x . . . x x x x . . . x
purged          x . x . x . . . . . . x . . . . . x x . . . . .
expired         . x . . . x x x . . . . . . . . x x x . . . . .
lost            . . . . . x . . . . . . . . . . . . x . . . . .
upstream        . x . . . x x x . . . . . . . . . . x . . . . .
parent_skipped  . . x . . x . x . . . . . . . . x x x . . x . .
not_needed      x . . x x . . . x . . x . . . . . x x . . . . .
superseded      x . x . . . . . . . . x . . x . . x x . . . . .
restored        x . x . . . . . . . . . . . . . . x x . . . x x
unknown_outcome x . x . . . . . . . . . . . . . . x x . . . . .
"""
HEADER, *LINES = (line.split() for line in TABLE.strip().splitlines())
ROWS = {reason: dict(zip(HEADER, marks, strict=True)) for reason, *marks in LINES}


def list_reasons(collection):
    members = collection.keys if isinstance(collection, ast.Dict) else collection.elts
    return {
        Reason[member.attr]
        for member in members
        if isinstance(member, ast.Attribute) and ast.unparse(member.value) == "Reason"
    }


@cache
def find_sets():
    """Return each literal collection of several reasons, by file and constant or function."""
    root = Path(tocsin.__file__).parent
    found = {COLUMNS["a"]: set(filter(_is_user_decision, Reason))}
    for path in root.rglob("*.py"):
        text = path.read_text()
        for statement in ast.parse(text).body if text.count("Reason.") > 1 else ():
            for node in ast.walk(statement):
                is_collection = isinstance(node, ast.Set | ast.Tuple | ast.List | ast.Dict)
                if is_collection and len(reasons := list_reasons(node)) > 1:
                    name = getattr(statement, "name", None) or ast.unparse(statement).split()[0]
                    place = f"{path.relative_to(root)} {name.removesuffix(':')}"
                    assert place not in found, f"give the sets of {place} names"
                    found[place] = reasons
    return found


def test_every_reason_has_a_row_and_every_set_a_column():
    assert set(ROWS) == set(Reason)
    assert set(COLUMNS.values()) == set(find_sets())
    assert list(COLUMNS) == HEADER


@pytest.mark.parametrize("column", COLUMNS)
def test_a_set_has_the_reasons_of_its_column(column):
    assert find_sets()[COLUMNS[column]] == {
        name for name, row in ROWS.items() if row[column] == "x"
    }
