"""Periods and repairs through the command line and the library, at 80 columns."""

import json
import os
import re
import shlex
from datetime import UTC, date, datetime

import httpx
import pytest

from tests.support.postgres.postgres import new_database
from tests.support.processes.cluster import ClusterNode, PostgresRows
from tests.support.processes.process import KEY, Tocsin, wait_until
from tests.support.scale import sampled
from tests.unit.cli.fake_api import Answer, serving_fake
from tocsin.client import Client, Conflict, Invalid

RANGE = ("--from", "2024-03-30", "--to", "2024-03-31")
FAILED = """\
PERIOD                        STATE     REASON
Sun 2024-03-31 03:00:00 CEST  not done  Its run failed: HTTP 500 Internal Server
                                        Error (expected 2xx).
Sat 2024-03-30 03:00:00 CET   done      A run succeeded.
"""
STEPS = """\
2 periods, in this order:

1. dump  1 period
   Sun 2024-03-31 03:00:00 CEST  not done  Its run failed: HTTP 500 Internal
                                           Server Error (expected 2xx).

2. purge  1 period
   Sun 2024-03-31 03:00:00 CEST  not done  Its run gave up waiting for dump. No
                                           call was made.
"""


@pytest.fixture(scope="module", params=sampled(["sqlite", "postgres"], "sqlite"))
def server(request, tmp_path_factory):
    """The replicated store is the subject of replicated/test_followers.py."""
    home = tmp_path_factory.mktemp("server")
    if request.param == "postgres":
        url = new_database()
        made = ClusterNode(home, url=url, rows=PostgresRows(url))
    else:
        made = Tocsin(home)
    yield made.start()
    made.close()


@pytest.fixture
def target(shell, monkeypatch):
    """The target of the chain ``dump``, ``purge``."""
    monkeypatch.setenv("COLUMNS", "80")
    with serving_fake() as fake:
        once = ("--max-attempts", "1", "--url")
        schedule = ("--cron", "0 3 * 3 *", "--tz", "Europe/Berlin")
        shell.run("jobs", "create", "dump", *schedule, *once, f"{fake.url}/dump")
        shell.run("jobs", "create", "purge", "--after", "dump", *once, f"{fake.url}/purge")
        fake.on("POST", "/dump", {})
        fake.on("POST", "/purge", {})
        yield fake


def fail_second_day(shell, target):
    target.on("POST", "/dump", {}, Answer(status=500))
    return shell.run("jobs", "backfill", "dump", *RANGE, "--downstream", "--wait", status=1)


def test_periods_are_listed_with_their_reasons_and_runs(shell, target):
    assert shell.run("jobs", "periods", "dump", "--to", "2024-12-31") == (
        "dump has no such periods\n"
    )
    fail_second_day(shell, target)
    assert shell.run("jobs", "periods", "dump", *RANGE) == (
        "'tocsin jobs repair dump --dry-run' shows what a repair would run\n" + FAILED
    )
    assert "Sun 2024-03-31 03:00:00 CEST  not done" in shell.run("jobs", "periods", "purge")
    assert "the newest 1;" in shell.run("jobs", "periods", "dump", "-n", "1")

    period = json.loads(shell.run("jobs", "periods", "dump", "-s", "open", "--json"))
    (run,) = period["executions"]
    listed = shell.run("jobs", "periods", "dump", "-s", "not-done", "-s", "in-progress", "--runs")
    assert listed.endswith(f"(expected 2xx).\n  {run['id']}  backfill  failed\n")


@pytest.mark.slow
def test_a_repair_runs_the_parent_first_and_nothing_twice(shell, target):
    fail_second_day(shell, target)
    target.asked.clear()
    assert shell.run("jobs", "repair", "dump", "--dry-run") == f"would repair {STEPS}"
    assert shell.run("jobs", "repair", "dump", "--to", "2024-03-30").startswith(
        "nothing is selected: no run in this range has failed\n"
    )

    again = shell.run("jobs", "repair", "dump", "--wait", status=1)
    assert "purge  0 of 1 period succeeded, 1 skipped for a parent" in again
    assert target.calls() == ["POST /dump"]

    target.on("POST", "/dump", {})
    assert shell.run("jobs", "repair", "purge", "--wait") == (
        f"repairing {STEPS}\ndump   1 of 1 period succeeded\npurge  1 of 1 period succeeded\n"
    )
    assert shell.run("jobs", "repair", "dump", "--wait") == "nothing to repair: no work is undone\n"
    assert target.calls() == ["POST /dump", "POST /dump", "POST /purge"]
    assert shell.run("jobs", "backfill", "dump").startswith("Repair of dump  succeeded\n")


