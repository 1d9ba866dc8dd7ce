"""The period report through the command line, at 80 columns, and through the library."""

import json
import re
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from tests.support.processes.missed_night import after_an_outage
from tests.support.processes.process import KEY
from tocsin.client import Client


@pytest.fixture(scope="module")
def night(tmp_path_factory):
    with after_an_outage(tmp_path_factory.mktemp("server")) as found:
        yield found


@pytest.fixture(scope="module")
def server(night):
    return night[0]


@pytest.fixture
def status(shell, monkeypatch):
    monkeypatch.setenv("TOCSIN_NAMESPACE", "default")
    monkeypatch.setenv("COLUMNS", "80")
    return lambda *words, **options: shell.run("status", *words, **options)


def test_the_report_names_the_outage_and_gives_times_in_each_job_s_zone(status, night):
    due, printed = night[1], status("--since", "63h")
    outage, heading, backup, invoices, *rest = (
        " ".join(own.split()) for own in printed.split("\n")
    )
    assert re.fullmatch(r"Tocsin was down \w+ \d\d:\d\d to .*: 1 run to check, 1 late", outage)
    assert heading == "NAME DUE DONE LATE NOT DONE CHECK WHY"
    assert re.fullmatch(rf"backup 1 0 0 0 1 {due:%a %H:%M}( UTC)?, outage", backup)
    in_tokyo = due.astimezone(ZoneInfo("Asia/Tokyo"))
    assert invoices.startswith(f"invoices 1 1 1 0 0 {in_tokyo:%a %H:%M} Asia/Tokyo, started ")
    assert "1 other did 1 run on time" in rest
    assert "`tocsin undone` lists" in printed


def test_the_options_choose_the_rows(status):
    def names(*words):
        return [row["name"] for row in json.loads(status("--json", *words))["items"]]

    assert names("--since", "1d", "--all") == ["backup", "invoices", "fine"]
    assert names("--since", "1d", "--tag", "db") == ["backup"]
    later = f"{datetime.now().astimezone() + timedelta(minutes=2):%H:%M}"
    assert names("--since", "6h", "--until", later) == ["backup", "invoices"]
    assert names("--since", "1d", "--until", "4h", "--all") == []
    assert status("--since", "2d", "--until", "1d").startswith("Nothing was due from ")
    assert "add --since" in status("--all", status=2)


def test_the_status_has_counts_and_no_percentage(status):
    printed = status()
    assert ("2 succeeded" in printed, "%" in printed) == (True, False)


def test_the_library(server):
    with Client(f"http://127.0.0.1:{server.port}", key=KEY) as client:
        report = client.periods.report(timedelta(hours=63))
        assert [(row.name, row.counts.late, row.why) for row in report.rows] == [
            ("backup", 0, "outage"),
            ("invoices", 1, "outage"),
        ]
        assert (report.totals.due, report.trouble.startswith("Tocsin was down for 4h")) == (3, True)
        assert len(client.periods.report(everything=True, tags=["db"]).rows) == 1
