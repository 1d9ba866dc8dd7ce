"""The declarations of the kinds of alert decide about incidents."""

import ast
import inspect

import pytest

from tocsin.domain.alerts.grouping import grouper, incident_choice, membership
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.kinds import ALERT_KINDS
from tocsin.domain.alerts.summaries import daily_summary, daily_summary_text
from tocsin.domain.attention import items, merging


@pytest.mark.parametrize(
    "module",
    [grouper, incident_choice, membership, daily_summary, daily_summary_text, items, merging],
)
def test_no_decision_about_incidents_compares_with_a_type_of_alert(module):
    assert set(ALERT_KINDS) == set(AlertType)
    tree = ast.parse(inspect.getsource(module))
    compared = [ast.unparse(node) for node in ast.walk(tree) if isinstance(node, ast.Compare)]
    assert [test for test in compared if "AlertType" in test] == []
