"""A user follows "Watch a host's cron and timers", with a real cron, systemd and Ansible."""

import json
import time

from tests.project.hosts.guide import TIMEOUT, write_script
from tests.project.hosts.watching import (
    UNDO,
    add_timer,
    alerted,
    ansible,
    expect_healths,
    install,
    monitors,
    peak_memory,
)
from tests.support.processes.process import wait_until

__all__ = ["ansible"]

PASSWORD = "s3cr3t-of-the-shop"
LINES = {
    "sync": (f"/bin/bash -c 'cd /tmp && /opt/sync RELEASE {PASSWORD}'", "up"),
    "export": (f"PGPASSWORD={PASSWORD} /opt/export", "down"),
    "stamp": ("/opt/stamp café\t$(date +\\%F) a\\\\b%input", "up"),
    "guarded": ("[ -f /missing ] && /opt/guarded", "unknown"),
    "detached": ("/opt/detached &", "unknown"),
    "locked": ("flock -n /run/work.lock /opt/locked", "new"),
}
SERVICES = {
    "report": ("Type=oneshot\nExecStart=true", "up"),
    "simple": ("ExecStart=sh -c 'sleep 1; echo no space; exit 4'", "down"),
    "killed": ("ExecStart=sh -c 'kill $$$$'", "down"),
    "quiet": ("Type=oneshot\nLogLevelMax=notice\nExecStart=true", "up"),
    "unwanted": ("ExecStart=true\n[Unit]\nConditionPathExists=/missing", "new"),
    "long": ("Type=oneshot\nExecStart=sleep 999", "new"),
}


def deploy(host, release, names):
    tasks = [{"cron": {"name": name, "job": LINES[name][0]}} for name in names]
    play = [{"hosts": "localhost", "gather_facts": False, "tasks": tasks}]
    host.write("/root/site.json", json.dumps(play).replace("RELEASE", release))
    host.run("PYTHONPATH=/opt/ansible python3 -m ansible playbook site.json", timeout=TIMEOUT)


def test_failures_and_a_stopped_cron_alert_but_no_deployment_or_reboot(
    ansible, host, server, authority
):
    host.upload(ansible, "/opt/ansible")
    for name in LINES:
        write_script(host, name, {"export": "exit 3", "locked": "sleep 999"}.get(name, "true"))
    # If cron ran the lines before the watcher is installed, every watched run would find the lock.
    time.sleep(62 - time.time() % 60)
    deploy(host, "v1", LINES)
    files = "crontab -l; cat /etc/crontab /etc/cron.d/*"
    before, defaults = host.run(files).stdout, host.read("/etc/default/cron")
    install(host, server, authority, "--output", replies="y\ny\n")
    assert host.run(files).stdout == before
    for name, (service, _) in SERVICES.items():
        add_timer(host, name, service)
    host.run(f"systemctl enable --now {{{','.join(SERVICES)}}}.timer")
    expected = {f"root.{name}": health for name, (_, health) in LINES.items()}
    expected |= {f"{name}.timer": health for name, (_, health) in SERVICES.items()}
    expect_healths(server, expected)
    errors = {name: seen["error"] for name, seen in monitors(server).items() if seen["error"]}
    assert errors == {
        "root.export": "exit status 3",
        "simple.timer": "exit status 4",
        "killed.timer": "killed by signal 15",
    }

    names = set(monitors(server))
    deploy(host, "v2", ["sync"])
    host.reboot()
    time.sleep(150)  # Longer than a line's interval and its grace.
    expect_healths(server, expected | {"root.locked": "unknown", "long.timer": "unknown"})
    assert (alerted(server), set(monitors(server))) == ({*errors, "root.guarded"}, names)
    stored = b"".join(path.read_bytes() for path in server.database.parent.glob("*.db*"))
    assert (PASSWORD.encode() in stored, b"no space" in stored) == (False, True)

    host.run("systemctl stop cron")
    wait_until(lambda: "root.sync" in alerted(server), "a miss", timeout=240, poll=3)
    expect_healths(server, {"root.guarded": "down"})
    assert server.get("/sources/db-1")["error"] == "cron is not running"
    host.run(UNDO)
    assert host.read("/etc/default/cron") == defaults
    assert not host.exists("/etc/tocsin/watch.json")


def test_without_consent_results_are_unknown_and_200_entries_cost_little(host, server, authority):
    lines = [f"{number % 5}-59/5 * * * * /bin/true {number}\n" for number in range(179)]
    host.run("crontab -", stdin="".join([*lines, "* * * * * /bin/false\n"]))
    for number in range(20):
        add_timer(host, f"timer-{number}", "Type=oneshot\nExecStart=true", "*:0/5")
    host.run("systemctl enable --quiet --now timer-{0..19}.timer")
    defaults = host.read("/etc/default/cron")
    install(host, server, authority, "--yes")
    assert host.read("/etc/default/cron") == defaults

    def usage():
        return int(host.run("systemctl show -P CPUUsageNSec tocsin-watch").stdout), time.time_ns()

    used, began = usage()
    time.sleep(120)
    total, ended = usage()
    print(f"the watcher used {(total - used) / (ended - began):.2%} of a core")
    assert peak_memory(host) < 30_000_000
    failing = monitors(server)["root.false"]
    assert failing["no_result"].startswith("ran, result unknown: this cron logs no results")
    assert (failing["health"], alerted(server)) == ("unknown", set())
