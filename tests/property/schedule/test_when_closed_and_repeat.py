"""Schedules with a calendar agree with numpy, dateutil and exchange_calendars, across edits too."""

from collections import Counter
from dataclasses import replace
from datetime import date, datetime, time, timedelta
from functools import cache
from zoneinfo import ZoneInfo

import numpy as np
import pytest
from dateutil import rrule
from hypothesis import assume, example, given
from hypothesis import strategies as st

from tests.support import build
from tests.support.scale import examples, sampled
from tocsin.domain.calendars.binding import bind_calendar
from tocsin.domain.calendars.dates import parse_date_list, parse_date_range
from tocsin.domain.calendars.edits import edit_job
from tocsin.domain.errors import InvalidInput
from tocsin.domain.schedule import parse_schedule, schedule_from_json
from tocsin.services.calendars.definitions import read_calendar

WEEKDAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
FIRST = date(2027, 1, 1)
# Their clocks change at 02:00, at midnight, by half an hour, and not at all.
ZONES = (
    "Europe/Berlin",
    "America/New_York",
    "America/Santiago",
    "Australia/Lord_Howe",
    "Asia/Tokyo",
)


def ms(moment):
    return int(moment.timestamp() * 1000)


NOW = ms(datetime(2026, 12, 1, tzinfo=ZoneInfo("UTC")))


def days_from(first, count):
    return [first + timedelta(offset) for offset in range(count)]


@cache
def instant(day, clock, zone):
    """When cron runs a fixed time: at its first occurrence, or at the change that skips it."""
    wall = datetime.combine(day, clock)
    while (found := wall.replace(tzinfo=ZoneInfo(zone))).astimezone(ZoneInfo("UTC")).astimezone(
        ZoneInfo(zone)
    ).replace(tzinfo=None) != wall:
        wall += timedelta(minutes=1)
    return ms(found)


def closures(first, span):
    runs = st.tuples(st.integers(0, span), st.sampled_from([1, 1, 2, 9, 40]))
    return st.lists(runs, max_size=6).map(
        lambda found: {
            day for at, length in found for day in days_from(first + timedelta(at), length)
        }
    )


def open_days(weekend, closed):
    definition = {"weekend": [WEEKDAYS[day] for day in weekend], "closed": list(map(str, closed))}
    return read_calendar(definition, now=NOW).open_days


def numpy_days(weekend, closed):
    return np.busdaycalendar([day not in weekend for day in range(7)], sorted(closed))


def schedule_of(fields, days):
    schedule = parse_schedule(fields | {"calendar": "c"}, now=NOW)
    return schedule_from_json(bind_calendar(schedule, {"c": days}, NOW).to_stored_json())


def day_by_numpy(nominal, rule, busdays):
    """The day on which a nominal day runs, or ``None``. For a business day, that is the first."""
    if nth := rule.get("business_day"):
        if nominal.day != 1:
            return None
        month = np.datetime64(nominal, "M")
        start = (month + np.timedelta64(int(nth < 0), "M")).astype("datetime64[D]")
        found = np.busday_offset(start, nth - (nth > 0), "forward", busdaycal=busdays)
        return found.item() if found.astype("datetime64[M]") == month else None
    roll = {"skip": "nat", "next": "forward", "previous": "backward"}[rule["when_closed"]]
    return np.busday_offset(nominal, 0, roll, busdaycal=busdays).item()


DATES = {
    "* * *": lambda _: True,
    "25 * *": lambda day: day.day == 25,
    "1,15 * *": lambda day: day.day in (1, 15),
    "* * FRI": lambda day: day.weekday() == 4,
    "* * SAT,SUN": lambda day: day.weekday() > 4,
}
weekends = st.sampled_from([(5, 6), (4, 5), (6,), ()])
rules = st.one_of(
    st.tuples(
        st.sampled_from(["skip", "next", "previous"]).map(lambda word: {"when_closed": word}),
        st.sampled_from(list(DATES)),
    ),
    st.tuples(
        st.sampled_from([1, 2, 10, 20, -1, -3]).map(lambda nth: {"business_day": nth}),
        st.just("* * *"),
    ),
)


def assert_fire_times(schedule, expected, since, until):
    expected = sorted(one for one in set(expected) if since <= one < until)
    assert list(schedule.between(since, until)) == expected
    assert schedule.count(since, until) == len(expected)
    assert schedule.preview(since - 1, len(expected)) == expected
    assert schedule.next_after(max([since - 1, *expected])) >= until


