"""Every failing cron line is heard of, under Debian's cron and under cronie.

Ann's crontab stays as it is. Bob's gets the SHELL line, through the Ansible tasks of the
manual. Debian 13 packages cronie. A script stands in for Red Hat's run-parts.
"""

import re
import time

import pytest

from tests.project.hosts.guide import TIMEOUT, write_script
from tests.project.hosts.watching import (
    UNDO,
    ansible,
    expect_healths,
    install,
    monitors,
    peak_memory,
)
from tests.support.processes.process import wait_until
from tests.support.suite.needs import ROOT, CronieHost, SystemdHost

__all__ = ["ansible"]

SCRIPT = "/usr/local/lib/tocsin/bin/sh"
GUARD, NO_RESULTS = "status 1", "this cron logs no results"
PIPEFAIL = "set -o pipefail; "
# For each: the line, what its warning says, and the line after the cure with a part of that cure.
FAILING = {
    "settle": ("flock -n ~/settle.lock /opt/settle", GUARD, None),
    "invoice": ("[ -d /srv ] && /opt/invoice", GUARD, None),
    "digest": ("/opt/digest &> ~/log", "'&>'", ("/opt/digest > ~/log 2>&1", "> FILE 2>&1")),
    "export": ("/opt/export; touch ~/done", "';'", ("/opt/export && touch ~/done", "&&")),
    "archive": (
        "/opt/archive || echo failed >> ~/log",
        "'||'",
        ("/opt/archive || { echo failed >> ~/log; exit 1; }", "{ other; exit 1; }"),
    ),
    "stale": (
        "flock -n -E 0 ~/stale.lock /opt/stale",
        "-E 0",
        ("flock -n -E 75 ~/stale.lock /opt/stale", "flock -E 75"),
    ),
    "dump": (
        "/opt/dump | gzip > ~/gz",
        "'|'",
        (f"{PIPEFAIL}/opt/dump | gzip > ~/gz", PIPEFAIL[:-1]),
    ),
    "sync": (
        "/opt/sync 2>&1 | logger",
        "'|'",
        (f"{PIPEFAIL}/opt/sync 2>&1 | logger", PIPEFAIL[:-1]),
    ),
}
OTHERS = {
    "plain": "/opt/plain",
    "hang": "/opt/hang",
    "fine": "/opt/fine",
    "long": "flock -w 0 ~/long.lock /opt/long",
    "idle": r"cd /srv && [ $(date +\%m) = 13 ] && /opt/idle",
    "probe": "/opt/probe $0 $SHELL $$%first%second",
}
PROGRAMS = {
    **dict.fromkeys(
        [*FAILING, "plain", "report"], 'echo "no route to postgres://shop:hunter2@db"; exit 1'
    ),
    "hang": "sleep 999",
    "fine": "true",
    "long": "sleep 100",
    "idle": "true",
    "probe": 'echo "$1 $2"; cat; echo error >&2; echo $(($(ps -o sid= -p $3) - $3))\n'
    "env | cut -d= -f1 | sort; grep SigIgn /proc/self/status; (sleep 2; echo child) &",
}
CRONS = [
    pytest.param(SystemdHost.tree, id="debian"),
    pytest.param(CronieHost.tree, id="cronie", marks=pytest.mark.needs("cronie-host")),
]


def crontab(commands):
    return "".join(f"* * * * * {command}\n" for command in commands)


def prepare(host, *, is_cronie):
    for name, text in PROGRAMS.items():
        write_script(host, name, text)
    host.write("/usr/sbin/sendmail", "#!/bin/sh\ncat > /tmp/mail.$$\n", mode=0o755)
    host.write("/etc/cron.hourly/prune", "#!/bin/sh\nexit 1\n", mode=0o755)
    if is_cronie:
        host.write("/usr/bin/run-parts", '#!/bin/sh\nfor f in "$1"/*; do $f; done; :\n', mode=0o755)
    system = crontab(["root /opt/report", "root run-parts /etc/cron.hourly"])
    host.write("/etc/cron.d/reports", f"SHELL=/bin/bash\n{system}")
    lines = [*(line for line, _, _ in FAILING.values()), *OTHERS.values()]
    for user in ("ann", "bob"):
        host.add_user(user)
        host.run("setsid -f flock ~/stale.lock sleep 999 >/dev/null 2>&1", user=user)
        host.run(f"crontab -u {user} -", stdin=crontab(lines))


