"""Steps and lines of ``OnCalendar`` expressions."""

from datetime import UTC, datetime

import pytest

from tests.unit.schedule.office import at, schedule
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import DAY
from tocsin.domain.schedule.oncalendar import calendar_times, parse_calendar_line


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


def test_a_line_for_one_date_fires_at_its_end_in_the_west_and_is_then_no_longer_searched():
    times = calendar_times("2026-04-30 23:59", "Pacific/Pago_Pago")
    fire = int(datetime(2026, 5, 1, 10, 59, tzinfo=UTC).timestamp()) * 1_000
    assert times.next_after(fire - 1) == fire
    assert fire + DAY not in parse_calendar_line("2026-04-30 23:59").span
