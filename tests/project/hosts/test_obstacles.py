"""What a user hears when a real cron or timer starts no job."""

import pytest

from tests.project.hosts.guide import write_script
from tests.project.hosts.watching import alerted, expect_healths, install, monitors
from tests.support.processes.process import wait_until
from tests.support.suite.needs import CronieHost, SystemdHost

IGNORED = "cron ignores the whole file, because a line has a bad hour"
TIMER = "dpkg-db-backup.timer"


def read_incidents(server):
    listed = server.get("/incidents")["items"]
    return str([server.get(f"/incidents/{incident['id']}") for incident in listed])


def descriptions(server):
    return str([monitor["description"] for monitor in monitors(server).values()])


@pytest.mark.parametrize(
    "tree",
    [
        pytest.param(SystemdHost.tree, id="debian"),
        pytest.param(CronieHost.tree, id="cronie", marks=pytest.mark.needs("cronie-host")),
    ],
)
def test_alerts_name_an_ignored_file_and_an_expired_password(boot, tree, server, authority):
    host, is_debian = boot("db-1", tree), tree == SystemdHost.tree
    for name in ("good", "bad", "backup"):
        write_script(host, name, "true")
    host.write("/etc/cron.d/jobs", "* * * * * root /opt/good\n0 25 * * * root /opt/bad\n")
    host.run("useradd -m ann; chage -d 0 ann; echo '* * * * * /opt/backup' | crontab -u ann -")
    host.run(f"systemctl restart {'cron' if is_debian else 'cronie'}")  # Before the watcher runs.
    install(host, server, authority, "--yes")
    missed = {"ann.backup", "root.good"} if is_debian else {"ann.backup"}
    wait_until(lambda: alerted(server) == {*missed, "source/db-1"}, "alerts", timeout=300, poll=3)
    incidents = read_incidents(server)
    assert "cron refused the last job of ann, whose password had expired" in incidents
    assert (f"/etc/cron.d/jobs: {IGNORED}" in incidents) == is_debian
    assert (f": good; {IGNORED}" in incidents) == is_debian

    host.run("sed -i s/25/2/ /etc/cron.d/jobs")
    host.run("chage -d -1 ann")
    wait_until(lambda: "expired" not in descriptions(server), "a run", timeout=120, poll=3)
    wait_until(lambda: server.get("/sources/db-1")["error"] is None, "the problem ends", poll=2)
    assert IGNORED not in descriptions(server)


def test_a_packages_stopped_timer_is_unknown_until_it_runs(host, server, authority):
    install(host, server, authority, "--yes")
    run = f"systemctl start {TIMER.replace('.timer', '.service')}"
    wait_until(lambda: TIMER in monitors(server), "the monitor", poll=2)
    host.run(run)
    expect_healths(server, {TIMER: "up"})
    host.run(f"systemctl stop {TIMER}")
    wait_until(lambda: monitors(server)[TIMER]["health"] != "up", "a change", timeout=240, poll=3)
    unknown = {name for name, seen in monitors(server).items() if seen["health"] == "unknown"}
    assert unknown == {TIMER}
    host.run(f"systemctl start {TIMER}; {run}")
    expect_healths(server, {TIMER: "up"})
    assert alerted(server) == set()
