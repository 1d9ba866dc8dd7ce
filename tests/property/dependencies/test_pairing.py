"""Runs are paired with their parents' periods as ``pandas.merge_asof`` pairs two time series."""

import pytest
from hypothesis import example, given
from hypothesis import strategies as st
from msgspec.structs import replace

from tests.support import build
from tests.support.scale import examples
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.dependencies.pairing import LinkedParent, find_need, find_standby_time
from tocsin.domain.instant import parse_instant
from tocsin.domain.schedule import Cron, Schedule
from tocsin.domain.schedule.previous_time import newest_at_or_before

ZONES = ("Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "Asia/Kolkata", "UTC")
DAYS = {"* * *": "D", "* * MON-FRI": "B", "* * SUN": "W-SUN", "1 * *": "MS", "1 1 *": "YS"}
"""Cron's day fields, and the frequency of pandas with the same dates."""

# Times that a clock change skips or repeats are the subject of the schedules' own tests.
schedules = st.tuples(
    st.sampled_from(ZONES),
    st.sampled_from(list(DAYS)),
    st.sets(st.sampled_from([0, *range(4, 24)]), min_size=1, max_size=3),
    st.sampled_from([0, 30]),
)


def job(zone, days, hours, minute, **fields):
    cron = Cron(expression=f"{minute} {','.join(map(str, sorted(hours)))} {days}")
    made = build.job("job", Schedule(kind=cron, timezone=zone))
    return replace(made, spec=replace(made.spec, **fields), created_at=0)


def times(pandas, first, zone, days, hours, minute):
    dates = pandas.date_range(first, "2027-12-31", freq=DAYS[days])
    local = [
        date + pandas.Timedelta(hours=hour, minutes=minute) for date in dates for hour in hours
    ]
    return pandas.DatetimeIndex(sorted(local)).tz_localize(zone).as_unit("ms").astype("int64")


@pytest.mark.slow
@examples(12)
@example(("Europe/Berlin", "* * *", {0}, 0), ("America/New_York", "* * *", {18}, 0))
@given(schedules, schedules)
def test_a_run_needs_the_newest_period_at_or_before_its_own(own, theirs):
    import pandas as pd  # It takes a second, which only this test should cost.

    expected = pd.merge_asof(
        pd.DataFrame({"run": times(pd, "2027-01-01", *own)}),
        pd.DataFrame({"period": times(pd, "2025-12-01", *theirs)}),
        left_on="run",
        right_on="period",
    )
    child = job(*own, after=(Parent(name="job"),))
    parent = LinkedParent(kind=SubjectKind.JOB, id="parent", subject=job(*theirs))
    needs = [find_need(child, 0, parent, run) for run in expected["run"].tolist()]
    assert [one.period for one in needs] == expected["period"].tolist()
    assert {one.since for one in needs} == {None}


@pytest.mark.parametrize(
    ("cron", "expected"),
    [("0 0 29 2 *", "2096-02-29T00:00:00Z"), ("* * * * 1 *", "2104-01-31T23:59:59Z")],
)
def test_the_search_is_short_for_rare_and_for_dense_schedules(monkeypatch, cron, expected):
    calls, next_after = [], Schedule.next_after
    monkeypatch.setattr(Schedule, "next_after", lambda *args: calls.append(1) or next_after(*args))
    schedule = Schedule(kind=Cron(expression=cron))
    found = newest_at_or_before(schedule, parse_instant("2104-02-28T00:00:00Z"))
    assert found == parse_instant(expected)
    assert len(calls) < 100


def test_a_standby_in_an_unknown_time_zone_pairs_with_no_period():
    standby, monitor = build.cron("0 * * * *", "Mars/Olympus"), build.cron("0 * * * *")
    assert find_standby_time(standby, monitor, build.NOW) is None