def run_manuals_tasks(host):
    page = (ROOT / "docs/monitoring/host-reference.md").read_text()
    tasks = re.findall(r"(?m)^- ansible.*\n(?:  .*\n)+", page)
    host.write("/root/tasks.yaml", "".join(tasks).replace('"root"', '"bob"'))
    play = "PYTHONPATH=/opt/ansible python3 -m ansible adhoc localhost -m include_tasks"
    return host.run(f"{play} -a tasks.yaml", timeout=TIMEOUT).stdout


def read_alerts(server):
    """Return the severity and the subject of each monitor's latest incident."""
    alerts = {}
    for listed in reversed(server.get("/incidents", limit=200)["items"]):
        incident = server.get(f"/incidents/{listed['id']}")
        for subject in incident["subjects"]:
            name = subject["name"].removeprefix("db-1.")
            alerts[name] = {**subject, "severity": incident["severity"], "incident": listed["id"]}
    return alerts


def last_mail(host, user):
    newest = host.run(f"ls -t $(grep -l '^Subject: Cron <{user}@.* /opt/probe' /tmp/mail.*)").stdout
    return host.read(newest.split()[1]).partition("\n\n")[2]  # The first may be unfinished.


@pytest.mark.parametrize("tree", CRONS)
def test_each_failing_line_is_heard_of_and_each_cure_works(ansible, boot, tree, server, authority):
    host, is_cronie = boot("db-1", tree), tree == CronieHost.tree
    host.upload(ansible, "/opt/ansible")
    host.run("systemctl stop cron cronie", check=False)
    prepare(host, is_cronie=is_cronie)
    before = host.run("crontab -u bob -l; cat /etc/cron.d/reports").stdout
    printed = install(host, server, authority, "--yes --output --cron-logging")
    assert host.run("crontab -u bob -l; cat /etc/cron.d/reports").stdout == before
    assert f"crontab of bob, as its first line:\n    SHELL={SCRIPT}\n" in printed
    host.run(f"mv {SCRIPT} /root")
    run_manuals_tasks(host)
    assert "SHELL=" not in host.run("crontab -u bob -l").stdout
    host.run(f"mv /root/sh {SCRIPT}")
    run_manuals_tasks(host)
    assert host.read("/etc/cron.d/reports").startswith("SHELL=/usr/local/lib/tocsin/bin/bash\n*")
    for user in ("ann", "bob"):
        server.cli(f"tocsin monitors update db-1.{user}.hang --longest-run 30s")
    host.run(f"systemctl start {'cronie' if is_cronie else 'cron'}")

    expected = {f"{user}.{name}": FAILING[name][1] for user in ("ann", "bob") for name in FAILING}
    expected |= {f"{user}.idle": GUARD for user in ("ann", "bob")}
    expected |= dict.fromkeys(["ann.plain", "bob.plain", "root.report"], "exit status 1")
    expected |= {"ann.hang": "", "bob.hang": "", "cron.hourly": "exit status 1"}
    if is_cronie:
        expected |= {f"ann.{name}": NO_RESULTS for name in {*FAILING, *OTHERS} - {"hang"}}
        expected["cron.hourly"] = "run-parts exits with 0"
    wait_until(lambda: set(expected) <= set(read_alerts(server)), "the alerts", timeout=600, poll=5)
    alerts = read_alerts(server)
    print(*(f"{name}: {seen['error']} {seen['hint']}" for name, seen in alerts.items()), sep="\n")
    assert {
        name: text for name, text in expected.items() if text not in alerts[name]["error"]
    } == {}
    assert {name for name in alerts if "." in name} == set(expected)
    assert {alerts[f"{user}.hang"]["trouble"] for user in ("ann", "bob")} == {"overrun"}
    assert {alerts[f"{user}.idle"]["severity"] for user in ("ann", "bob")} == {"warning"}
    assert "no route to postgres://shop:" in alerts["bob.plain"]["output"]
    assert "hunter2" not in str(alerts)
    assert "hunter2" not in host.run("journalctl -t tocsin-shell").stdout
    assert host.run("ls /var/spool/tocsin-output", user="ann", check=False).returncode
    assert last_mail(host, "bob") == last_mail(host, "ann")
    assert last_mail(host, "bob").startswith("/bin/sh /bin/sh\nfirst\nsecond\nerror\n0\n")
    reports = server.get("/monitors/db-1.bob.fine/reports")["items"]
    assert len(reports) == len({(report["status"], report["told_at"][:16]) for report in reports})
    assert {report["status"] for report in reports} == {"started", "succeeded"}

    cures = {name: cure for name, (_, _, cure) in FAILING.items() if cure}
    assert [name for name in cures if cures[name][1] not in alerts[f"bob.{name}"]["hint"]] == []
    bash = re.search(r"SHELL=\S+", alerts["bob.dump"]["hint"])[0]
    cured = [f"{bash}\n" * (name == "dump") + crontab([line]) for name, (line, _) in cures.items()]
    kept = crontab([OTHERS["fine"], FAILING["settle"][0]])
    host.run("crontab -u bob -", stdin="".join([f"SHELL={SCRIPT}\n", kept, *cured]))
    healths = {f"bob.{name}": "down" for name in [*cures, "settle"]} | {"bob.fine": "up"}
    if is_cronie:
        line = re.search(r"SHELL=\S+", alerts["ann.plain"]["hint"])[0]
        host.run(f"(echo {line}; crontab -u ann -l) | crontab -u ann -")
        line = re.search(r"SHELL=\S+", alerts["cron.hourly"]["hint"])[0]
        host.run("mv /etc/cron.hourly/prune /opt")
        host.run("crontab -", stdin=f"{line}\n{crontab(['/opt/prune'])}")
        healths |= {"ann.plain": "down", "ann.fine": "up", "root.prune": "down"}
    assert peak_memory(host) < 30_000_000
    host.run("sudo tocsin watch host --yes --strict-guards", timeout=TIMEOUT)
    expect_healths(server, healths)
    assert monitors(server)["bob.stale"]["error"] == "exit status 75"

    host.run(UNDO, timeout=TIMEOUT)
    assert not host.exists("/var/spool/tocsin-output")
    parent = "$(ps -o comm= -p $(ps -o ppid= -p $(ps -o sid= -p $$)))"
    write_script(host, "fine", f"echo $SHELL {parent} > ~/next && mv ~/next ~/after-undo")
    wait_until(lambda: host.exists("/home/bob/after-undo"), "the next run", timeout=90, poll=2)
    assert host.read("/home/bob/after-undo") == f"/bin/sh {'crond' if is_cronie else 'cron'}\n"


