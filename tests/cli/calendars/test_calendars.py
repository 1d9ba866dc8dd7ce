"""``tocsin calendars``, the schedule options, ``rehearse`` and the library, with a real server."""

import json
from datetime import UTC, date, datetime, timedelta

import pytest

from tocsin.client import Client, Conflict

FILE = """\
calendars:
  - {name: bank, closed: [2097-01-01]}
jobs:
  - name: salary
    schedule: {cron: "0 7 25 * *", calendar: bank, when_closed: previous}
    target: {log: paid}
"""
YEAR = "--from", "2098-01-01", "--for", "1y"


def day_fields(shell, kind, name):
    schedule = json.loads(shell.run(kind, "show", name, "--json"))["schedule"]
    names = schedule.keys() & {"calendar", "when_closed", "business_day", "repeat"}
    return {name: schedule[name] for name in names}


def test_a_calendar_is_built_up_from_options_and_a_file(shell):
    shell.path.write_bytes("Date;Name\r\n06.01.2098;Drei Könige\r\n".encode("utf-16"))
    shell.run("calendars", "set", "shop", "--weekend", "sun", "--import", str(shell.path))
    shell.run("calendars", "set", "shop", "--open", "2098-12-21 Advent", "--closed", "2098-03-03")
    changed = shell.run("calendars", "set", "shop", "--remove", "2098-01-06", "--dry-run")
    assert changed.startswith("would update shop: 2 entries")
    shell.run("calendars", "set", "shop", "--remove", "2098-03-03")
    shown = shell.run("calendars", "show", "shop", "--year", "2098")
    assert shown.splitlines()[-2:] == [
        "Mon 2098-01-06  closed  Drei Könige",
        "Sun 2098-12-21  open    Advent",
    ]
    assert "no entry begins" in shell.run("calendars", "set", "shop", "--remove", "x", status=2)
    assert "no country or market" in shell.run("calendars", "refresh", "shop", status=5)
    shell.run("calendars", "set", "shop", "--country", "DE", "--region", "BY")
    shell.run("calendars", "set", "shop", "--market", "XETR")
    assert "No run changes" in shell.run("calendars", "refresh", "shop")
    assert "shop  XETR, 2 entries  Sun" in shell.run("calendars", "list")
    shell.run("calendars", "delete", "shop")


def test_an_import_shows_what_it_closes(shell):
    shell.path.write_text(
        "2098-01-06 Kings\n2098-02-14 Valentine\n2098-05-01 May\n2098-05-03 Sat\n"
    )
    options = "--import", str(shell.path), "--except", "valen", "--dry-run"
    shown = shell.run("calendars", "set", "new", *options)
    assert ["2098", "2"] in map(str.split, shown.splitlines())
    assert "left out: Valentine" in shown


def test_a_dry_run_lists_the_coming_dates_of_an_import(shell):
    day = datetime.now(UTC).date() + timedelta(30)
    shell.path.write_text(f"{day} Fair\n")
    shown = shell.run("calendars", "set", "new", "--import", str(shell.path), "--dry-run")
    assert shown.endswith(f"{day}  closed   Fair\n")


def test_closing_an_open_date_closes_it(shell):
    shell.run("calendars", "set", "fair", "--open", "2098-03-01..2098-03-03 Fair")
    shell.run("calendars", "set", "fair", "--closed", "2098-03-02")
    calendar = json.loads(shell.run("calendars", "show", "fair", "--json"))
    assert [day["open"] for day in calendar["days"]] == [True, False, True]
    assert calendar["open"] == ["2098-03-01 Fair", "2098-03-03 Fair"]


@pytest.mark.slow(except_for=["options1"])
@pytest.mark.parametrize("options", [(), ("--dry-run",)])
def test_a_country_without_its_region_warns_once(shell, options):
    shown = shell.run("calendars", "set", "britain", "--country", "GB", *options)
    assert " ".join(shown.split()).count("ENG, NIR, SCT, WLS") == 1


@pytest.mark.slow(except_for=["monitors-others1"])
@pytest.mark.parametrize(("kind", "others"), [("jobs", ("--log", "x")), ("monitors", ())])
def test_schedule_options_set_replace_and_remove(shell, kind, others):
    shell.run("calendars", "set", "office")
    options = "--cron", "0 9 * * *", "--calendar", "office", "--when-closed", "next"
    shell.run(kind, "create", "days", *options, *others)
    repeat = {"weeks": 2, "from": "2027-01-01"}
    for options, expected in [
        (("--cron", "0 8 * * *"), {"calendar": "office", "when_closed": "next"}),
        (("--business-day", "-1"), {"calendar": "office", "business_day": -1}),
        (("--calendar", "none", "--repeat", "2w from 2027-01-01"), {"repeat": repeat}),
        (("--every", "1h"), {}),
    ]:
        shell.run(kind, "update", "days", *options)
        assert day_fields(shell, kind, "days") == expected


def test_rehearse_shows_what_a_calendar_in_a_file_changes(shell):
    shell.write(FILE)
    shell.apply("--yes")
    before = shell.path.with_name("before.yaml")
    before.write_text(FILE)
    moves = "salary moves from 07:00 on 25 February to 07:00 on 24 February"
    shell.edit("2097-01-01", "2098-02-25")
    assert moves in shell.run("rehearse", str(shell.path), *YEAR, "--against", str(before))
    shell.write(shell.text.partition("jobs:")[0])
    assert moves in shell.run("rehearse", str(shell.path), *YEAR, "--fail-on", "moved", status=1)


def test_the_library_defines_and_uses_a_calendar(shell):
    with Client() as client:
        calendar = client.calendars.put("lib", country="NL", closed=[date(2098, 1, 6)])
        assert [calendar.is_open(date(2098, 1, day)) for day in (5, 6, 7)] == [False, False, True]
        assert client.calendars.refresh("lib") == calendar in client.calendars.list()
        monday = date(calendar.known_until.year + 1, 1, 1)
        monday += timedelta(-monday.weekday() % 7)
        client.calendars.put("lib", closed=[monday])
        fields = {"calendar": "lib", "when_closed": "next", "repeat": {"days": 3, "from": monday}}
        job = client.jobs.put("lib", cron="0 9 * * *", log="x", **fields)
        assert job.next_fire_at.date() == monday + timedelta(1)
        with pytest.raises(Conflict):
            client.calendars.delete("lib")
