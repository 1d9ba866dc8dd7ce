"""Calendars and the schedules that use them: definitions, files, refreshes, plans and refusals."""

import json
import re
from datetime import datetime

import pytest

from tests.api.harness import JOB, JOBS
from tests.support.processes.workers import workers_in_this_process
from tests.support.tables import table
from tocsin.services.calendars import libraries

CALENDARS = "/api/v1/calendars"
OFFICE = f"{CALENDARS}/office"
PREVIEW = "/api/v1/schedules:preview"
DAILY = {"cron": "0 9 * * *", "calendar": "office"}
FORTNIGHT = {"weeks": 2, "from": "2027-01-01"}


@pytest.fixture
async def office(api):
    await api.ask("PUT", OFFICE, status=201, json={})


async def preview(api, schedule, after, count=5):
    body = {"schedule": schedule, "after": after, "count": count}
    return (await api.ask("POST", PREVIEW, json=body)).json()


@table(
    ("calendar", "schedule", "description", "expected"),
    {
        "a month's last business day avoids a holiday": (
            {"country": "US"},
            {"cron": "0 18 * * *", "business_day": -1, "timezone": "America/New_York"},
            "At 18:00 on the last business day of the month (calendar office), America/New_York",
            ["2027-03-31T18:00:00-04:00", "2027-04-30T18:00:00-04:00", "2027-05-28T18:00:00-04:00"],
        ),
        "a market is closed on Good Friday": (
            {"market": "nyse"},
            {"cron": "30 9 * * *", "timezone": "America/New_York"},
            "At 09:30 on business days (calendar office), America/New_York",
            ["2027-03-24T09:30:00-04:00", "2027-03-25T09:30:00-04:00", "2027-03-29T09:30:00-04:00"],
        ),
        "a closed payday moves to the business day before": (
            {"country": "Germany", "region": "DE-BY"},
            {"cron": "0 7 25 * *", "when_closed": "previous", "timezone": "Europe/Berlin"},
            "At 07:00 on the 25th of the month, or on the previous business day (calendar office), "
            "Europe/Berlin",
            ["2028-10-25T07:00:00+02:00", "2028-11-24T07:00:00+01:00", "2028-12-22T07:00:00+01:00"],
        ),
        "a fortnight keeps its local time when the clocks change": (
            {},
            {
                "cron": "0 9 * * FRI",
                "repeat": FORTNIGHT,
                "timezone": "Europe/Berlin",
                "calendar": None,
            },
            "At 09:00 on Friday, every 2 weeks from 1 January 2027, Europe/Berlin",
            ["2027-03-12T09:00:00+01:00", "2027-03-26T09:00:00+01:00", "2027-04-09T09:00:00+02:00"],
        ),
        "a country's working Saturday is a business day": (
            {"country": "CN"},
            {"oncalendar": "09:00 Asia/Shanghai"},
            "At 09:00 on business days (calendar office), Asia/Shanghai",
            ["2026-02-13T09:00:00+08:00", "2026-02-14T09:00:00+08:00", "2026-02-24T09:00:00+08:00"],
        ),
        "an open date overrides the country's weekend": (
            {"country": "IL", "open": ["2027-01-08"]},
            {"cron": "0 9 * * *"},
            "At 09:00 on business days (calendar office), UTC",
            ["2027-01-07T09:00:00+00:00", "2027-01-08T09:00:00+00:00", "2027-01-10T09:00:00+00:00"],
        ),
    },
)
async def test_common_business_schedules_give_the_expected_fire_times(
    api, calendar, schedule, description, expected
):
    await api.ask("PUT", OFFICE, status=201, json=calendar)
    schedule = {"calendar": "office"} | schedule
    found = await preview(api, schedule, expected[0], 2)
    assert [one["local"] for one in found["items"]] == expected[1:]
    assert found["description"] == description
    api.clock.now = int(datetime.fromisoformat(expected[1]).timestamp() * 1000)
    job = await api.create(schedule=schedule)
    assert datetime.fromisoformat(job["next_fire_at"]) == datetime.fromisoformat(expected[2])


