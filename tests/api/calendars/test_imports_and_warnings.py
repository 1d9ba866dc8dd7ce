"""Which days an imported file closes, and the warnings about a calendar that closes too few."""

import pytest

from tests.support.build import NOW
from tocsin.services.calendars.definitions import read_calendar

OFFICE = "/api/v1/calendars/office"


def icalendar(*events):
    lines = (f"BEGIN:VEVENT\n{event}\nEND:VEVENT\n" for event in events)
    return f"BEGIN:VCALENDAR\n{''.join(lines)}END:VCALENDAR\n".replace("\n", "\r\n")


def event(day, name, *lines):
    return "\n".join([f"DTSTART;VALUE=DATE:2027{day}", f"SUMMARY:{name}", *lines])


async def rehearse(api, **definition):
    return (await api.ask("POST", f"{OFFICE}/rehearse", json=definition)).json()


MIXED = icalendar(
    event("0101", "New Year", "DESCRIPTION:Federal Holiday - The first day."),
    event("0202", "Groundhog", "DESCRIPTION:State Observance - It is no federal holiday."),
    event("0214", "Valentin", "DESCRIPTION:Gedenktag\\nSo blenden Sie ihn aus"),
    event("0302", "Texas", "DESCRIPTION:State Holiday - Independence."),
    event("0401", "Fools", "CATEGORIES:Fun,Observance"),
    event("0906", "Labor", "DESCRIPTION:Closed in observance of Labor Day"),
)


@pytest.mark.parametrize(
    ("filters", "closed"),
    [
        ({}, ["New Year", "Texas", "Labor"]),
        ({"import_except": ["state"]}, ["New Year", "Labor"]),
        ({"import_only": ["federal holiday", "FUN"]}, ["New Year", "Fools"]),
    ],
)
async def test_observances_and_filtered_entries_close_no_day(api, filters, closed):
    change = await rehearse(api, import_text=MIXED, **filters)
    assert [day["name"] for day in change["calendar"]["days"]] == closed
    assert len({*closed, *change["left_out"]}) == 6


async def test_a_designated_working_day_is_open(api):
    text = icalendar(
        event("0205", "Off", "X-APPLE-SPECIAL-DAY:WORK-HOLIDAY"),
        event("0220", "Work", "X-APPLE-SPECIAL-DAY:ALTERNATE-WORKDAY"),
        event("0305", "Solar term"),
    )
    stored = (await api.ask("PUT", OFFICE, status=201, json={"import_text": text})).json()
    assert (stored["closed"], stored["open"]) == (["2027-02-05 Off"], ["2027-02-20 Work"])


DAILY = "DTSTART;VALUE=DATE:20270701\nRRULE:FREQ=DAILY;UNTIL="
TOKYO = "DTSTART;TZID=Asia/Tokyo:20270701T000000\nDURATION:P1D\nRRULE:FREQ=DAILY;UNTIL="


@pytest.mark.parametrize(
    ("lines", "last"),
    [
        (DAILY + "20270702T220000Z", 3),  # The start of the day in Berlin.
        (DAILY + "20270703T040000Z", 3),  # In New York.
        (DAILY + "20270703T215959Z", 3),  # Its end in Berlin.
        (DAILY + "20270704T035959Z", 3),
        (DAILY + "20270703T235959Z", 3),
        (DAILY + "20270703", 3),
        (TOKYO + "20270702T150000Z", 3),
        ("DTSTART:20270701\nDTEND:20270701\nRRULE:", 1),
        ("DTSTART;TZID=Europe/Berlin;VALUE=DATE:20270701\nDTEND;VALUE=DATE:20270703", 2),
        ('DTSTART;VALUE=DATE;TZID="(UTC+01:00) Berlin":20270701', 1),
    ],
)
async def test_an_event_ends_on_the_day_that_its_program_means(api, lines, last):
    days = (await rehearse(api, import_text=icalendar(lines)))["calendar"]["days"]
    assert [day["date"] for day in days] == [f"2027-07-0{day + 1}" for day in range(last)]


