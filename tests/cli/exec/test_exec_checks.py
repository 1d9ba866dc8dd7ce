"""``tocsin exec`` with bounds, keywords and unknown options, against a real server."""

import json

import pytest

from tests.cli.terminal import run_at_terminal

CHECKS = "--every 1d --expect 'rows>=1' --expect 'bad<=0' --usual rows,duration"


@pytest.mark.slow
def test_the_options_define_the_monitor_and_judge_its_first_run(cron):
    keywords = "--failure-keyword Traceback --success-keyword done"
    _, monitor = cron(f"{CHECKS} {keywords} -- echo rows=0 bad=0 done >/dev/null 2>&1")
    assert (monitor["expect"], monitor["usual"]) == (["rows>=1", "bad<=0"], ["rows", "duration"])
    assert (monitor["health"], monitor["error"]) == ("down", "rows is 0, expected at least 1")

    for output, health in (("done", "up"), ("Traceback done", "down")):
        _, monitor = cron(f"{CHECKS} {keywords} -- echo rows=5 bad=0 {output} >>log 2>&1")
        assert monitor["health"] == health


@pytest.mark.parametrize("rest", ["-- echo rows=0 >data", "--no-output -- echo rows=0"])
def test_output_that_is_not_seen_fails_no_bound(cron, rest):
    errors, monitor = cron(f"{CHECKS} {rest}")
    assert "its output was not seen, so rows, bad could not be checked" in errors
    assert monitor["health"] == "unknown"


@pytest.mark.slow
def test_a_terminal_fails_no_bound_that_a_person_has_set(shell):
    shell.run("monitors", "create", "m", "--every", "1d", "--expect", "rows>=1")
    status, shown = run_at_terminal("exec", "--monitor", "m", "--", "echo", "rows=5")
    assert (status, "its output was not seen" in shown) == (0, True)
    assert json.loads(shell.run("monitors", "show", "m", "--json"))["health"] == "unknown"
    assert shell.run("incidents", "list", "--json") == ""


@pytest.mark.parametrize(
    ("script", "health"), [("echo rows=5 bad=0 >&2", "up"), ("echo bad=3 >&2", "down")]
)
def test_numbers_on_standard_error_count_while_the_data_goes_to_a_file(cron, script, health):
    assert cron(f"{CHECKS} -- sh -c '{script}' >data")[1]["health"] == health


def test_visible_output_without_the_number_fails(cron):
    assert cron(f"{CHECKS} -- true")[1]["health"] == "down"


def test_a_bound_that_the_server_refuses_proves_no_success(cron):
    errors, monitor = cron("--every 1d --expect 'rows=>1' -- echo rows=0")
    assert "monitor.expect" in errors
    assert monitor["health"] == "unknown"


def test_an_unknown_option_sends_no_output_or_settings_and_proves_no_success(cron, shell):
    cron("--every 1d -- true")
    line = "--no-outptu --colour red --every 5m -- sh -c 'echo secret; exit {}'"

    errors, monitor = cron(line.format(0))
    assert "there is no option --no-outptu" in errors
    assert (monitor["health"], monitor["schedule"]["every"]) == ("unknown", "1d")
    assert "--no-outptu" in monitor["no_result"]

    _, monitor = cron(line.format(3), status=3)
    assert (monitor["health"], monitor["error"]) == ("down", "exit status 3")
    reports = map(json.loads, shell.run("monitors", "reports", "m", "--json").splitlines())
    assert {report["size"] for report in reports} == {0}


def test_an_unknown_option_on_a_new_line_still_alerts(cron):
    errors, monitor = cron("--every 1d --expct 'rows>=1' -- false", status=1)
    assert "there is no option --expct" in errors
    assert (monitor["health"], monitor["schedule"]) == ("down", None)


def test_a_failure_keyword_that_cannot_be_seen_is_mentioned(cron):
    errors, _ = cron("--every 1d --failure-keyword ERROR -- echo ERROR >>log")
    assert "standard output was not seen" in errors
