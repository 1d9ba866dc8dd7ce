"""Which days the events of an iCalendar file cover."""

from datetime import date

import pytest

from tocsin.services.calendars.icalendar_files import parse_icalendar

NEW_YEARS_EVE = (date(2026, 12, 31) - date(1970, 1, 1)).days
THREE_DAYS = "UID:a DTSTART:20270104 RRULE:FREQ=DAILY;COUNT=3"


def first_days(*events):
    """Return the days of 2027 on which events begin. Spaces separate their lines."""
    body = " ".join(f"BEGIN:VEVENT {event} END:VEVENT" for event in events)
    text = f"BEGIN:VCALENDAR {body} END:VCALENDAR".replace(" ", "\n")
    return [entry.dates.first - NEW_YEARS_EVE for entry in parse_icalendar(text, range(2027, 2028))]


@pytest.mark.parametrize(
    ("events", "days"),
    [
        ([f"{THREE_DAYS} EXDATE:20270104,20270106 RDATE:20270109"], [5, 9]),
        ([THREE_DAYS, "UID:a RECURRENCE-ID:20270105 DTSTART:20270105 STATUS:cancelled"], [4, 6]),
        ([THREE_DAYS, "UID:b RECURRENCE-ID:20270105 DTSTART:20270109"], [4, 5, 6, 9]),
        (
            [
                "UID:a DTSTART:20270104 RDATE:20270105",
                "UID:a RECURRENCE-ID:20270105 DTSTART:20270109",
            ],
            [4, 9],
        ),
    ],
)
def test_an_exception_changes_only_its_own_event(events, days):
    assert first_days(*events) == days


def test_an_event_counts_if_one_of_its_days_is_in_the_years():
    assert first_days(
        "DTSTART:20261230 DTEND:20270101",
        "DTSTART:20261231 DTEND:20270102",
        "DTSTART:20271231",
        "DTSTART:20280101",
    ) == [0, 365]
