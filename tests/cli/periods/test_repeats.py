"""An incident says what was repeated."""

import json

import pytest

from tests.support.processes.process import wait_until


@pytest.mark.slow
def test_the_incident_of_a_slow_target_counts_its_calls(shell):
    url = f"--url=http://127.0.0.1:{shell.port}/"  # It listens, and never responds.
    retries = "--max-attempts=2", "--retry-on=timeout"
    shell.run("jobs", "create", "slow", "--every=1d", url, "--timeout=1s", *retries)
    shell.run("jobs", "trigger", "slow")
    listed = wait_until(lambda: shell.run("incidents", "list", "--json"), "an incident", poll=0.5)
    shown = shell.run("incidents", "show", str(json.loads(listed)["number"]), "--json")
    assert "called 2 times, and each call may have worked" in shown
