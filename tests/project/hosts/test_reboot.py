"""A runner's host reboots, or loses power, during a run."""

import pytest

from tests.project.hosts.guide import TIMEOUT, job_statuses, set_up_runner
from tests.support.processes.process import wait_until

SLOW = """
[commands.slow]
script = "touch /started; sleep 600"
schedule = "@yearly"
retry = { max_attempts = 1 }
"""


@pytest.mark.parametrize("clean", [True, False])
def test_the_alert_names_the_reboot_and_a_clean_one_is_not_refused(host, server, authority, clean):
    set_up_runner(host, server, authority)
    host.write("/etc/tocsin/runner.d/slow.toml", SLOW)
    wait_until(lambda: job_statuses(server), "the job exists")
    server.cli("tocsin jobs trigger db-1.slow")
    wait_until(lambda: host.exists("/started"), "the command runs")
    if clean:
        host.reboot()
    else:
        host.power_off()
        host.boot()

    def read_log():
        return host.run("journalctl --boot --unit tocsin-runner").stdout

    wait_until(lambda: "runner.connected" in read_log(), "the runner is back", timeout=TIMEOUT)
    assert not (clean and "another instance" in read_log())
    wait_until(lambda: "reboot" in str(server.get("/incidents")["items"]), "the alert says why")
