import contextlib
import math
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.scale import examples
from tocsin.domain.duration import (
    MAX_DURATION,
    NoFixedLengthError,
    format_duration,
    parse_duration,
)


@pytest.mark.parametrize(
    ("value", "duration"),
    [
        ("30s", 30_000),
        ("1h30m", 5_400_000),
        ("1h 30m", 5_400_000),
        (" 5m ", 300_000),
        ("500ms", 500),
        ("1.5s", 1_500),
        ("0.25h", 900_000),
        ("2d", 172_800_000),
        ("1w", 604_800_000),
        ("1w2d3h4m5s6ms", 788_645_006),
        ("30S", 30_000),
        ("1H", 3_600_000),
        ("1H30M", 5_400_000),
        ("5M30S", 330_000),
        ("500MS", 500),
        ("PT30S", 30_000),
        ("P1DT2H", 93_600_000),
        ("PT0.5S", 500),
        ("PT1,5S", 1_500),
        ("P2W", 1_209_600_000),
        ("pt1m", 60_000),
        ("5 minutes", 300_000),
        ("5 min", 300_000),
        ("5mins", 300_000),
        ("1 Hour 30 Minutes", 5_400_000),
        ("2 h", 7_200_000),
        ("1 day", 86_400_000),
        ("250 ms", 250),
        ("0s", 0),
        ("0", 0),
        ("90", 90_000),
        ("0.5", 500),
        (90, 90_000),
        (0, 0),
        (1.5, 1_500),
        (0.1 + 0.2, 300),
        ("36525d", MAX_DURATION),
    ],
)
def test_valid_durations_are_parsed(value: str | float, duration: int) -> None:
    assert parse_duration(value) == duration


@pytest.mark.parametrize(
    ("value", "reason"),
    [
        ("", "a number of seconds"),
        ("soon", "a number of seconds"),
        ("30 x", "a number of seconds"),
        ("-5s", "a number of seconds"),
        ("30m1h", "a number of seconds"),
        ("1h1h", "a number of seconds"),
        ("1e3", "a number of seconds"),
        ("P", "a number of seconds"),
        ("PT", "a number of seconds"),
        ("P1DT", "a number of seconds"),
        ("٣s", "a number of seconds"),
        (math.nan, "a number of seconds"),
        (math.inf, "a number of seconds"),
        (True, "a number of seconds"),
        (None, "a number of seconds"),
        ([30], "a number of seconds"),
        ("P1M", "no fixed length"),
        ("5 M", "minutes or months"),
        ("1 month", "no fixed length"),
        ("5 milliseconds 3", "a number of seconds"),
        ("P1Y2M3D", "no fixed length"),
        ("P1Y", "no fixed length"),
        ("0.0001s", "whole number of milliseconds"),
        ("0.5ms", "whole number of milliseconds"),
        (-1, "out of range"),
        (-0.5, "out of range"),
        ("36526d", "out of range"),
        (1e300, "out of range"),
        (10**400, "out of range"),
        ("9" * 60, "out of range"),
        ("9" * 100, "too long"),
    ],
)
def test_an_invalid_duration_is_rejected_with_the_accepted_forms(value: Any, reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        parse_duration(value)


@pytest.mark.parametrize(
    ("text", "minutes", "months"),
    [("1M", "1m", "30d"), (" 6M ", "6m", "180d"), ("1.5M", "1.5m", "45d"), ("0,1M", "0,1m", "3d")],
)
def test_a_lone_m_says_how_to_write_minutes_and_months(
    text: str, minutes: str, months: str
) -> None:
    with pytest.raises(NoFixedLengthError) as caught:
        parse_duration(text)
    assert str(caught.value) == (
        f"{text!r} may mean minutes or months: write {minutes} for minutes, and months, which have "
        f"no fixed length, in days: {months}"
    )
    assert parse_duration(months) == 43_200 * parse_duration(minutes)


@pytest.mark.parametrize(
    ("duration", "text"),
    [
        (0, "0s"),
        (1, "1ms"),
        (1_500, "1s500ms"),
        (30_000, "30s"),
        (5_400_000, "1h30m"),
        (604_800_000, "7d"),
        (90_061_001, "1d1h1m1s1ms"),
    ],
)
def test_durations_are_formatted_with_units(duration: int, text: str) -> None:
    assert format_duration(duration) == text


def test_a_negative_duration_is_not_written() -> None:
    with pytest.raises(ValueError, match="must not be negative"):
        format_duration(-1)


@given(st.integers(0, MAX_DURATION))
@examples(300)
def test_a_formatted_duration_parses_to_the_same_value(duration: int) -> None:
    assert parse_duration(format_duration(duration)) == duration


@given(st.integers(0, MAX_DURATION // 1_000))
@examples(200)
def test_a_number_is_seconds(seconds: int) -> None:
    assert parse_duration(seconds) == parse_duration(str(seconds)) == seconds * 1_000
    assert parse_duration(float(seconds)) == seconds * 1_000
    assert parse_duration(f"PT{seconds}S") == seconds * 1_000


@given(st.text(max_size=80) | st.text("0123456789wdhmsPT.,- ", max_size=12) | st.floats())
@examples(500)
def test_garbage_raises_nothing_but_value_error(value: str | float) -> None:
    with contextlib.suppress(ValueError):
        assert 0 <= parse_duration(value) <= MAX_DURATION
