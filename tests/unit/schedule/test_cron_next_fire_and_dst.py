"""Cron fire times across clock changes, and at the limits of time."""

from itertools import pairwise

import pytest

from tests.support.calls import count_calls
from tocsin.domain.instant import MAX_INSTANT, parse_instant
from tocsin.domain.schedule.cron_next_fire_and_dst import CronTimes, cron_times
from tocsin.domain.schedule.cron_syntax_and_day_rule import parse_cron
from tocsin.domain.schedule.zones import format_local_time, zone_offsets


def fires(expression: str, zone: str, after: str, count: int) -> list[str]:
    """The next fire times in local time, each asked of a fresh object that remembers nothing."""
    found = []
    instant = parse_instant(after)
    for _ in range(count):
        following = CronTimes(parse_cron(expression), zone_offsets(zone)).next_after(instant)
        if following is None:
            break
        found.append(format_local_time(following, zone))
        instant = following
    return found


def test_a_time_that_only_exists_while_clocks_skip_it_never_fires_within_bounded_work() -> None:
    # In Berlin the clocks skip 02:30 on the last Sunday of March, every year.
    times = cron_times("*/30 2 * MAR SUNL", "Europe/Berlin")
    start = parse_instant("2026-01-01T00:00:00Z")
    assert times.next_after(start) is None
    assert count_calls(lambda: times.next_after(start)) < 50_000


class TestClockChangeForward:
    """Berlin, 2026-03-29: 02:00 to 03:00 does not exist."""

    zone, before = "Europe/Berlin", "2026-03-28T12:00:00Z"

    def test_a_skipped_time_of_day_fires_at_the_change(self) -> None:
        assert fires("30 2 * * *", self.zone, self.before, 2) == [
            "2026-03-29T03:00:00+02:00",
            "2026-03-30T02:30:00+02:00",
        ]

    def test_several_skipped_times_of_day_fire_once(self) -> None:
        assert fires("0,15,45 2,3 * * *", self.zone, self.before, 3) == [
            "2026-03-29T03:00:00+02:00",
            "2026-03-29T03:15:00+02:00",
            "2026-03-29T03:45:00+02:00",
        ]

    def test_steps_of_minutes_or_hours_follow_the_clock(self) -> None:
        assert fires("*/30 * * * *", self.zone, "2026-03-29T00:00:00Z", 3) == [
            "2026-03-29T01:30:00+01:00",
            "2026-03-29T03:00:00+02:00",
            "2026-03-29T03:30:00+02:00",
        ]
        assert fires("15 */2 * * *", self.zone, self.before, 7)[-2:] == [
            "2026-03-29T00:15:00+01:00",
            "2026-03-29T04:15:00+02:00",
        ]

    def test_with_seconds_a_skipped_time_of_day_fires_at_the_change(self) -> None:
        assert fires("15 30 2 * * *", self.zone, self.before, 2) == [
            "2026-03-29T03:00:00+02:00",
            "2026-03-30T02:30:15+02:00",
        ]


class TestClockChangeBack:
    """Berlin, 2026-10-25: 02:00 to 03:00 happens twice."""

    zone, before = "Europe/Berlin", "2026-10-24T12:00:00Z"

    def test_a_repeated_time_of_day_fires_the_first_time_only(self) -> None:
        assert fires("30 2 * * *", self.zone, self.before, 2) == [
            "2026-10-25T02:30:00+02:00",
            "2026-10-26T02:30:00+01:00",
        ]

    def test_a_time_of_day_does_not_fire_again_within_the_repeated_hour(self) -> None:
        # cronsim answers 02:30+02:00 here, which lies before the question.
        assert fires("30 2 * * *", self.zone, "2026-10-25T01:10:00Z", 1) == [
            "2026-10-26T02:30:00+01:00"
        ]

    def test_steps_of_minutes_or_hours_follow_the_clock(self) -> None:
        assert fires("*/30 * * * *", self.zone, "2026-10-25T00:00:00Z", 4) == [
            "2026-10-25T02:30:00+02:00",
            "2026-10-25T02:00:00+01:00",
            "2026-10-25T02:30:00+01:00",
            "2026-10-25T03:00:00+01:00",
        ]

    def test_with_seconds_a_repeated_time_of_day_fires_once(self) -> None:
        assert fires("0 30 2 * * *", self.zone, self.before, 2) == [
            "2026-10-25T02:30:00+02:00",
            "2026-10-26T02:30:00+01:00",
        ]

    @pytest.mark.parametrize("hours", ["0/1", "0-23", "*"])
    def test_with_seconds_all_hours_follow_the_clock(self, hours: str) -> None:
        assert fires(f"0 0/5 {hours} * * *", self.zone, "2026-10-25T00:50:00Z", 2) == [
            "2026-10-25T02:55:00+02:00",
            "2026-10-25T02:00:00+01:00",
        ]


