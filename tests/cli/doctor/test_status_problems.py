"""The problems that ``tocsin status`` prints."""

import pytest

from tocsin.cli.alerts.status import add_problem_rows, print_attention
from tocsin.cli.display.output import DetailView
from tocsin.domain.attention.codec import item_json
from tocsin.domain.attention.items import channel_item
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


def test_what_needs_attention_is_listed_with_its_errors_and_the_rest_is_counted(capsys):
    print_attention(
        {
            "items": [item_json(channel_item("ops", "no such host", 0)) | {"label": "failing"}],
            "total": 3,
        }
    )
    shown = "".join(capsys.readouterr())
    assert shown.count("NEEDS ATTENTION") == 1
    assert all(text in shown for text in ("channel ops", "failing", "no such host", "and 2 more"))
    assert "ago" not in shown