@examples(150)
@given(
    rule=rules,
    weekend=weekends,
    closed=closures(FIRST, 365),
    zone=st.sampled_from(ZONES),
    clock=st.sampled_from([time(0, 0), time(1, 30), time(2, 15), time(18, 0), time(23, 30)]),
)
def test_fire_times_are_those_of_numpy(rule, weekend, closed, zone, clock):
    rule, dates = rule
    assume(dates != "* * SAT,SUN" or weekend != (5, 6) or rule["when_closed"] != "skip")
    assume(dates != "* * FRI" or weekend != (4, 5) or rule["when_closed"] != "skip")
    cron = f"{clock.minute} {clock.hour} {dates}"
    schedule = schedule_of({"cron": cron, "timezone": zone, **rule}, open_days(weekend, closed))
    busdays = numpy_days(weekend, closed)
    nominal = filter(DATES[dates], days_from(FIRST - timedelta(20), 680))
    days = filter(None, (day_by_numpy(day, rule, busdays) for day in nominal))
    since, until = (instant(day, time(12), zone) for day in (FIRST, date(2028, 1, 1)))
    assert_fire_times(schedule, (instant(day, clock, zone) for day in days), since, until)


@examples(60)
@given(
    unit=st.sampled_from(["days", "weeks"]),
    count=st.integers(1, 20),
    start=st.dates(date(2024, 1, 1), date(2027, 6, 1)),
    zone=st.sampled_from(ZONES),
    kind=st.sampled_from(["cron", "oncalendar"]),
)
def test_repeat_is_the_interval_of_dateutil(unit, count, start, zone, kind):
    weekly = unit == "weeks"
    text = {
        "cron": f"0 9 * * {'MON,FRI' if weekly else '*'}",
        "oncalendar": "Mon 09:00\nFri 09:00" if weekly else "09:00",
    }[kind]
    fields = {kind: text, "timezone": zone, "repeat": {unit: count, "from": str(start)}}
    found = rrule.rrule(
        rrule.WEEKLY if weekly else rrule.DAILY,
        datetime.combine(start, time(9)),
        interval=count,
        wkst=start.weekday(),
        byweekday=(0, 4) if weekly else None,
        until=date(2028, 2, 1),
    )
    expected = [ms(one.replace(tzinfo=ZoneInfo(zone))) for one in found]
    assert_fire_times(parse_schedule(fields, now=NOW), expected, NOW, NOW + 400 * 86_400_000)


@cache
def sessions(market):
    import exchange_calendars

    found = exchange_calendars.get_calendar(market, start="2025-01-01", end="2030-12-31")
    return [one.date() for one in found.sessions], str(found.tz)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("market", sampled(["XNYS", "XLON", "XETR", "XTSE"], "XNYS"))
def test_a_market_is_open_when_exchange_calendars_says(market):
    days, zone = sessions(market)
    calendar = read_calendar({"market": market}, now=NOW).open_days
    since, until = (instant(day, time(0), zone) for day in (date(2025, 1, 1), date(2031, 1, 1)))
    last_of_month = {(day.year, day.month): day for day in days}.values()
    for rule, expected in (({}, days), ({"business_day": -1}, last_of_month)):
        schedule = schedule_of({"cron": "30 9 * * *", "timezone": zone, **rule}, calendar)
        assert_fire_times(
            schedule, (instant(day, time(9, 30), zone) for day in expected), since, until
        )


MARCH, APRIL = date(2027, 3, 1), date(2027, 4, 1)


