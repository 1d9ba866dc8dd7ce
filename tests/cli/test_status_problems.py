"""The problems that ``tocsin status`` prints."""

import pytest

from tocsin.cli.alerts.status import add_problem_rows
from tocsin.cli.display.output import DetailView
from tocsin.domain.components.saturation import Usage, describe_saturation

FIELDS = ("kind", "component", "name", "critical", "cause", "remedy")


@pytest.mark.parametrize("namespaces", [["default"], ["bank", "shop"]])
def test_a_saturated_node_has_a_remedy_for_the_operator_and_one_for_the_teams(capsys, namespaces):
    found = describe_saturation("a", 7_000, namespaces, Usage(0, 0, 1), scales_out=False)
    problems = [{field: getattr(one, field) for field in FIELDS} for one in found]
    table = DetailView()
    add_problem_rows(table, {"problems": problems, "problem_count": len(problems)})
    table.print()
    shown = capsys.readouterr().out
    assert shown.count("Remedy: Raise TOCSIN_MAX_IN_FLIGHT") == 1
    assert shown.count("Remedy: Run its jobs less often") == 1