@pytest.mark.needs("cronie-host")
def test_with_the_journal_in_memory_a_host_that_was_off_misses_only_its_runs_of_that_time(
    boot, server, authority
):
    host = boot("db-1", CronieHost.tree)
    host.write("/etc/systemd/journald.conf.d/memory.conf", "[Journal]\nStorage=volatile\n")
    host.run("rm -rf /var/log/journal; systemctl restart systemd-journald")
    for name in ("last", "nightly"):
        write_script(host, name, "true")
    install(host, server, authority, "--yes")
    minute = int(time.time() + 40) // 60 + 1
    lines = [f"{minute % 60} * * * * /opt/last", f"{(minute + 1) % 60} * * * * /opt/nightly"]
    host.run("crontab -", stdin="\n".join([f"SHELL={SCRIPT}", *lines, ""]))
    wait_until(lambda: "root.nightly" in monitors(server), "the monitors", poll=2)
    for name in ("last", "nightly"):
        server.cli(f"tocsin monitors update db-1.root.{name} --grace 1m")
    # The watcher reads the journal again only when the shutdown stops it.
    time.sleep(minute * 60 - 2 - time.time())
    host.run("systemctl kill --signal STOP tocsin-watch")
    wait_until(lambda: host.run("journalctl -qt tocsin-shell").stdout, "the last run", poll=1)
    host.shut_down()
    time.sleep(minute * 60 + 65 - time.time())
    host.boot()
    wait_until(lambda: "root.nightly" in read_alerts(server), "the miss", timeout=300, poll=5)
    alerts = read_alerts(server)
    assert (alerts["root.nightly"]["trouble"], "root.last" in alerts) == ("never_reported", False)
    assert monitors(server)["root.last"]["health"] == "up"
