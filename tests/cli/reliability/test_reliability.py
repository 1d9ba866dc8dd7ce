"""``tocsin reliability`` against a real node with two months of history."""

import asyncio
import csv
import json
import re

import pytest

from tests.api.reliability.history import JOBS, write_history
from tests.support.processes.process import KEY, Tocsin, now_ms
from tocsin.cli.main import run
from tocsin.domain.instant import DAY
from tocsin.domain.reliability.counts import format_rate
from tocsin.domain.reliability.period import format_day


@pytest.fixture(scope="module")
def now():
    return now_ms()


@pytest.fixture(scope="module")
def node(tmp_path_factory, now):
    made = Tocsin(tmp_path_factory.mktemp("reliability"))
    asyncio.run(write_history(made.database_url(), now))
    yield made.start()
    made.close()


@pytest.fixture
def period(now):
    """Twenty days that have ended, so that the running node does not change their figures."""
    return {"from": format_day(now // DAY - 21), "to": format_day(now // DAY - 2)}


@pytest.fixture
def report(node, period, monkeypatch, capfd):
    def run_command(*options, status=0):
        days = () if "--month" in options else ("--from", period["from"], "--to", period["to"])
        server = f"http://127.0.0.1:{node.port}"
        assert run(["reliability", *days, *options, "--server", server]) == status
        printed = capfd.readouterr()
        return printed.out + printed.err

    monkeypatch.setenv("TOCSIN_KEY", KEY)
    return run_command


def test_the_summary_has_the_figures_of_the_api(report, node, period):
    expected, text = node.get("/reliability", **period, limit=2), report("--limit", "2")
    current, previous = (format_rate(expected[one]["uptime"]) for one in ("current", "previous"))
    assert re.search(rf"Uptime +{current} +{previous} +[+-]\d", text)
    assert "No data on 2 of 20 days." in text
    assert re.search(rf"Worst offenders\n.*\n{expected['worst'][0]['name']} ", text)
    assert re.search(r"Getting slower\n.*\ninvoice-run ", text)
    assert "and 2 more; use --limit or --csv" in text
    assert json.loads(report("--limit", "2", "--json")) == expected


def test_days_without_data_are_marked(report):
    assert report("--by", "day").count("no data") == 2
    assert re.search(r"cert-renewal .* \+{14}\.\.\+{4}\s", report("--by", "monitor"))
    assert "No data for these days." in report("--month", "2020-01")


def test_the_csv_has_every_row_of_a_tag(report):
    rows = csv.DictReader(report("--tag", "team:growth", "--csv", "--limit", "1").splitlines())
    assert {row["name"] for row in rows} == {n for n in JOBS if JOBS[n][0] == "team:growth"}


def test_errors_name_the_option(report):
    assert "--month" in report("--month", "June", status=2)
    assert "--csv cannot be combined with --json" in report("--csv", "--json", status=2)
