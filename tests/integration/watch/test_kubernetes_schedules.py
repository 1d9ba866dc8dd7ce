"""A year of translated schedules, against the Go library that Kubernetes uses."""

from datetime import UTC, datetime
from itertools import product
from zoneinfo import ZoneInfo

import pytest

from tests.support.schedule.library_times import kubernetes_millis
from tocsin.cli.watch.kubernetes.objects import translate_schedule
from tocsin.domain.instant import DAY, parse_instant
from tocsin.domain.monitors.due_times import next_due_time
from tocsin.domain.monitors.model import MonitorSpec
from tocsin.domain.schedule import parse_schedule

START, END = parse_instant("2027-01-01T00:00:00Z"), parse_instant("2028-01-01T00:00:00Z")
EXPRESSIONS = (
    *("@hourly", "@daily", "@midnight", "@weekly", "@monthly", "@yearly"),
    *("30 2 * * *", "0 2 * * *", "30 1 * * *", "30 23 * * *", "15 0 * * *", "0 3 * * SUN"),
    *("*/20 0-3 * * *", "0 */2 * * *", "5/25 9-17 * * mon-fri", "0 12 ? * 1", "0 12 15 * ?"),
    *("0 6 1 * 1", "0 6 */2 * 1", "0 6 1 * */2", "0 6 */1 * 3", "0 6 * * 1/2", "0 6 */10 * *"),
    *("0 0 31 * *", "0 4 1-7 jan,Jul *", "0 5 *,3 * 2"),
)
ZONES = (
    *("UTC", "Europe/Berlin", "America/New_York", "Asia/Kolkata"),
    *("America/Santiago", "Africa/Cairo"),  # Their clocks change at midnight.
)


def is_near_clock_change(instant, zone):
    def offset(at):
        return datetime.fromtimestamp(at / 1_000, UTC).astimezone(ZoneInfo(zone)).utcoffset()

    return offset(instant - DAY) != offset(instant + DAY)


@pytest.mark.exhaustive
@pytest.mark.needs("go-cron")
def test_every_expected_run_is_one_that_kubernetes_starts(tmp_path):
    cases = list(product(EXPRESSIONS, ZONES))
    reference = kubernetes_millis(cases, tmp_path)
    invented, overlooked = [], []
    for (expression, zone), started in zip(cases, reference, strict=True):
        schedule = parse_schedule(translate_schedule(expression, zone), now=START)
        expected, due = set(), START
        while (due := next_due_time(MonitorSpec(schedule=schedule), due)) < END:
            expected.add(due)
        invented += [(expression, zone, at) for at in expected - started]
        # Kubernetes runs a repeated time twice. An additional run causes no alert.
        overlooked += [
            (expression, zone, at)
            for at in started - expected
            if not is_near_clock_change(at, zone)
        ]
    # The library steps over the whole day on which Cairo has no midnight. That run is truly lost.
    lost = ("0 6 * * 1/2", "Africa/Cairo", parse_instant("2027-04-30T06:00:00+03:00"))
    assert (invented, overlooked) == ([lost], [])


def test_a_time_that_a_clock_change_skips_is_not_due():
    before = parse_instant("2027-03-27T12:00:00Z")
    schedule = parse_schedule(translate_schedule("30 2 * * *", "Europe/Berlin"), now=before)
    assert next_due_time(MonitorSpec(schedule=schedule), before) == parse_instant(
        "2027-03-29T02:30:00+02:00"
    )