class TestOddZones:
    def test_fire_times_follow_the_half_hour_change_of_lord_howe(self) -> None:
        zone = "Australia/Lord_Howe"
        assert fires("15 2 * * *", zone, "2026-10-03T12:00:00Z", 2) == [
            "2026-10-04T02:30:00+11:00",
            "2026-10-05T02:15:00+11:00",
        ]
        assert fires("45 1 * * *", zone, "2026-04-04T12:00:00Z", 2) == [
            "2026-04-05T01:45:00+11:00",
            "2026-04-06T01:45:00+10:30",
        ]
        # cronsim begins at 08:30 that day.
        assert fires("* 8 * * *", zone, "2026-04-04T12:00:00Z", 1) == ["2026-04-05T08:00:00+10:30"]

    def test_fire_times_follow_the_skipped_day_of_samoa(self) -> None:
        assert fires("0 12 * * *", "Pacific/Apia", "2011-12-29T12:00:00Z", 3) == [
            "2011-12-29T12:00:00-10:00",
            "2011-12-31T00:00:00+14:00",
            "2011-12-31T12:00:00+14:00",
        ]
        assert fires("0 */12 * * *", "Pacific/Apia", "2011-12-29T12:00:00Z", 2) == [
            "2011-12-29T12:00:00-10:00",
            "2011-12-31T00:00:00+14:00",
        ]

    def test_a_skipped_midnight_fires_at_the_change(self) -> None:
        # Cairo, 2026-04-24: 00:00 to 01:00 does not exist.
        assert fires("0 0 * * *", "Africa/Cairo", "2026-04-23T12:00:00Z", 2) == [
            "2026-04-24T01:00:00+03:00",
            "2026-04-25T00:00:00+03:00",
        ]
        assert fires("* 0 24 4 *", "Africa/Cairo", "2026-04-23T12:00:00Z", 1) == [
            "2027-04-24T00:00:00+02:00"
        ]

    def test_fire_times_follow_the_quarter_hour_change_of_kathmandu(self) -> None:
        assert fires("*/5 * * * *", "Asia/Kathmandu", "1985-12-31T18:25:00Z", 2) == [
            "1986-01-01T00:15:00+05:45",
            "1986-01-01T00:20:00+05:45",
        ]


class TestTheEndsOfTime:
    def test_nothing_fires_before_1970(self) -> None:
        for instant in (-1, -1_000, -(10**15), -(10**40)):
            found = cron_times("*/5 * * * *", "America/New_York").next_after(instant)
            assert found == 0
        assert fires("0 19 31 12 *", "America/New_York", "1970-01-01T00:00:00Z", 1) == [
            "1970-12-31T19:00:00-05:00"
        ]

    @pytest.mark.parametrize("zone", ["UTC", "Pacific/Kiritimati", "America/New_York"])
    def test_nothing_fires_after_9999(self, zone: str) -> None:
        times = cron_times("* * * * *", zone)
        last = times.next_after(MAX_INSTANT - 60_000)
        assert last == parse_instant("9999-12-31T23:59:00Z")
        for instant in (last, MAX_INSTANT, MAX_INSTANT + 1, 10**40):
            assert times.next_after(instant) is None
        assert cron_times("0 0 1 1 *", zone).next_after(MAX_INSTANT - 86_400_000) is None

    def test_the_rules_of_a_zone_go_on_into_the_far_future(self) -> None:
        assert fires("0 12 1 1,7 *", "Europe/Berlin", "9000-02-01T00:00:00Z", 2) == [
            "9000-07-01T12:00:00+02:00",
            "9001-01-01T12:00:00+01:00",
        ]


def test_caching_does_not_change_fire_times() -> None:
    """Jobs that share an expression ask in any order and get what a fresh object says."""
    times = CronTimes(parse_cron("*/10 2 * * *"), zone_offsets("Europe/Berlin"))
    start = parse_instant("2026-03-27T00:00:00Z")
    asked = [start + minutes * 60_000 for minutes in range(0, 4_000, 7)]
    for instant in [*asked, *reversed(asked), *asked[::3], *asked[::-5]]:
        fresh = CronTimes(parse_cron("*/10 2 * * *"), zone_offsets("Europe/Berlin"))
        expected = fresh.next_after(instant)
        assert times.next_after(instant) == expected
        assert expected is not None
        assert times.next_after(expected) == fresh.next_after(expected)


def test_a_year_of_minutes_has_each_minute_once() -> None:
    times = cron_times("*/15 * * * *", "Europe/Berlin")
    instant = parse_instant("2026-01-01T00:00:00Z")
    found = [instant]
    while found[-1] < parse_instant("2026-12-31T00:00:00Z"):
        following = times.next_after(found[-1])
        assert following is not None
        found.append(following)
    assert {later - earlier for earlier, later in pairwise(found)} == {15 * 60_000}