async def test_a_weekly_event_keeps_the_last_day_of_an_end_in_utc(api):
    text = icalendar(event("0702", "Fridays", "RRULE:FREQ=WEEKLY;UNTIL=20270715T220000Z;BYDAY=FR"))
    days = (await rehearse(api, import_text=text))["calendar"]["days"]
    assert [day["date"] for day in days] == ["2027-07-02", "2027-07-09", "2027-07-16"]


@pytest.mark.parametrize(
    ("definition", "field", "words"),
    [
        ({"import_text": icalendar(event("0101", "A", "RRULE:COUNT=2"))}, "import_text", "FREQ="),
        ({"import_text": MIXED, "import_only": ["bank"]}, "import_only", "such as: New Year"),
        (
            {"import_text": icalendar(event("0401", "A", "CATEGORIES:Observance"))},
            "import_text",
            "only observances",
        ),
        ({"import_except": ["bank"]}, "import_except", "needs a file"),
    ],
)
async def test_an_import_that_cannot_work_is_refused(api, definition, field, words):
    (error,) = (await api.ask("PUT", OFFICE, status=422, json=definition)).json()["errors"]
    assert (error["field"], words in error["message"]) == (field, True)


@pytest.mark.parametrize(
    ("closed", "expected"),
    [
        (["2026-05-01", "2026-12-24..2027-01-01"], "2027-01-01"),
        (["2026-05-01", "2026-12-25", "2027-01-01", "2027-01-04"], "2027-01-04"),
        (["2026-12-24..2027-01-01", "2027-05-01"], "2027-12-31"),
        (["2027-01-01"], "2027-12-31"),
    ],
)
async def test_a_winter_break_does_not_cover_the_next_year(api, closed, expected):
    assert (await rehearse(api, closed=closed))["calendar"]["known_until"] == expected


@pytest.mark.slow(except_for=["definition1-no effect on 2027-03-02"])
@pytest.mark.parametrize(
    ("definition", "words"),
    [
        ({"country": "GB"}, "one of ENG, NIR, SCT, WLS"),
        ({"closed": ["2027-03-02"], "open": ["2027-03-01..2027-03-03"]}, "no effect on 2027-03-02"),
    ],
)
async def test_a_probable_mistake_warns_when_it_is_made(api, definition, words):
    assert words in (await rehearse(api, **definition))["warnings"][0]
    file = {"resources": {"calendars": [{"name": "office", **definition}]}}
    assert words in (await api.ask("POST", "/api/v1/plan", json=file)).text
    first = await api.ask("PUT", OFFICE, status=201, json=definition)
    assert words in first.headers["Tocsin-Warning"]
    assert "Tocsin-Warning" not in (await api.ask("PUT", OFFICE, json=definition)).headers


@pytest.mark.parametrize(
    "definition",
    [
        {"country": "GB", "region": "ENG"},
        {"country": "JP"},
        {"market": "XNYS"},
        {"closed": ["2027-03-01..2027-03-03"], "open": ["2027-03-02"]},
    ],
)
async def test_a_complete_calendar_has_no_warning(api, definition):
    assert (await rehearse(api, **definition))["warnings"] == []


def test_a_file_may_have_only_working_days():
    text = icalendar(event("0220", "Work", "X-APPLE-SPECIAL-DAY:ALTERNATE-WORKDAY"))
    assert [days.name for days in read_calendar({"import_text": text}, now=NOW).open] == ["Work"]


@pytest.mark.parametrize(("last", "status"), [("2028-01-05", 201), ("2028-01-06", 422)])
async def test_366_days_in_a_row_can_be_closed(api, last, status):
    await api.ask(
        "PUT", OFFICE, status=status, json={"closed": ["2027-01-05", f"2027-01-06..{last}"]}
    )
