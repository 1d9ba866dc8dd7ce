"""``jobs create`` says what will be repeated, and the incident says what was."""

import json

import pytest

from tests.cli.terminal import run_at_terminal
from tests.support.processes.process import wait_until
from tocsin.cli.jobs.policy_words import explain_retries


@pytest.mark.slow
def test_a_new_job_says_what_it_repeats(shell):
    for name, (options, line) in enumerate(
        [
            (
                (),
                "up to 3 attempts, on connection, dns, timeout (30s), 408, 425, 429, 5xx; "
                "runs may overlap",
            ),
            (("--max-attempts=1", "--overlap=skip"), "only after a crash"),
            (("--delivery=at-most-once", "--overlap=skip"), "nothing that may have arrived"),
        ]
    ):
        url = f"--url=http://127.0.0.1:{shell.port}/"
        output = shell.run("jobs", "create", f"job-{name}", "--every=1d", url, *options)
        assert f"repeats: {line}" in output.splitlines()


def test_a_new_job_says_whether_its_failures_are_listed(shell):
    for name, query in (("dated", "?day={{ fire_date }}"), ("plain", "")):
        url = f"--url=http://127.0.0.1:{shell.port}/{query}"
        output = shell.run("jobs", "create", name, "--every=1d", url)
        assert ("undone work: each failed run is listed" in output) is bool(query)
        assert ("undone work: failed runs are not listed" in output) is not bool(query)
    chosen = shell.run("jobs", "create", "poll", "--every=1d", url, "--preset=latest")
    assert "failed runs are not listed" in chosen
    assert "--track" not in chosen


@pytest.mark.slow
def test_a_terminal_gets_retries_and_tracking_in_words(shell):
    url = f"--url=http://127.0.0.1:{shell.port}/"
    _, shown = run_at_terminal("jobs", "create", "poll", "--every=1d", url, "--preset=latest")
    assert (
        "A run gets up to 6 attempts, after a connection error or a temporary HTTP error. "
        "Only the latest run matters: the next success makes up for a failure."
    ) in " ".join(shown.split())


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"retry": {"max_attempts": 1}}, "A failed run is not retried."),
        ({"delivery": "at_most_once"}, "A run that may have started its work is never repeated."),
        ({"retry": {"max_attempts": 2, "on": ["timeout", "409"]}}, "a timeout or HTTP 409."),
        ({"target": {"command": "x"}}, "A failed command is not retried; see --retry-on exit."),
        (
            {"target": {"command": "x"}, "retry": {"max_attempts": 2, "on": ["exit", "dns"]}},
            "2 attempts, after a failed command or a timeout.",
        ),
        ({"overlap": "allow"}, "Runs may overlap."),
    ],
)
def test_the_words_follow_the_retry_policy(fields, words):
    job = {"target": {"url": "x"}, "retry": {"max_attempts": 3, "on": ["5xx"]}}
    assert explain_retries(job | fields).endswith(words)


@pytest.mark.slow
def test_the_incident_of_a_slow_target_counts_its_calls(shell):
    url = f"--url=http://127.0.0.1:{shell.port}/"  # It listens, and never responds.
    shell.run("jobs", "create", "slow", "--every=1d", url, "--timeout=1s", "--max-attempts=2")
    shell.run("jobs", "trigger", "slow")
    listed = wait_until(lambda: shell.run("incidents", "list", "--json"), "an incident", poll=0.5)
    shown = shell.run("incidents", "show", str(json.loads(listed)["number"]), "--json")
    assert "called 2 times, and each call may have worked" in shown
