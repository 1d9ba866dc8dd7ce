"""Recognizing a result that a node sends again."""

import pytest

from tests.support.build import NOW, attempt, execution, job
from tocsin.store.sql.claims.duplicate_results import is_already_recorded


@pytest.mark.parametrize(
    ("last", "expected"),
    [
        (attempt(2), True),
        (attempt(4), False),
        (attempt(2, node="node-b"), False),
        (attempt(2, started_at=NOW + 1), False),
    ],
)
def test_a_result_is_recognized_by_the_number_node_and_start_of_its_last_attempt(last, expected):
    row = execution(of := job(), attempts=(attempt(1), attempt(2), attempt(3)))

    assert is_already_recorded(row, execution(of, attempts=(attempt(1), last))) is expected
