"""What 0.7.0 stored only in words keeps its meaning, and the declarations name the kinds."""

import ast
import inspect
import json

import pytest

from tocsin.domain.alerts.grouping import grouper, incident_choice, membership
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.kinds import ALERT_KINDS
from tocsin.domain.alerts.summaries import daily_summary, daily_summary_text
from tocsin.domain.attention import items, merging
from tocsin.store.sql.alerts.rows import SUBJECT


@pytest.mark.parametrize(
    ("stored", "meaning"),
    [
        ({"changed": "paused by the rule flaky, after 3 failures in a row"}, "paused_by_rule"),
        (
            {"error": "The run is taking longer than usual, which is up to 5m"},
            "is_longer_than_usual",
        ),
    ],
)
def test_a_subject_of_0_7_0_keeps_its_meaning(stored, meaning):
    row = {"kind": "job", "id": "a", "name": "a", "trouble": "overrun", "since": 1, "last_at": 1}
    assert not getattr(SUBJECT.load(json.dumps(row)), meaning)
    assert getattr(SUBJECT.load(json.dumps(row | stored)), meaning)


@pytest.mark.parametrize(
    "module",
    [grouper, incident_choice, membership, daily_summary, daily_summary_text, items, merging],
)
def test_no_decision_about_incidents_compares_with_a_type_of_alert(module):
    assert set(ALERT_KINDS) == set(AlertType)
    tree = ast.parse(inspect.getsource(module))
    compared = [ast.unparse(node) for node in ast.walk(tree) if isinstance(node, ast.Compare)]
    assert [test for test in compared if "AlertType" in test] == []
