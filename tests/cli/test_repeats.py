"""``jobs create`` says what will be repeated, and the incident says what was."""

import json

import pytest

from tests.support.process import wait_until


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
def test_the_incident_of_a_slow_target_counts_its_calls(shell):
    url = f"--url=http://127.0.0.1:{shell.port}/"  # It listens, and never responds.
    shell.run("jobs", "create", "slow", "--every=1d", url, "--timeout=1s", "--max-attempts=2")
    shell.run("jobs", "trigger", "slow")
    listed = wait_until(lambda: shell.run("incidents", "list", "--json"), "an incident", poll=0.5)
    shown = shell.run("incidents", "show", str(json.loads(listed)["number"]), "--json")
    assert "called 2 times, and each call may have worked" in shown
