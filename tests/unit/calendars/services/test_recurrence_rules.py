"""The days of recurring events. Those of 1997 are the examples of RFC 5545, section 3.8.5.3."""

from datetime import date, datetime

import pytest
from dateutil.rrule import rrulestr

from tocsin.services.calendars import icalendar_files
from tocsin.services.calendars.recurrence_rules import DateBudget, expand_rule


def expand(text, start, year):
    pairs = (part.split("=") for part in f"FREQ={text}".split(";"))
    rule = {name: values.split(",") for name, values in pairs}
    wanted = range(date(year, 1, 1).toordinal(), date(year + 1, 1, 1).toordinal())
    return expand_rule(rule, date.fromisoformat(start), wanted, DateBudget(1))


def parse(*events, before=""):
    text = "".join(f"BEGIN:VEVENT\n{event}\nEND:VEVENT\n" for event in events)
    return icalendar_files.parse_icalendar(
        f"BEGIN:VCALENDAR\n{before}{text}END:VCALENDAR\n", range(2027, 2028)
    )


@pytest.mark.parametrize(
    ("rule", "start", "days"),
    [
        ("WEEKLY;INTERVAL=2;COUNT=4;BYDAY=TU,SU;WKST=MO", "19970805", "0805 0810 0819 0824"),
        ("WEEKLY;INTERVAL=2;COUNT=4;BYDAY=TU,SU;WKST=SU", "19970805", "0805 0817 0819 0831"),
        ("DAILY;INTERVAL=10;COUNT=5", "19970902", "0902 0912 0922 1002 1012"),
        ("MONTHLY;INTERVAL=2;COUNT=10;BYDAY=1SU,-1SU", "19970907", "0907 0928 1102 1130"),
        ("MONTHLY;COUNT=3;BYDAY=TU,WE,TH;BYSETPOS=3", "19970904", "0904 1007 1106"),
        ("MONTHLY;BYDAY=MO,TU,WE,TH,FR;BYSETPOS=-2", "19970929", "0929 1030 1127 1230"),
        ("YEARLY;BYWEEKNO=20;BYDAY=MO", "19970512", "0512"),
    ],
)
def test_the_examples_of_the_standard(rule, start, days):
    assert [f"{day:%m%d}" for day in expand(rule, start, 1997)] == days.split()


@pytest.mark.parametrize(
    ("week_start", "days"),
    [
        ("", [6, 7, 8, 9, 10, 18]),
        (";WKST=SU", [6, 7, 8, 9, 17, 18]),
        (";WKST=TH", [6, 14, 15, 16, 17, 18]),
        (";WKST=WE", [6, 7, 8, 9, 10, 11]),
    ],
)
def test_every_other_week_begins_on_wkst_or_on_monday(week_start, days):
    rule = f"WEEKLY;INTERVAL=2;COUNT=6;BYDAY=MO,TU,WE,TH,FR,SA,SU{week_start}"
    assert [day.day for day in expand(rule, "20270106", 2027)] == days  # From a Wednesday.


@pytest.mark.parametrize(
    "rule",
    [
        "YEARLY;COUNT=4",
        "YEARLY;COUNT=5",
        "YEARLY;INTERVAL=3",
        "MONTHLY;INTERVAL=5",
        "WEEKLY;INTERVAL=3",
        "WEEKLY;BYDAY=MO,FR,SU;BYSETPOS=1,-1",
    ],
)
def test_a_rule_from_an_earlier_year_keeps_its_count_and_its_periods(rule):
    first, last = map(datetime.fromisoformat, ("2027-01-01", "2027-12-31"))
    expected = rrulestr(f"DTSTART:20230131\nRRULE:FREQ={rule}").between(first, last, inc=True)
    assert expand(rule, "20230131", 2027) == [moment.date() for moment in expected]


@pytest.mark.parametrize(
    ("rule", "reason"),
    [
        ("HOURLY", "whole days"),
        ("DAILY;BYHOUR=9", "whole days"),
        ("DAILY;INTERVAL=0", "at least 1"),
        ("DAILY;COUNT=999999", "later DTSTART"),
    ],
)
def test_an_unusable_rule_is_refused(rule, reason):
    with pytest.raises(ValueError, match=reason):
        expand(rule, "18000101", 2027)


@pytest.mark.parametrize(
    ("event", "count"),
    [
        ("DTSTART:20261231", 0),
        ("DTSTART:20261231\nDTEND:20270102", 1),
        ("DTSTART:20280101\nRRULE:FREQ=DAILY", 0),
        ("DTSTART:20200101\nRRULE:FREQ=DAILY;UNTIL=20261231", 0),
        ("DTSTART:20270701\nRRULE:FREQ=DAILY;UNTIL=20270702T220000", 2),
        ("DTSTART:20270701T000000\nDURATION:P1D\nRRULE:FREQ=DAILY;UNTIL=20270702T220000Z", 3),
    ],
)
def test_only_occurrences_within_the_years_and_the_rules_end_count(event, count):
    assert len(parse("DTSTART:20270501", event)) == 1 + count


def test_the_definition_of_a_time_zone_is_skipped():
    assert len(parse("DTSTART:20270501", before="BEGIN:VTIMEZONE\nnonsense\nEND:VTIMEZONE\n")) == 1


@pytest.mark.parametrize(
    "events",
    [
        ["DTSTART:20200501"] * 3,
        ["DTSTART:20270501\nRRULE:FREQ=YEARLY"] * 2,
        ["DTSTART:20270501\nRRULE:FREQ=DAILY;COUNT=3"],
    ],
)
def test_a_file_beyond_the_limits_is_refused_instead_of_cut(monkeypatch, events):
    monkeypatch.setattr(icalendar_files, "MAX_EVENTS", 2)
    monkeypatch.setattr(icalendar_files, "MAX_RULES", 1)
    assert len(parse("DTSTART:20270501", "DTSTART:20270601\nRRULE:FREQ=YEARLY")) == 2
    with pytest.raises(ValueError, match=r"2 (events|dates)"):
        parse(*events)
