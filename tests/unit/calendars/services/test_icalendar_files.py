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


BERLIN = (
    "UID:a DTSTART;TZID=Europe/Berlin:20270104T000000 DTEND;TZID=Europe/Berlin:20270105T000000 "
    "RRULE:FREQ=DAILY;COUNT=3"
)
NEW_YORK = BERLIN.replace("Europe/Berlin", "America/New_York")
MOVED = "UID:a RECURRENCE-ID:20270104T230000Z"

TIMES_IN_OTHER_ZONES = {
    "an exception in UTC": ([f"{BERLIN} EXDATE:20270104T230000Z"], [4, 6]),
    "an exception in the event's zone": (
        [f"{BERLIN} EXDATE;TZID=Europe/Berlin:20270105T000000"],
        [4, 6],
    ),
    "an exception in a third zone": (
        [f"{BERLIN} EXDATE;TZID=America/New_York:20270104T180000"],
        [4, 6],
    ),
    "an exception without a zone is local": ([f"{BERLIN} EXDATE:20270105T000000"], [4, 6]),
    "west of Greenwich the date is the same": ([f"{NEW_YORK} EXDATE:20270105T050000Z"], [4, 6]),
    "an added day in UTC": ([f"{BERLIN} RDATE:20270108T230000Z"], [4, 5, 6, 9]),
    "an added period in UTC": ([f"{BERLIN} RDATE;VALUE=PERIOD:20270108T230000Z/P1D"], [4, 5, 6, 9]),
    "a cancellation in UTC": ([BERLIN, f"{MOVED} DTSTART:20270105 STATUS:CANCELLED"], [4, 6]),
    "a move in UTC to another whole day": (
        [BERLIN, f"{MOVED} DTSTART:20270108T230000Z DTEND:20270109T230000Z"],
        [4, 6, 9],
    ),
    "a move in UTC to some hours closes no day": (
        [BERLIN, f"{MOVED} DTSTART:20270109T080000Z DTEND:20270109T160000Z"],
        [4, 6],
    ),
    "a move to a whole day of another zone": (
        [BERLIN, f"{MOVED} DTSTART;TZID=Asia/Tokyo:20270109T000000 DURATION:P1D"],
        [4, 6, 9],
    ),
    "an end in UTC": (["DTSTART;TZID=Europe/Berlin:20270104T000000 DTEND:20270104T230000Z"], [4]),
    "dates with an eastern midnight": ([f"{THREE_DAYS} EXDATE:20270104T230000Z"], [4, 6]),
    "dates with a western midnight": ([f"{THREE_DAYS} EXDATE:20270105T080000Z"], [4, 6]),
    "dates with midnight in UTC": ([f"{THREE_DAYS} EXDATE:20270105T000000Z"], [4, 6]),
    "dates with a time in a named zone": (
        [f"{THREE_DAYS} EXDATE;TZID=Europe/London:20270105T180000"],
        [4, 6],
    ),
    "a zone that only the file defines": (
        [BERLIN.replace("Europe/Berlin", "Office") + " EXDATE:20270104T230000Z"],
        [4, 6],
    ),
}


@pytest.mark.parametrize(
    ("events", "days"), TIMES_IN_OTHER_ZONES.values(), ids=list(TIMES_IN_OTHER_ZONES)
)
def test_a_time_in_another_zone_applies_to_its_local_day(events, days):
    assert first_days(*events) == days
