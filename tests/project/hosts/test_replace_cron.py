"""A new user follows "Replace cron on a host", with a real cron, systemd, CA and SMTP server."""

import re
from contextlib import closing

import pytest

from tests.chaos.installations import smtp_server, text_of
from tests.project.hosts.guide import (
    ADOPT,
    CREATE_TOKEN,
    DOWNLOAD,
    GUIDE,
    MINUTELY,
    TICK,
    TIMEOUT,
    UNDO,
    job_statuses,
    trigger,
    wait_for_tick,
    write_script,
)
from tests.project.manual.pages import ROOT, blocks, commands
from tests.support.processes.process import Tocsin, wait_until

PASSWORD = "s3cr3t-of-the-shop"
CRONTAB = rf"""# m h dom mon dow command
SHELL=/bin/sh
MAILTO=ops@example.com
PGPASSWORD={PASSWORD}

{MINUTELY}
15 2 1 1 *  /opt/backup.sh app-$(date +\%F)
@yearly     /opt/audit.sh
"""
SCRIPTS = {
    "tick": TICK,
    "backup.sh": 'touch "/var/backups/$1"',
    "audit.sh": "echo '3 accounts have no password'",
}


@pytest.fixture
def inbox(server):
    with smtp_server() as inbox:
        server.post("/channels", inbox.channel("ops", name="ops"))
        yield inbox
        print("\n===\n".join(texts(inbox)))


def texts(inbox):
    return [f"{mail['Subject']}\n{text_of(mail)}" for mail in inbox.mails]


def wait_for_mail(inbox, *words):
    """Wait for an email with the first of the words, and require the others in it."""

    def found():
        return next((text for text in texts(inbox) if words[0] in text), None)

    text = wait_until(found, f"an email with {words[0]}", timeout=300)
    assert [word for word in words if word not in text] == [], text


def install_crontab(host):
    host.add_user("admin")
    for name, text in SCRIPTS.items():
        write_script(host, name, text)
    host.run("crontab -", stdin=CRONTAB)
    return host


def follow_guide(host, server, authority):
    """The certificate has a relative path, and is deleted afterwards."""
    host.write("/home/admin/ca.crt", authority.certificate.read_bytes())
    adopt = ADOPT.replace("tcs_enrol_…", server.cli(CREATE_TOKEN).stdout.strip())
    host.run(f"{DOWNLOAD} --cacert ca.crt", user="admin")
    adopt = adopt.replace("sudo", "sudo SSL_CERT_FILE=ca.crt")
    host.run(adopt, user="admin", stdin="y\n", timeout=TIMEOUT)
    host.run("rm /home/admin/ca.crt")


def add_line(host, server):
    (table,) = [text for language, text in blocks(GUIDE) if language == "toml"]
    host.run("mkdir /var/tmp/uploads; cat >> /etc/tocsin/runner.toml", stdin=table)
    wait_until(lambda: f"{host.name}.prune" in job_statuses(server), "the job exists")


def test_a_minutely_line_runs_once_across_the_move_a_reboot_and_the_undo(
    host, server, authority, inbox
):
    install_crontab(host)
    assert wait_for_tick(host)[-1] == "cron"
    follow_guide(host, server, authority)
    assert job_statuses(server) == dict.fromkeys(
        ["db-1.audit", "db-1.backup", "db-1.tick"], "active"
    )
    assert host.run("cat /var/backups/tocsin/*/root.crontab").stdout == CRONTAB
    assert wait_for_tick(host)[-1] == "db-1.tick"
    job = server.get("/jobs/db-1.tick")["id"]

    host.reboot()
    host.run("sudo tocsin runner --check", user="admin")
    assert trigger(server, "db-1.backup") == "succeeded"
    host.run("ls /var/backups/app-2???-??-??")
    add_line(host, server)
    assert wait_for_tick(host)[-1] == "db-1.tick"

    host.run(UNDO, user="admin", stdin="y\n", timeout=TIMEOUT)
    assert host.run("crontab -l").stdout == CRONTAB
    assert wait_for_tick(host)[-1] == "cron"
    assert trigger(server, "db-1.prune") == "succeeded"
    assert wait_for_tick(host)[-1] == "cron"  # By now, a job that vanished would have alerted.
    assert server.get("/jobs/db-1.tick")["status"] == "retired"

    host.run("sudo tocsin runner adopt --yes", user="admin", timeout=TIMEOUT)
    assert wait_for_tick(host)[-1] == "db-1.tick"
    assert server.get("/jobs/db-1.tick")["id"] == job
    assert texts(inbox) == []
    assert PASSWORD not in server.whole_log()


def test_the_tutorial_moves_the_crontab_of_the_server_s_own_machine(host, network, tmp_path):
    tutorial = (ROOT / "docs/tutorial.md").read_text()
    (block,) = [block for block in blocks(tutorial) if "adopt" in block[1]]
    create_token, *lines = commands(*block)
    assert create_token == f"export TOKEN=$({CREATE_TOKEN})"
    install_crontab(host)
    with closing(Tocsin(tmp_path, options=("--port", "8080"))) as node:
        node.network = network
        token = node.start().post("/enrolment-tokens", {"allow_schedules": True})["token"]
        for line in lines:
            host.run(f"TOKEN={token}; {line}", user="admin", stdin="y\n", timeout=TIMEOUT)
        assert trigger(node, "db-1.backup") == "succeeded"


def test_the_command_line_shows_and_releases_the_adopted_jobs(host, server, authority, inbox):
    follow_guide(install_crontab(host), server, authority)
    assert re.search(r"db-1 +online +\d+\.\d+", server.cli("tocsin runners list").stdout)
    assert "the file of the runner db-1" in server.cli("tocsin jobs show db-1.backup").stdout
    assert "name: db-1." not in server.cli("tocsin export").stdout
    token = server.cli("tocsin runners tokens").stdout.splitlines()[1].split()[0]
    server.cli(f"tocsin runners revoke-token {token}")
    assert server.get("/enrolment-tokens")["items"] == []
    server.cli("tocsin runners allow-schedules db-1 --off")
    assert "managed_by" not in server.get("/jobs/db-1.backup")


def test_on_three_hosts_the_emails_alone_say_what_to_do(boot, server, authority, inbox):
    """No timer is shortened, so this waits for about three minutes."""
    spare, db, web = hosts = [install_crontab(boot(name)) for name in ("web-2", "db-1", "web-1")]
    for host in hosts:
        follow_guide(host, server, authority)
    spare.power_off()

    add_line(web, server)
    assert trigger(server, "web-1.prune") == trigger(server, "web-1.audit") == "succeeded"
    wait_for_mail(inbox, "3 accounts have no password", "web-1.audit")

    write_script(db, "tick", 'echo "cannot reach postgres://app:$PGPASSWORD@db" >&2; exit 3')
    wait_for_mail(inbox, "cannot reach postgres://app:***@db", "db-1.tick", "exit status 3")

    mistake = "[commands.report]\nscript = 'true'\nschedule = '0 25 * * *'\n"
    web.write("/etc/tocsin/runner.d/app.toml", mistake)
    wait_for_mail(inbox, "commands.report.schedule.cron", "web-1", "app.toml", "runner --check")

    wait_for_mail(inbox, "web-2.tick", "not started: waited 30s for the runner web-2")
    wait_for_mail(
        inbox, "The runner is offline", "web-2", "systemctl status", "runners drain web-2"
    )

    assert not [text for text in texts(inbox) if PASSWORD in text or "web-1.tick" in text]
    assert server.get("/jobs/web-1.tick")["last_execution"]["state"] == "succeeded"