@pytest.mark.parametrize(
    ("definition", "field", "words"),
    [
        ({"country": "Germny"}, "country", "did you mean Germany?"),
        ({"market": "DE"}, "market", "such as XNYS"),
        ({"country": "DE", "region": "XX"}, "region", "DE has BB, BE"),
        ({"region": "BY"}, "region", "needs a country"),
        ({"country": "US", "market": "XNYS"}, "market", "excludes country"),
        (
            {"weekend": ["mon", "tue", "wed", "thu", "fri", "Saturday", "SUN"]},
            "weekend",
            "a day open",
        ),
        ({"weekend": ["mo"]}, "weekend.0", "one of mon"),
        ({"closed": ["01/02/2027"]}, "closed.0", "the day or the month first"),
        (
            {"closed": ["2027-01-04..2027-02-30"]},
            "closed.0",
            "2027-02-30 does not begin with a date",
        ),
        ({"open": ["2027-01-04..2027-01-01"]}, "open.0", "must end after it begins"),
        (
            {"closed": ["2027-01-01..2027-12-31", "2028-01-03"]},
            "closed",
            "no business day from 2027-01-01",
        ),
        (
            {"closed": [f"{y}-01-01..{y}-12-01" for y in range(2027, 2040)]},
            "closed",
            "at most 4,000",
        ),
        ({"until": "soon"}, "until", "not a date"),
        ({"import_text": "holidays.ics"}, "import_text", "neither iCalendar"),
        ({"import_text": "2027-01-04\nEaster"}, "import_text", "line 2"),
        ({"import_text": "4 Janury 2027\n2027-01-05"}, "import_text", "line 1"),
        ({"import_text": "BEGIN:VCALENDAR\nBEGIN:VEVENT"}, "import_text", "incomplete"),
    ],
)
async def test_an_invalid_calendar_is_refused(api, definition, field, words):
    (error,) = (await api.ask("PUT", OFFICE, status=422, json=definition)).json()["errors"]
    assert error["field"] == field
    assert words in error["message"]


@pytest.mark.parametrize(
    ("schedule", "field", "words"),
    [
        (DAILY | {"calendar": "nyse"}, "schedule.calendar", "available: office"),
        (DAILY | {"cron": "0 9 * * SAT"}, "schedule.calendar", "no regular run"),
        (DAILY | {"business_day": 24}, "schedule.calendar", "no regular run"),
        (DAILY | {"business_day": 0}, "schedule.business_day", "whole number"),
        (DAILY | {"business_day": 1, "cron": "0 9 1 * *"}, "schedule.business_day", "only times"),
        (DAILY | {"business_day": 1, "when_closed": "next"}, "schedule.business_day", "excludes"),
        (DAILY | {"when_closed": ["next"]}, "schedule.when_closed", "skip, next, previous"),
        ({"cron": "0 9 * * *", "when_closed": "next"}, "schedule.when_closed", "needs a calendar"),
        ({"cron": "@biweekly"}, "schedule.cron", '{"repeat": {"weeks": 2'),
        ({"every": "1d", "calendar": "office"}, "schedule.calendar", "only to cron"),
        ({"cron": "0 9 * * *", "repeat": {"weeks": 2}}, "schedule.repeat", "needs `from`"),
        (
            {"cron": "0 9 * * MON", "repeat": {"days": 14, "from": "2027-01-01"}},
            "schedule.cron",
            "never",
        ),
    ],
)
async def test_an_invalid_schedule_is_refused_everywhere(api, office, schedule, field, words):
    for path, body in {
        JOBS: JOB | {"schedule": schedule},
        PREVIEW: {"schedule": schedule},
        "/api/v1/monitors": {"name": "feed", "schedule": schedule},
        "/api/v1/silences": {"name": "window", "recurring": schedule, "duration": "1h"},
    }.items():
        (error,) = (await api.ask("POST", path, status=422, json=body)).json()["errors"]
        assert error["field"].replace("recurring", "schedule") == field
        assert words in error["message"]


ICALENDAR = """\ufeffBEGIN:VCALENDAR
BEGIN:VEVENT
UID:founders
SUMMARY:Founders\\, etc
 .
DTSTART;VALUE=DATE:20261126
RRULE:FREQ=YEARLY;BYMONTH=11;BYDAY=4TH;UNTIL=20300101T000000Z
EXDATE;VALUE=DATE:20271125
END:VEVENT
BEGIN:VEVENT
UID:founders
RECURRENCE-ID;VALUE=DATE:20281123
DTSTART;VALUE=DATE:20281124\x20
END:VEVENT
BEGIN:VEVENT
SUMMARY:Break
DTSTART;TZID=Europe/Berlin:20271224T000000
DTEND;TZID=Europe/Berlin:20280101T000000
END:VEVENT
BEGIN:VEVENT
SUMMARY:Meeting
DTSTART:20270301T090000Z
END:VEVENT
BEGIN:VEVENT
STATUS:CANCELLED
DTSTART;VALUE=DATE:20270302
END:VEVENT
END:VCALENDAR
"""


