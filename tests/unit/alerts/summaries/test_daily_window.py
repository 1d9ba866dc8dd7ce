"""When the daily window of a status board is open. ``NOW`` is midnight on a Thursday."""

import pytest

from tests.support.build import DAY, NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import minute
from tests.support.tables import table
from tocsin.domain.alerts.summaries.daily_window import DAYS, DailyWindow


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("01:30-06:45", {"opens": 90, "closes": 405}),
        ("0:00 - 24:00", {"opens": 0, "closes": 0}),
        ("22:00-23:59", {"closes": 1_439}),
    ],
)
def test_a_window_is_read_as_minutes_since_midnight(text, expected):
    assert_fields(DailyWindow.parse(text), expected)


@pytest.mark.parametrize(
    ("text", "days", "message"),
    [
        ("00:00-24:01", ["mon"], "is invalid"),
        pytest.param("x" * 41, ["mon"], "^'x{40}' is invalid", id="long"),
        ("00:00-06:00", [], "days must"),
        ("00:00-06:00", ["mon", "all"], "days must"),
    ],
)
def test_a_window_past_midnight_or_without_valid_days_is_refused(text, days, message):
    with pytest.raises(ValueError, match=message):
        DailyWindow.parse(text, days=days)


@table(
    ("text", "days", "now", "expected"),
    {
        "it is closed before its opening": ("01:30-06:45", DAYS, minute(90) - 1, None),
        "the opening is included": ("01:30-06:45", DAYS, minute(90), (minute(90), minute(405))),
        "it is open to the end": ("01:30-06:45", DAYS, minute(405) - 1, (minute(90), minute(405))),
        "the closing is excluded": ("01:30-06:45", DAYS, minute(405), None),
        "a window across midnight belongs to the day on which it opens": (
            "22:00-02:00",
            ["Wednesday"],
            NOW,
            (minute(-120), minute(120)),
        ),
        "a night that begins later is not open yet": ("22:00-02:00", ["thu"], NOW, None),
        "a whole day opens at midnight": ("00:00-24:00", DAYS, NOW, (NOW, NOW + DAY)),
        "a whole day lasts to midnight": ("00:00-24:00", ["thu"], NOW + DAY - 1, (NOW, NOW + DAY)),
    },
)
def test_a_window_includes_its_opening_but_not_its_closing(text, days, now, expected):
    assert DailyWindow.parse(text, days=days).current_range(now) == expected
