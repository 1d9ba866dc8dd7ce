"""The command line names results in words, rounds its times, and prints only what applies."""

import re

import pytest

from tocsin.cli.display.output import format_outcome
from tocsin.domain.executions.model import ErrorKind, Reason

RAW_INSTANT = re.compile(r"\d\dT\d\d:\d\d|:\d\d\.\d{3}")


@pytest.mark.parametrize("kind", ErrorKind)
def test_a_failure_is_not_called_by_its_code(kind):
    run = {"state": "failed", "error_kind": kind.value, "http_status": 500}
    said = format_outcome(run, 0).plain
    assert "_" not in said
    assert said.split()[1:] != [kind.value]


@pytest.mark.parametrize("reason", Reason)
def test_a_skip_is_not_called_by_its_code(reason):
    said = format_outcome({"state": "skipped", "reason": reason.value}, 0).plain
    assert said.startswith("skipped: ")
    assert not re.search("_|upstream|misfire|overlap|requested", said)


def test_a_job_and_its_run_have_no_raw_instant(shell):
    printed = shell.run("jobs", "create", "sync", "--every", "1h", "--log", "x")
    printed += shell.run("jobs", "pause", "sync", "--until", "2h")
    printed += (result := shell.run("jobs", "trigger", "sync", "--wait"))
    printed += shell.run("runs", "show", result.split()[-1])
    for command in (("jobs", "show"), ("jobs", "periods"), ("runs", "list")):
        printed += shell.run(*command, "sync")
    assert RAW_INSTANT.findall(printed) == []


def test_a_job_has_one_line_for_its_defaults_and_a_row_for_each_choice(shell):
    def labels():
        shown = shell.run("jobs", "show", "sync")
        return set(re.findall(r"(?m)^(Retry|Misfire|Overlap|Delivery|Success|Defaults)\b", shown))

    shell.run("jobs", "create", "sync", "--every", "1m", "--log", "x")
    assert labels() == {"Defaults"}
    assert "up to 3 attempts; skips a time while" in shell.run("jobs", "show", "sync")
    shell.run("jobs", "update", "sync", "--overlap", "allow", "--max-attempts", "1")
    assert labels() == {"Defaults", "Overlap", "Retry"}


def test_waiting_for_a_run_prints_its_result_its_output_and_one_id(shell, server):
    url = f"http://127.0.0.1:{server.port}/api/v1/nothing"
    shell.run("jobs", "create", "bad", "--on-demand", "--url", url, "--max-attempts", "1")
    printed = shell.run("jobs", "trigger", "bad", "--wait", status=1)
    assert printed.startswith("bad  failed 40")
    assert (printed.count("HTTP 40"), "Last response:" in printed) == (1, True)
    assert (
        len(re.findall(r"\w{8}-\w{4}-\w{4}-\w{4}-\w{12}", printed.replace("request_id", ""))) == 1
    )


@pytest.mark.parametrize(
    ("collection", "option", "step"),
    [("jobs", "--tag", "create"), ("monitors", "--tag", "create"), ("runs", "--tag", "trigger")],
)
def test_an_empty_list_says_how_to_begin_unless_it_is_filtered(shell, collection, option, step):
    assert f" {step} " in shell.run(collection, "list").partition("`tocsin")[2]
    assert f"there are no such {collection}\n" in shell.run(collection, "list", option, "x")


def test_undone_is_a_main_command(shell):
    assert re.search(r"(?m)^  undone  ", shell.run("--help"))


def test_a_period_keeps_the_zone_of_its_job(shell):
    shell.run("jobs", "create", "bill", "--cron", "0 2 * * *", "--tz", "Asia/Kolkata", "--log", "x")
    result = shell.run("jobs", "trigger", "bill", "--for", "2026-01-08", "--wait")
    for printed in (result, shell.run("runs", "show", result.split()[-1])):
        assert "Thu 2026-01-08 02:00:00 IST" in printed
    assert " 02:00 IST" in shell.run("runs", "list")


def test_the_defaults_of_a_job_that_never_repeats_a_call_say_so(shell):
    options = ("--on-demand", "--url", "https://example.com", "--preset", "never-twice")
    shell.run("jobs", "create", "pay", *options)
    assert "attempts if no call was sent" in shell.run("jobs", "show", "pay")