@pytest.mark.parametrize(
    ("text", "closed"),
    [
        (
            ICALENDAR,
            [
                "2026-11-26 Founders, etc.",
                "2027-12-24..2027-12-31 Break",
                "2028-11-24",
                "2029-11-22 Founders, etc.",
            ],
        ),
        ('\ufeffHolidays 2027\r\n\r\nName;Date\r\n"A; b";04.01.2027\r\n', ["2027-01-04 A; b"]),
        ("# ours\nMonday, January 4, 2027\n5 Jan 2027 - B", ["2027-01-04", "2027-01-05 B"]),
        (
            "id,date\n1,2027/1/4 00:00:00\n2,20270105 to 20270107",
            ["2027-01-04", "2027-01-05..2027-01-07"],
        ),
    ],
)
async def test_a_file_becomes_closed_dates(api, text, closed):
    stored = (await api.ask("PUT", OFFICE, status=201, json={"import_text": text})).json()
    assert stored["closed"] == closed
    assert stored["known_until"] == f"{closed[-1][:4]}-12-31"


async def test_only_a_refresh_takes_new_holidays_and_it_shows_their_effect(api, monkeypatch):
    definition = {"country": "DE"}
    stored = (await api.ask("PUT", OFFICE, status=201, json=definition)).json()
    assert stored["known_until"] == "2031-12-31"
    await api.create(name="report", schedule=DAILY)
    await api.ask("PUT", "/api/v1/monitors/feed", status=201, json={"schedule": DAILY})
    api.clock.now = int(datetime.fromisoformat("2031-03-01T00:00Z").timestamp() * 1000)
    await api.ask("POST", f"{JOBS}/report/pause")
    await api.ask("POST", f"{JOBS}/report/resume")

    async def first_run_of_2032():
        runs = await api.get(f"{JOBS}/report/preview", after="2032-01-01T00:00:00Z")
        return runs["items"][0]["local"][:10]

    with monkeypatch.context() as patch, workers_in_this_process(api.context.services.workers):
        patch.setattr(libraries, "is_installed", lambda _: False)
        assert (await api.ask("PUT", OFFICE, json=definition)).json() == stored
        assert await api.problems("POST", f"{OFFICE}/refresh") == [("country", "missing_extra")]
    change = (await api.ask("POST", f"{OFFICE}/refresh?dry_run=true")).json()
    assert {"date": "2032-01-01", "open": False, "name": "New Year's Day"} in change["changed_days"]
    findings = change["rehearsal"]["findings"]
    assert [(one["kind"], one["jobs"]) for one in findings] == [
        ("removed", ["report", "monitor feed"])
    ]
    assert await first_run_of_2032() == "2032-01-01", "the job outlasts the dates"
    assert (await api.ask("POST", f"{OFFICE}/refresh")).json() == change
    assert await first_run_of_2032() == "2032-01-02"
    assert (await api.get(OFFICE))["known_until"] == "2036-12-31"


async def test_a_rehearsal_warns_of_a_run_that_would_start_at_once(api, office):
    api.clock.now += 12 * 3_600_000  # Thursday, 1 January 2026, at noon
    await api.create(name="pay", schedule=DAILY | {"cron": "0 9 2 * *", "when_closed": "previous"})
    await api.create(name="feed", schedule=DAILY | {"cron": "*/10 * * * *"})
    change = await api.ask("POST", f"{OFFICE}/rehearse", json={"closed": ["2026-01-02"]})
    assert sorted(one["text"] for one in change.json()["rehearsal"]["findings"]) == [
        "feed loses 144 runs: all runs on 2 January (UTC)",
        "pay has a run that moves into the past, so the misfire policy may start it at once",
        "pay moves from 09:00 on 2 January to 09:00 on 1 January (UTC)",
    ]
    assert (await api.get(OFFICE))["closed"] == []


async def test_dates_end_where_the_library_knows_only_a_part(api):
    api.clock.now = int(datetime.fromisoformat("2033-03-01T00:00Z").timestamp() * 1000)
    stored = (await api.ask("PUT", OFFICE, status=201, json={"country": "IN"})).json()
    assert stored["known_until"] == "2035-12-31"


