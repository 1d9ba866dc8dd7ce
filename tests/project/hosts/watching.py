"""Steps of "Watch a host's cron and timers", with the commands of that page."""

import time

import pytest

from tests.project.hosts.guide import TIMEOUT
from tests.project.hosts.installation import install_ansible
from tests.project.manual.pages import ROOT, blocks, commands

GUIDE = (ROOT / "docs/monitoring/host.md").read_text()
CREATE_KEY, DOWNLOAD, INSTALL, _RETIRE, UNDO = (
    line for block in blocks(GUIDE) if block[0] == "console" for line in commands(*block)
)


@pytest.fixture(scope="session")
def ansible(tmp_path_factory):
    return install_ansible(tmp_path_factory.mktemp("ansible"))


def install(host, server, authority, options="", replies=""):
    host.trust(authority.certificate)
    key = server.cli(CREATE_KEY.partition("$(")[2][:-1]).stdout.strip()
    command = f"KEY={key}; {DOWNLOAD} && {INSTALL} {options}"
    return host.run(command, stdin=replies, timeout=TIMEOUT).stdout


def monitors(server):
    listed = server.get("/monitors", limit=500)["items"]
    return {monitor["name"].removeprefix("db-1."): monitor for monitor in listed}


def alerted(server):
    """Return everything that has ever been in an incident."""
    ids = [incident["id"] for incident in server.get("/incidents")["items"]]
    subjects = (subject for id_ in ids for subject in server.get(f"/incidents/{id_}")["subjects"])
    return {subject["name"].removeprefix("db-1.") for subject in subjects}


def expect_healths(server, expected):
    deadline = time.monotonic() + TIMEOUT
    while True:
        found = {
            name: seen["health"] for name, seen in monitors(server).items() if name in expected
        }
        if found == expected or time.monotonic() > deadline:
            break
        time.sleep(3)
    assert found == expected, found


def peak_memory(host):
    """Return the most bytes that the watcher has used."""
    status = host.run("grep VmHWM /proc/$(systemctl show -P MainPID tocsin-watch)/status").stdout
    return int(status.split()[1]) * 1_024


def add_timer(host, name, service, calendar="minutely"):
    timer = f"[Timer]\nOnCalendar={calendar}\nAccuracySec=1\n[Install]\nWantedBy=timers.target\n"
    host.write(f"/etc/systemd/system/{name}.service", f"[Service]\n{service}\n")
    host.write(f"/etc/systemd/system/{name}.timer", timer)
