"""Instants and lengths of time as people write and read them."""

from zoneinfo import ZoneInfo

import pytest

from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.common.times import (
    format_elapsed,
    format_in_zone,
    format_relative_time,
    format_time_span,
    load_zone,
    now_ms,
    parse_user_time,
)
from tocsin.cli.jobs.definition import parse_past_time_option
from tocsin.domain.instant import format_instant, parse_instant

NOW = parse_instant("2026-11-21T01:00:00Z")
BERLIN = ZoneInfo("Europe/Berlin")


@pytest.mark.parametrize(
    ("text", "instant"),
    [
        ("now", "2026-11-21T01:00:00Z"),
        ("in 15m", "2026-11-21T01:15:00Z"),
        ("In 1h30m", "2026-11-21T02:30:00Z"),
        ("+90", "2026-11-21T01:01:30Z"),
        ("03:00", "2026-11-21T02:00:00Z"),
        ("02:00", "2026-11-22T01:00:00Z"),  # just now is not the next one
        ("1:30:15", "2026-11-22T00:30:15Z"),
        ("2026-12-24", "2026-12-23T23:00:00Z"),
        ("2026-12-24 18:00", "2026-12-24T17:00:00Z"),
        ("2026-12-24T18:00:30", "2026-12-24T17:00:30Z"),
        ("2026-07-01 12:00", "2026-07-01T10:00:00Z"),
        ("2026-12-24T18:00:00Z", "2026-12-24T18:00:00Z"),
        (" 2026-12-24T18:00:00-05:00 ", "2026-12-24T23:00:00Z"),
    ],
)
def test_common_ways_to_write_an_instant_are_parsed(text: str, instant: str) -> None:
    assert format_instant(parse_user_time(text, now=NOW, zone=BERLIN)) == instant


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("tomorrow", "is not an instant such as"),
        ("25:00", "no such date or time"),
        ("2026-02-30", "no such date or time"),
        ("in a while", "expected a duration"),
        ("2027-03-28 02:30", "does not exist in Europe/Berlin: the clocks go forward"),
        ("2027-10-31 02:30", "happens twice in Europe/Berlin: add an offset"),
        ("", "is not an instant such as"),
    ],
)
def test_an_invalid_instant_is_refused_with_the_reason(text: str, reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        parse_user_time(text, now=NOW, zone=BERLIN)


def test_a_time_zone_that_does_not_exist_is_refused() -> None:
    assert load_zone(None) is None
    for name in ("Europe/Atlantis", "../etc/passwd", "", "Europe"):
        with pytest.raises(ValueError, match="is an unknown time zone"):
            load_zone(name)
    with pytest.raises(ValueError, match="Always 2 h ahead of UTC is Etc/GMT-2"):
        load_zone("GMT+2")


def test_a_duration_is_counted_back_where_the_past_is_asked_for() -> None:
    before = now_ms()
    text = parse_past_time_option("--since", "1h")
    assert text is not None
    assert before - 1_000 < parse_instant(text) + 3_600_000 <= now_ms()
    assert parse_past_time_option("--since", "2026-11-21T01:00:00Z") == "2026-11-21T01:00:00Z"
    with pytest.raises(CommandFailed, match="--since: 'yesterday' is not an instant"):
        parse_past_time_option("--since", "yesterday")
    with pytest.raises(CommandFailed, match="--since: '1M' may mean minutes or months"):
        parse_past_time_option("--since", "1M")


@pytest.mark.parametrize(
    ("ms", "text"),
    [
        (0, "0s"),
        (999, "0s"),
        (59_999, "59s"),
        (60_000, "1m"),
        (3_661_000, "1h 1m"),
        (36_000_000, "10h"),
        (2 * 86_400_000 + 3_600_000, "2d 1h"),
        (-90_000, "1m"),
        (400 * 86_400_000, "400d"),
    ],
)
def test_a_time_span_is_formatted_compactly(ms: int, text: str) -> None:
    assert format_time_span(ms) == text


def test_relative_times_are_formatted_as_past_or_future() -> None:
    assert format_relative_time("2026-11-21T01:05:00Z", NOW) == "in 5m"
    assert format_relative_time("2026-11-21T00:55:00Z", NOW) == "5m ago"
    assert format_relative_time("2026-11-21T01:00:00.400Z", NOW) == "now"
    assert format_relative_time(None, NOW) == ""


def test_an_instant_is_formatted_in_its_time_zone() -> None:
    assert format_in_zone("2026-12-24T18:00:00Z", BERLIN) == "Thu 2026-12-24 19:00:00 CET"
    assert format_in_zone("2026-07-01T10:00:00.250Z", BERLIN) == "Wed 2026-07-01 12:00:00 CEST"


@pytest.mark.parametrize(
    ("ms", "text"),
    [(None, ""), (0.84, "0.8 ms"), (12.3, "12 ms"), (1_254.0, "1.25 s"), (200_000, "3m 20s")],
)
def test_elapsed_time_is_formatted_with_its_unit(ms: float | None, text: str) -> None:
    assert format_elapsed(ms) == text