@pytest.mark.parametrize("weekend", [["fri"], ["fri", "sat", "sun"]], ids=["moved", "longer"])
async def test_a_weekend_cannot_take_all_runs_from_a_job(api, office, weekend):
    await api.create(name="friday", schedule=DAILY | {"cron": "0 9 * * FRI", "when_closed": "skip"})
    refusal = await api.ask("PUT", OFFICE, status=422, json={"weekend": weekend})
    assert "the job friday without runs" in refusal.text


def weekly_file(weekend, day):
    schedule = DAILY | {"cron": f"0 9 * * {day}", "when_closed": "skip"}
    resources = {
        "calendars": [{"name": "office", "weekend": weekend}],
        "silences": [{"name": "window", "recurring": schedule, "duration": "1h"}],
        "monitors": [{"name": "feed", "schedule": schedule}],
        "jobs": [
            JOB | {"name": "weekly", "schedule": schedule},
            {"name": "child", "after": ["weekly"], "target": JOB["target"]},
        ],
    }
    return {"owner": "shop", "prune": True, "resources": resources}


async def apply_errors(api, file):
    steps = (await api.ask("POST", "/api/v1/apply", json=file)).json()["steps"]
    return {step["name"]: str(step["error"]) for step in steps if step.get("error")}


async def next_runs(api):
    jobs = (await api.get(JOBS))["items"]
    return {
        (await api.get("/api/v1/monitors/feed"))["due_at"],
        *(job["next_fire_at"] for job in jobs),
    }


@pytest.mark.slow
async def test_one_file_swaps_a_weekend_day_with_the_day_of_its_schedules(api):
    assert await apply_errors(api, weekly_file(["sat", "sun"], "FRI")) == {}
    assert await apply_errors(api, weekly_file(["fri", "sat"], "SUN")) == {}
    assert await next_runs(api) == {"2026-01-04T09:00:00Z"}


@pytest.mark.slow(except_for=["silence-mistake3"])
@pytest.mark.parametrize(
    ("kind", "mistake"),
    [
        ("job", {"schedule": DAILY | {"cron": "0 9 * * FRI"}}),
        ("job", {"pool": "missing"}),
        ("monitor", {"name": "renamed", "grace": "soon"}),
        ("silence", {"duration": "long"}),
    ],
)
async def test_a_file_cannot_leave_a_schedule_on_the_new_weekend(api, kind, mistake):
    await apply_errors(api, weekly_file(["sat", "sun"], "FRI"))
    file = weekly_file(["fri", "sat"], "SUN")
    file["resources"][f"{kind}s"][0] |= mistake
    assert f"would break {kind} " in (await apply_errors(api, file))["office"]
    assert await next_runs(api) == {"2026-01-02T09:00:00Z"}


async def test_a_new_weekend_is_refused_if_its_job_cannot_be_pruned(api):
    file = weekly_file(["sat", "sun"], "FRI")
    child = file["resources"]["jobs"].pop()
    await apply_errors(api, file)
    await api.ask("POST", JOBS, status=201, json=child)
    file = weekly_file(["fri", "sat"], "SUN")
    del file["resources"]["jobs"]
    errors = await apply_errors(api, file)
    assert await next_runs(api) == {"2026-01-02T09:00:00Z"}
    assert "would break job weekly" in errors["office"]


async def test_a_healthchecks_client_keeps_a_monitors_calendar(api, office):
    monitor = await api.ask("PUT", "/api/v1/monitors/feed", status=201, json={"schedule": DAILY})
    uuid = monitor.json()["ping_url"].rpartition("/")[2]
    await api.ask("POST", f"/api/v3/checks/{uuid}", json={"schedule": "0 8 * * *"})
    schedule = (await api.get("/api/v1/monitors/feed"))["schedule"]
    assert (schedule["cron"], schedule["calendar"]) == ("0 8 * * *", "office")


async def test_a_backfill_takes_only_business_days(api, office):
    await api.create(name="load", schedule=DAILY)
    await api.ask("PUT", OFFICE, json={"closed": ["2025-12-24..2025-12-26"]})
    body = {"from": "2025-12-22", "to": "2025-12-29"}
    found = await api.ask("POST", f"{JOBS}/load/backfills:preview", json=body)
    assert sorted(set(re.findall(r"2025-12-(\d\d)", found.text))) == ["22", "23", "29"]