@pytest.mark.slow
def test_a_repair_lists_what_it_leaves_with_a_command_that_works(shell, target):
    fail_second_day(shell, target)
    shell.run("jobs", "pause", "dump")
    left = shell.run("jobs", "repair", "dump", "--wait", status=1)
    assert left.startswith(
        "nothing can be repaired without the steps below\n\n2 periods need your decision:\n"
    )
    assert "   Resume the job, and repair again.\n" in left
    assert max(map(len, left.splitlines())) <= 80
    program, *command = shlex.split(left.splitlines()[-1])
    assert (program, *command[:3]) == ("tocsin", "jobs", "trigger", "purge")
    shell.run(*command, "--wait")
    found = json.loads(shell.run("jobs", "repair", "dump", "--json"))
    assert [item["job_name"] for item in found["remaining"]] == ["dump"]


@pytest.mark.slow
def test_a_backfill_shows_its_periods_and_fails_with_its_child(shell, target):
    target.on("POST", "/purge", Answer(status=500))
    waited = shell.run("jobs", "backfill", "dump", *RANGE, "--downstream", "--wait", status=1)
    for shown in (waited, shell.run("jobs", "backfill", "dump")):
        assert shown.startswith("Backfill of dump  failed\n")
        assert "Progress    2 of 2 periods succeeded\n" in shown
        assert "Downstream  purge: 0 of 2 periods succeeded, 2 failed\n" in shown
        assert shown.endswith("Sat 2024-03-30 03:00:00 CET   done   A run succeeded.\n")
    assert shell.run("jobs", "backfill", "purge").count("HTTP 500") == 2


def test_the_history_shows_the_period_and_parameters_of_each_run(shell):
    schedule = ("--cron", "0 3 * 3 *", "--tz", "Europe/Berlin")
    shell.run("jobs", "create", "export", *schedule, "--log", "x", "--param", "region=eu")
    shell.run("jobs", "backfill", "export", *RANGE, "--param", "region=us", "--wait")
    listed = shell.run("runs", "list", "export")
    assert [listed.count(text) for text in ("2024-03-30", "2024-03-31", "region=us")] == [1, 1, 2]


@pytest.mark.parametrize(
    ("command", "status", "message"),
    [
        ("periods dump --state late", 2, "--state"),
        ("periods dump --from yesterday", 2, "--from: 'yesterday' is invalid"),
        ("periods dmp", 4, "Did you mean 'dump'?"),
        ("repair dump --from 2999-01-01", 2, "--from: '2999-01-01' is in the future"),
        ("repair dump --dry-run --wait", 2, "--wait: cannot be combined"),
        ("repair dmp", 4, "Did you mean 'dump'?"),
    ],
)
def test_an_error_names_its_cause(shell, command, status, message):
    shell.run("jobs", "create", "dump", "--cron", "0 3 * 3 *", "--log", "x")
    assert message in shell.run("jobs", *command.split(), status=status)


@pytest.mark.slow
def test_the_library_lists_periods_and_repairs_them(server, shell, target):
    fail_second_day(shell, target)
    days = [datetime(2024, 3, 30, 2, tzinfo=UTC), datetime(2024, 3, 31, 1, tzinfo=UTC)]
    namespace = os.environ["TOCSIN_NAMESPACE"]
    with Client(f"127.0.0.1:{server.port}", key=KEY, namespace=namespace) as client:
        (backfill,) = client.backfills.list("dump")
        assert [(child.job_name, child.blocked) for child in backfill.children] == [("purge", 1)]
        assert client.backfills.list("purge")[0].blocked == 1

        failed, done = client.periods.list("dump", date(2024, 3, 1), "2024-03-31")
        assert [(done.fire_time, done.state), (failed.fire_time, failed.state)] == [
            (days[0], "done"),
            (days[1], "open"),
        ]
        assert list(client.periods.list("dump", state=["open", "uncertain"])) == [failed]
        assert client.executions.get(failed.execution_ids[0]).state == "failed"
        grid = client.periods.grid("purge")
        assert list(grid.columns[:2]) == days
        assert [(row.name, row.cells[1].reason) for row in grid.rows] == [
            ("dump", "failed"),
            ("purge", "upstream"),
        ]

        preview = client.repairs.preview("dump")
        assert [(step.job_name, step.total) for step in preview.steps] == [
            ("dump", 1),
            ("purge", 1),
        ]
        with pytest.raises(ValueError, match="a preview does not run"):
            client.repairs.wait(preview)
        with pytest.raises(Invalid, match="from"):
            client.repairs.start("dump", date(2999, 1, 1))

        shell.run("pools", "set", "db", "--concurrency", "0")
        client.jobs.update("dump", pool="db")
        repair = client.repairs.start("dump")
        with pytest.raises(TimeoutError):
            client.repairs.wait(repair, timeout=0)
        with pytest.raises(Conflict):
            client.repairs.start("dump")
        target.on("POST", "/dump", {})
        shell.run("pools", "set", "db", "--concurrency", "1")
        assert [step.state for step in client.repairs.wait(repair, timeout=60)] == ["succeeded"] * 2
        assert client.repairs.preview("dump").total == 0