@pytest.mark.slow
@examples(200)
@example(  # April loses its tenth business day, regains it at noon on that day, and then it moves.
    rule=({"business_day": 10}, "* * *"),
    zone="Europe/Berlin",
    is_cron=True,
    edits=[(1, set(days_from(APRIL, 30))), (27 * 24 + 10, set()), (1, {APRIL})],
)
@given(
    rule=rules.filter(lambda one: one[1] in ("25 * *", "* * FRI", "* * *")),
    zone=st.sampled_from(ZONES),
    is_cron=st.booleans(),
    edits=st.lists(
        st.tuples(st.integers(1, 10 * 24), closures(MARCH + timedelta(15), 20)),
        min_size=2,
        max_size=6,
    ),
)
def test_edits_neither_repeat_nor_drop_a_period(rule, zone, is_cron, edits):
    """The oracle keeps a list of the periods that are done, which the product does not have."""
    rule, dates = rule
    clocks = time(7), time(17)
    on = {"25 * *": "*-*-25", "* * FRI": "Fri", "* * *": "*-*-*"}[dates]
    when = {"cron": f"0 7,17 {dates}"} if is_cron else {"oncalendar": f"{on} 07:00\n{on} 17:00"}
    schedule = schedule_of({**when, "timezone": zone, **rule}, open_days((5, 6), ()))
    job = build.job()
    job = replace(job, spec=replace(job.spec, schedule=schedule))
    nominal = list(filter(DATES[dates], days_from(MARCH - timedelta(28), 330)))

    def times(closed):
        busdays = numpy_days((5, 6), closed)
        days = ((one, day_by_numpy(one, rule, busdays)) for one in nominal)
        return {(one, at): instant(day, at, zone) for one, day in days if day for at in clocks}

    now, planned = instant(MARCH + timedelta(17), time(0, 30), zone), times(())
    done = {period: at for period, at in planned.items() if at <= now}
    before = set(done.values())
    fire_at, ran = schedule.next_after(now), set()
    for hours, closed in [*edits, (24 * 90, set())]:
        now += hours * 3_600_000
        while fire_at <= now:
            ran.add(fire_at)  # An execution's id is unique for its fire time.
            fire_at = job.spec.schedule.next_after(fire_at)
        done |= {period: at for period, at in planned.items() if at <= now and period not in done}
        assert ran - before == set(done.values()) - before
        job, timer = edit_job(job, fire_at, open_days((5, 6), closed), now)
        # A day that is opened after its time has no run to catch up, but the present month has.
        month = datetime.fromtimestamp(now / 1000, ZoneInfo(zone)).date().replace(day=1)
        planned = {
            key: at
            for key, at in times(closed).items()
            if key in planned or at > now or ("business_day" in rule and key[0] == month)
        }
        fire_at = timer.fire_at
        week = now - 3 * 86_400_000, now + 4 * 86_400_000
        assert_fire_times(job.spec.schedule, job.spec.schedule.between(*week), *week)


PIECES = [
    *("2027-01-04", "4.1.2027", "20270105", "Jan 6, 2027", "31/12/2027", "2027-02-30"),
    "9999-12-31",
    *("..", " to ", "-", "/", ",", ";", '"', " ", "\n", "\0", "#", "Mon ", "T00:00:00Z", "é", "5"),
]  # fmt: skip


@pytest.mark.slow
@examples(900)
@given(st.lists(st.sampled_from(PIECES), max_size=8).map("".join))
def test_any_list_is_refused_or_reads_back_the_same(text):
    for parse in (parse_date_list, lambda line: [parse_date_range(line)]):
        try:
            found = parse(text)
        except ValueError:
            continue
        assert [parse_date_range(str(one)) for one in found] == found


LINES = [
    *("DTSTART;VALUE=DATE:20270104", "DTSTART:20270104T000000Z", "DTSTART:x", "DTSTART:99991231"),
    *("DTEND;VALUE=DATE:20270106", "DTEND:20260101T000000", "DURATION:P2D", "DURATION:-P1D"),
    *("RRULE:FREQ=YEARLY", "RRULE:FREQ=SECONDLY", "RRULE:FREQ=YEARLY;BYMONTH=2;BYMONTHDAY=30"),
    *("RRULE:COUNT=2", "RRULE:FREQ=WEEKLY;INTERVAL=0", "RRULE:FREQ=MONTHLY;UNTIL=20270501T000000Z"),
    *("EXDATE:20280104", "RDATE;VALUE=PERIOD:20270301T000000Z/P1D", "RECURRENCE-ID:x", "UID:1"),
    *("SUMMARY:2027-01-09", "END:VEVENT", "BEGIN:VEVENT", ":", "STATUS:CANCELLED"),
]  # fmt: skip


@pytest.mark.slow
@examples(450)
@given(st.lists(st.sampled_from(LINES), max_size=5))
def test_any_icalendar_file_is_refused_or_closes_days(lines):
    text = "\r\n".join(["BEGIN:VCALENDAR", "BEGIN:VEVENT", *lines, "END:VEVENT", "END:VCALENDAR"])
    try:
        closed = read_calendar({"import_text": text}, now=NOW).closed
    except InvalidInput:
        return
    assert Counter(parse_date_range(str(one)) for one in closed) == Counter(closed) != Counter()
