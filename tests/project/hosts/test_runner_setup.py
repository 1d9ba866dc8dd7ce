"""``tocsin runner setup`` under a real systemd: failures and upgrades."""

import io
import zipfile

import pytest

import tocsin
from tests.integration.released.releases import OLDEST_RUNNER, read
from tests.project.hosts.guide import (
    CREATE_TOKEN,
    DOWNLOAD,
    TIMEOUT,
    job_statuses,
    set_up_runner,
    trigger,
)
from tests.project.manual.pages import ROOT
from tests.support.processes.process import wait_until

UPGRADE = "python3 tocsin.pyz runner setup"


@pytest.mark.parametrize(
    ("override", "last_lines"),
    [
        ("Environment=PYTHONHOME=/missing", "No module named 'encodings'"),
        ("Environment=https_proxy=http://127.0.0.1:9", "runner.disconnected"),
    ],
)
def test_setup_fails_with_the_last_lines_of_a_service_that_does_not_poll(
    host, server, authority, override, last_lines
):
    host.write("/etc/systemd/system/tocsin-runner.service.d/local.conf", f"[Service]\n{override}\n")
    host.trust(authority.certificate)
    host.run(DOWNLOAD)
    options = f"--server {server.url} --token {server.cli(CREATE_TOKEN).stdout}"
    done = host.run(f"{UPGRADE} {options}", check=False, timeout=TIMEOUT)
    assert done.returncode == 1
    assert last_lines in done.stdout
    assert "is running" not in done.stdout


def test_a_failed_upgrade_restores_the_working_version(host, server, authority):
    set_up_runner(host, server, authority)
    before = host.run("cksum /usr/local/bin/* /etc/tocsin/runner.[!d]*").stdout
    broken = io.BytesIO()
    download = zipfile.ZipFile(io.BytesIO(server.client.get("/tocsin.pyz").content))
    with zipfile.ZipFile(broken, "w") as archive:
        for name in download.namelist():
            archive.writestr(name, "1 / 0" if name.endswith("/loop.py") else download.read(name))
    host.write("/root/tocsin.pyz", broken.getvalue())

    done = host.run(f"no_proxy=new {UPGRADE}", check=False)
    assert done.returncode == 1
    assert "ZeroDivisionError" in done.stdout
    assert host.run("cksum /usr/local/bin/* /etc/tocsin/runner.[!d]*").stdout == before
    host.write(
        "/etc/tocsin/runner.d/a.toml", "commands.a = {script = 'true', schedule = '@yearly'}"
    )
    wait_until(lambda: job_statuses(server), "the job exists")
    assert trigger(server, "db-1.a") == "succeeded"


def test_an_upgrade_from_a_released_runner_keeps_its_private_ca_and_running_command(
    host, server, authority
):
    script = "echo started >> /runs; until [ -e /gate ]; do sleep 0.1; done"
    for path, content in {
        "tocsin/runner.key": server.cli("tocsin runners add db-1").stdout,
        "tocsin/runner.toml": f"servers = ['{server.url}']\ncommands.slow.script = '{script}'",
        "tocsin/runner.env": "SSL_CERT_FILE=/etc/ca.crt\n",
        "ca.crt": authority.certificate.read_bytes(),
        "systemd/system/tocsin-runner.service": (
            ROOT / "deploy/systemd/tocsin-runner.service"
        ).read_text(),
    }.items():
        host.write(f"/etc/{path}", content)
    host.write("/usr/local/bin/tocsin", read(OLDEST_RUNNER, "tocsin.pyz"), mode=0o755)
    host.run("systemctl enable --now tocsin-runner")
    server.post(
        "/jobs",
        {
            "name": "slow",
            "schedule": {"cron": "@yearly"},
            "target": {"command": "slow", "runner": ["db-1"]},
        },
    )
    execution = server.post("/jobs/slow/trigger", expect=202)["id"]
    wait_until(lambda: host.exists("/runs"), "the released runner starts the command")

    host.run(f"{DOWNLOAD} --cacert /etc/ca.crt && {UPGRADE} && touch /gate")
    wait_until(lambda: server.get("/runners/db-1")["version"] == tocsin.__version__, "the version")
    wait_until(lambda: server.get(f"/executions/{execution}")["state"] == "succeeded", "it ends")
    assert host.read("/runs") == "started\n"
    host.reboot()
    assert trigger(server, "slow") == "succeeded"