@pytest.mark.slow
@pytest.mark.parametrize("is_mended", [True, False])
def test_a_repair_waits_for_work_that_is_being_tried_again(shell, target, is_mended):
    target.on("POST", "/sync", Answer({}, status=503))
    shell.run(
        *("jobs", "create", "sync", "--on-demand", "--url", f"{target.url}/sync"),
        *("--max-attempts", "2", "--retry-initial", "4s"),
    )
    shell.run("jobs", "trigger", "sync")
    wait_until(lambda: "for its retry" in shell.run("jobs", "periods", "sync"), "the retry waits")
    if is_mended:
        target.on("POST", "/sync", {})
    shown = shell.run("jobs", "repair", "sync", "--wait", status=0 if is_mended else 1)
    assert shown.startswith("nothing to start\n\nBeing tried again: 1 period\n")
    assert target.calls() == ["POST /sync"] * 2


def test_undone_work_is_shown_until_it_is_marked(shell, target):
    fail_second_day(shell, target)
    listed = shell.run("undone")
    assert listed.startswith("undone work: 2 periods\n")
    assert max(map(len, listed.splitlines())) <= 80
    namespace = os.environ["TOCSIN_NAMESPACE"]
    suggested = shell.run("undone", "--namespace", namespace).splitlines()[-3:]
    assert all(line.endswith(f" --namespace {namespace}") for line in suggested)
    assert re.search(r"\ndump +undone \(2\).*  purge waits for it", shell.run("status"))
    assert "1 period; see 'tocsin undone dump'" in shell.run("jobs", "show", "dump")
    mark = ("jobs", "mark", "dump", "skipped", "2024-03-31")
    assert "--downstream skips them too" in shell.run(*mark, "--dry-run")
    assert len(shell.run("undone", "--json").splitlines()) == 2
    assert "also skips 1 period of purge" in shell.run(*mark, "--downstream", "--note", "Holiday")
    assert shell.run("undone") == "undone work: none\n"
    assert "Holiday" in shell.run("jobs", "periods", "dump", "-s", "skipped", *RANGE)
    assert shell.run("jobs", "repair", "dump", "--wait") == "nothing to repair: no work is undone\n"


def test_deliveries_that_a_pause_dropped_are_repaired(shell, target):
    shell.run("jobs", "create", "ship", "--on-demand", "--url", f"{target.url}/dump")
    url = re.search(r"http\S+", shell.run("jobs", "trigger-url", "ship", "--new"))[0]
    shell.run("jobs", "pause", "ship")
    for number in range(3):
        httpx.post(url, json={"number": number}).raise_for_status()
    assert "3 undone periods" in shell.run("jobs", "resume", "ship")
    reported = shell.run("undone")
    assert ("tocsin jobs repair ship\n" in reported, target.calls()) == (True, [])
    shell.run("jobs", "repair", "ship", "--wait", "--period", re.search(r" id (\S+)", reported)[1])
    assert len(target.calls()) == 1
    shell.run("jobs", "repair", "ship", "--wait")
    assert (len(target.calls()), shell.run("undone")) == (3, "undone work: none\n")


@pytest.mark.slow
def test_a_repair_does_not_list_work_that_its_window_has_done(shell, target):
    url = target.url + "/sync?since={{ since }}"
    shell.run("jobs", "create", "sync", "--on-demand", "--max-attempts", "1", "--url", url)
    target.on("POST", "/sync", Answer({}, status=500))
    for _ in range(2):
        shell.run("jobs", "trigger", "sync", "--wait", status=1)
    newest, _ = map(json.loads, shell.run("jobs", "periods", "sync", "--json").splitlines())
    target.on("POST", "/sync", {})
    reported = shell.run("jobs", "repair", "sync", "--wait", "--period", newest["id"])
    assert shell.run("undone") == "undone work: none\n"
    assert "Undone work" not in reported


def test_the_library_lists_marks_and_selects_undone_work(server, shell, target):
    fail_second_day(shell, target)
    target.asked.clear()
    namespace, url = os.environ["TOCSIN_NAMESPACE"], f"http://127.0.0.1:{server.port}"
    metrics = httpx.get(f"{url}/metrics", headers={"Authorization": f"Bearer {KEY}"}).text
    assert f'tocsin_undone_periods{{namespace="{namespace}"}} 2.0' in metrics
    with Client(url, key=KEY, namespace=namespace) as client:
        (marked,) = client.periods.mark("dump", "done", date(2024, 3, 31), note="By hand")
        (entry,) = client.periods.undone()
        assert (marked.status, entry.job_name, entry.period.status) == ("done", "purge", "not_done")
        client.repairs.wait(client.repairs.start("dump", periods=[entry]), timeout=60)
        assert (target.calls(), list(client.periods.undone())) == (["POST /purge"], [])
