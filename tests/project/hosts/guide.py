"""Steps of "Replace cron on a host", with the commands of that page."""

import time

from tests.project.manual.pages import ROOT, blocks, commands
from tests.support.processes.process import wait_until

GUIDE = (ROOT / "docs/commands/replace-cron.md").read_text()
CREATE_TOKEN, DOWNLOAD, ADOPT, UNDO = (
    command for block in blocks(GUIDE) if block[0] == "console" for command in commands(*block)
)
TIMEOUT = 180
MINUTELY = r"* * * * * /opt/tick"
TICK = 'echo $(($(date +%s) / 60)) "${TOCSIN_JOB_NAME:-cron}" >> /var/ticks'


def write_script(host, name, text):
    host.write(f"/opt/{name}", f"#!/bin/sh\n{text}\n", mode=0o755)


def set_up_runner(host, server, authority):
    host.trust(authority.certificate)
    host.run(DOWNLOAD)
    token = server.cli(CREATE_TOKEN).stdout.strip()
    host.run(f"python3 tocsin.pyz runner setup --server {server.url} --token {token}")


def job_statuses(server):
    return {job["name"]: job["status"] for job in server.get("/jobs")["items"]}


def trigger(server, job):
    path = f"/executions/{server.post(f'/jobs/{job}/trigger', expect=202)['id']}"
    wait_until(lambda: server.get(path)["finished_at"], f"{job} ends")
    return server.get(path)["state"]


def wait_for_tick(host):
    """Return who ran the minutely line so far, after checking that each minute had one run."""

    def ticks():
        return [line.split() for line in host.read("/var/ticks").splitlines()]

    minute = time.time() // 60 + 1
    wait_until(lambda: time.time() > minute * 60 + 6, "both had their turn", timeout=90, poll=1)
    wait_until(lambda: int(ticks()[-1][0]) >= minute, "the line runs", poll=1)
    minutes = [int(number) for number, _ in ticks()]
    assert minutes == list(range(minutes[0], minutes[-1] + 1)), ticks()
    return [starter for _, starter in ticks()]