async def test_a_patch_drops_the_fields_that_lose_their_meaning(api, office):
    await api.create(name="pay", schedule=DAILY | {"when_closed": "next"})
    for patch, expected in [
        ({"business_day": 2}, {"calendar": "office", "business_day": 2}),
        ({"calendar": None, "repeat": FORTNIGHT}, {"repeat": FORTNIGHT}),
        ({"repeat": {"days": 3}}, {"repeat": {"days": 3, "from": "2027-01-01"}}),
        ({"every": "1h"}, {}),
    ]:
        job = (await api.ask("PATCH", f"{JOBS}/pay", json={"schedule": patch})).json()
        days = job["schedule"].keys() & {"calendar", "when_closed", "business_day", "repeat"}
        assert {name: job["schedule"][name] for name in days} == expected


@pytest.mark.slow
async def test_one_file_changes_a_calendar_and_its_jobs(api):
    def file(closed, description):
        jobs = [JOB | {"name": name, "schedule": DAILY} for name in ("edited", "same")]
        jobs[0]["description"] = description
        resources = {
            "jobs": jobs,
            "monitors": [{"name": "feed", "schedule": DAILY}],
            "silences": [{"name": "window", "recurring": DAILY, "duration": "1h"}],
            "calendars": [{"name": "office", "closed": closed}],
        }
        return {"owner": "shop", "resources": resources}

    async def changes(path, body):
        steps = (await api.ask("POST", f"/api/v1/{path}", json=body)).json()["steps"]
        assert not any(step.get("error") for step in steps), steps
        return {step["name"]: step["action"] for step in steps if step["action"] != "keep"}

    assert len(await changes("apply", file([], ""))) == 5
    for path in ("plan", "apply"):
        found = await changes(path, file(["2026-01-01"], "new"))
        assert found == {"office": "update", "edited": "update"}
    jobs = (await api.get(JOBS))["items"]
    assert {job["next_fire_at"] for job in jobs} == {"2026-01-02T09:00:00Z"}
    exported = await api.get("/api/v1/export")
    assert await changes("plan", {"resources": exported["resources"]}) == {}
    assert "open_days" not in json.dumps([jobs, exported, await api.get("/api/v1/audit")])

    without = file([], "new") | {"prune": True}
    del without["resources"]["calendars"]
    assert "used by silence window" in (await api.ask("POST", "/api/v1/plan", json=without)).text
    assert len(await changes("apply", without | {"resources": {}})) == 5


async def test_the_coming_year_counts_only_business_days(api, office):
    await api.create(schedule=DAILY)
    await api.create(schedule={"cron": DAILY["cron"]})
    year = await api.get("/api/v1/timeline/year")
    assert year["fires"]["after"] == 261 + 365


async def test_a_program_that_names_no_calendar_agrees_with_a_monitor_that_has_one(api, office):
    """``tocsin exec`` has no option for a calendar, and warns of each ignored field."""

    async def ignored(**schedule):
        body = {"status": "started", "monitor": {"schedule": schedule}}
        answer = await api.ask("POST", "/api/v1/monitors/feed/reports", status=202, json=body)
        return answer.json().get("ignored_fields", [])

    assert await ignored(cron=DAILY["cron"]) == []
    await api.ask("PATCH", "/api/v1/monitors/feed", json={"schedule": DAILY})
    assert await ignored(cron=DAILY["cron"]) == await ignored(**DAILY) == []
    for other in ({"cron": "0 8 * * *"}, {"every": "1d"}, DAILY | {"when_closed": "next"}):
        assert await ignored(**other) == ["monitor.schedule"]
    assert (await api.get("/api/v1/monitors/feed"))["schedule"]["calendar"] == "office"


@pytest.mark.parametrize(("closed", "silenced"), [([], True), (["2026-01-01"], False)])
async def test_a_timeline_shows_a_silence_only_on_its_business_days(api, closed, silenced):
    await api.ask("PUT", OFFICE, status=201, json={"closed": closed})
    await api.ask("PUT", "/api/v1/monitors/feed", status=201, json={})
    await api.ask("POST", "/api/v1/monitors/feed/reports", status=202, json={"status": "failed"})
    await api.store.process_alerts(now=api.clock.now)
    api.clock.now += 9 * 3_600_000 + 60_000
    silence = {"recurring": DAILY, "duration": "1h"}
    await api.ask("PUT", "/api/v1/silences/window", status=201, json=silence)
    events = (await api.get("/api/v1/incidents/1/timeline"))["items"]
    assert any(one["kind"] == "silenced" for one in events) is silenced
