"""Timers that stop running, clones and retirement, under a real systemd."""

import secrets

from tests.project.hosts.guide import TIMEOUT
from tests.project.hosts.watching import add_timer, expect_healths, install, monitors
from tests.support.processes.process import wait_until

SERVICE = "Type=oneshot\nExecStart=true"
TYPO = "Mon*-*-* 03:00"
RETIRE = "sudo /usr/local/bin/tocsin watch host --retire"
CONDITION = "\n[Unit]\nConditionPathExists=/srv/disk\n"


def wait_for(condition, what):
    return wait_until(condition, what, timeout=TIMEOUT, poll=2)


def test_a_timer_that_no_longer_runs_does_not_stay_up(host, server, authority):
    names = ["typo", "handmade", "orphan", "unwanted", "skipped"]
    for name in names:
        add_timer(host, name, SERVICE + CONDITION * (name == "skipped"), "*:*:0/20")
    add_timer(host, "never", SERVICE, TYPO)
    piped = 'Type=oneshot\nExecStart=/bin/sh -c "false | cat"'
    cured = piped.replace('/bin/sh -c "', '/bin/bash -c "set -o pipefail; ')
    for name, service in {"piped": piped, "cured": cured}.items():
        add_timer(host, name, service, "*:*:0/20")
        host.run(f"systemctl enable --now {name}.timer")
    host.run(
        "cd /etc/systemd/system && mv handmade.* /lib/systemd/system && mkdir /srv/disk && "
        f"echo '{CONDITION}' >> unwanted.timer && systemctl enable never.timer && "
        f"systemctl enable --now {{{','.join(names)}}}.timer"
    )
    host.add_user("ada")
    host.write("/home/ada/.config/systemd/user/timers.target.wants/own.timer", "")
    install(host, server, authority, "--yes")
    preview = " ".join(host.run("tocsin watch host --dry-run").stdout.split())
    assert "systemd of ada own.timer not watched: it is a user's timer" in preview
    expect_healths(server, {f"{name}.timer": "up" for name in names})
    expect_healths(server, {"piped.timer": "unknown", "cured.timer": "down"})
    assert monitors(server)["dpkg-db-backup.timer"]["schedule"] is None
    [warning] = server.get("/sources/db-1")["warnings"]
    assert warning["key"] == "never.timer"
    assert (
        "Failed to parse calendar"
        in host.run(warning["message"].partition("; see ")[2], check=False).stdout
    )

    add_timer(host, "typo", SERVICE, TYPO)
    host.run(
        "rm -r /srv/disk /etc/systemd/system/orphan.service && systemctl daemon-reload && "
        "systemctl stop handmade.timer && systemctl restart unwanted.timer tocsin-watch"
    )
    expect_healths(server, {"skipped.timer": "unknown"})
    expect_healths(server, {f"{name}.timer": "down" for name in names[:-1]})
    found = monitors(server)
    assert found["typo.timer"]["description"].startswith(
        '/etc/systemd/system/typo.timer, schedule "*-*-* *:*:00/20"; systemd refuses the timer'
    )
    assert "the timer is stopped" in found["handmade.timer"]["description"]
    wait_for(
        lambda: monitors(server)["skipped.timer"]["reason"] == "unproven",
        "a warning about the skips",
    )


def test_a_clone_is_a_source_of_its_own_and_can_retire(host, server, authority):
    def sources():
        return {source["name"]: source for source in server.get("/sources")["items"]}

    def change_machine_id():
        host.write("/etc/machine-id", f"{secrets.token_hex(16)}\n")

    host.run("crontab -", stdin="#Ansible: Nightly dump\n0 3 * * * /bin/true\n")
    install(host, server, authority, "--yes")
    change_machine_id()
    host.reboot()
    error = wait_for(lambda: sources()["db-1"]["error"], "a warning")
    assert error.startswith("the machine id has changed")
    host.run(error.rpartition("Otherwise run ")[2].strip("'"), stdin="y\nn\n", timeout=TIMEOUT)
    wait_for(lambda: not sources()["db-1"]["error"], "the warning ends")

    host.run(RETIRE)
    change_machine_id()
    host.reboot()
    wait_for(lambda: sources()["db-1"]["status"] == "online", "the host returns")
    host.run("hostname web-2")  # As when a cloud names the host after the watcher has started.
    wait_for(lambda: "web-2.root.nightly-dump" in monitors(server), "the clone's monitor")
    assert sources()["web-2"]["error"] is None

    assert "web-2 is retired" in host.run(RETIRE).stdout
    assert sources()["web-2"]["status"] == "retired"
    assert monitors(server)["web-2.root.nightly-dump"]["health"] == "paused"
