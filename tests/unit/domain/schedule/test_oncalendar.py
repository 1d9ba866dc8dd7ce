"""Steps and lines of ``OnCalendar`` expressions."""

import pytest

from tests.unit.domain.schedule.office import at, schedule
from tocsin.domain.errors import InvalidInput


@pytest.mark.parametrize(
    ("expression", "days"),
    [
        ("*-*-5..10/2 07:00", [5, 7, 9]),
        ("*-*-5..5/2 07:00", [5]),
        ("*-*~1..4/2 07:00", [28, 30]),
        ("*-*-5 07:00\n \n*-*-9 07:00", [5, 9]),
    ],
)
def test_an_expression_selects_its_days_of_april(expression, days):
    times = schedule(expression).between(at("04-01T00:00"), at("05-01T00:00"))
    assert list(times) == [at(f"04-{day:02}T07:00") for day in days]


def test_a_step_beyond_the_start_of_the_month_is_refused():
    with pytest.raises(InvalidInput, match="too large"):
        schedule("*-*~2/5 07:00")
