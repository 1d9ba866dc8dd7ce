"""``tocsin runner adopt`` leaves in cron what it cannot move, whatever goes wrong."""

import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.project.hosts.guide import (
    MINUTELY,
    TICK,
    TIMEOUT,
    job_statuses,
    set_up_runner,
    trigger,
    wait_for_tick,
    write_script,
)
from tests.support.processes.process import wait_until


@pytest.fixture(autouse=True)
def _runner(host, server, authority):
    set_up_runner(host, server, authority)
    write_script(host, "tick", TICK)
    host.run("crontab -", stdin=f"{MINUTELY}\n")


def adopt(host, options="--yes", *, status=0, before=""):
    done = host.run(f"{before} tocsin runner adopt {options}", check=False, timeout=TIMEOUT)
    assert done.returncode == status, done.stdout
    return " ".join(done.stdout.split())


def all_files(host):
    users = "crontab -l; crontab -l -u www-data"
    files = "tail -n 99 /etc/crontab /etc/cron.d/*; stat -c %a%U /etc/cron.d/*"
    return host.run(f"{users}; {files}; ls -A /etc/tocsin/runner.d").stdout


def active_lines(host, command="crontab -l"):
    return [line for line in host.run(command).stdout.splitlines() if not line.startswith("#")]


def test_only_lines_that_behave_the_same_move_and_the_undo_restores_every_file(host, server):
    staying = ["@reboot /opt/warm", "0 5 * * * /opt/report $OPTIONS", "0 6 * * * echo 'open"]
    host.run("crontab -", stdin="\n".join([MINUTELY, *staying, ""]))
    host.run("crontab -u www-data -", stdin="@daily whoami > /tmp/who\n")
    host.write("/etc/cron.d/app", b"# caf\xe9\n0 1 * * * root /opt/prune\n")
    host.write("/etc/cron.d/app.bak", "0 1 * * * root /opt/copy\n")
    host.write("/etc/cron.d/open", "0 1 * * * root /opt/open\n", mode=0o666)
    before = all_files(host)

    shown = adopt(host, "", status=1)
    assert "becomes the job db-1.prune" in shown
    assert "may start up to 5 minutes" in shown
    assert "pass --accept report" in shown
    assert (all_files(host), job_statuses(server)) == (before, {})

    adopt(host)
    moved = dict.fromkeys(["db-1.tick", "db-1.whoami", "db-1.prune"], "active")
    assert job_statuses(server) == moved
    assert active_lines(host) == staying
    assert active_lines(host, "cat /etc/cron.d/app") == []
    assert (trigger(server, "db-1.whoami"), host.read("/tmp/who")) == ("succeeded", "www-data\n")

    adopt(host, "root --yes --set OPTIONS=--full")
    assert job_statuses(server) == moved | {"db-1.report": "active"}
    assert "nothing to move" in adopt(host)

    server.close()
    adopt(host, "--undo --yes")
    assert all_files(host) == before


def test_a_line_stays_in_cron_if_its_job_is_refused_or_the_runner_is_stopped(host, server):
    before = all_files(host)
    assert "must be an existing channel" in adopt(host, "--yes --notify-output missing", status=1)
    server.cli("tocsin runners drain db-1")
    assert "is drained" in adopt(host, status=1)
    server.cli("tocsin runners resume db-1")
    host.run("systemctl stop tocsin-runner")
    assert "has not confirmed" in adopt(host, status=1)
    assert (all_files(host), job_statuses(server)) == (before, {})


def on_crontab_write(host, script):
    """Run a script once, after the real program has installed a crontab."""
    text = f'#!/bin/sh\n/usr/bin/crontab "$@" || exit\n[ "$3" = - ] || exit 0\nrm "$0"\n{script}\n'
    host.write("/usr/local/bin/crontab", text, mode=0o755)


def test_cron_keeps_a_line_if_the_server_hangs_during_the_handover(host, server):
    on_crontab_write(host, "touch /written; while [ -e /written ]; do sleep 0.1; done")
    with ThreadPoolExecutor() as pool:
        adoption = pool.submit(adopt, host, status=1)
        wait_until(lambda: host.exists("/written"), "the line is disabled", timeout=TIMEOUT)
        server.process.send_signal(signal.SIGSTOP)
        host.run("rm /written")
        try:
            assert "has not confirmed" in adoption.result()
        finally:
            server.process.send_signal(signal.SIGCONT)
    assert set(wait_for_tick(host)) == {"cron"}


def test_a_killed_adoption_alerts_and_repeating_it_completes_it(host, server):
    on_crontab_write(host, "kill -9 $PPID")
    adopt(host, "--yes || exit 9", status=9)
    wait_until(lambda: "cut off" in str(server.get("/incidents")), "an alert", timeout=180, poll=1)
    adopt(host)
    host.run("tocsin runner --check")
    assert (active_lines(host), job_statuses(server)) == ([], {"db-1.tick": "active"})


def test_a_crontab_that_is_edited_during_the_question_is_not_overwritten(host):
    edit = "(echo @reboot true; crontab -l) | crontab -"
    reply = f"(until grep -qs y/N /shown; do sleep 0.1; done; {edit}; echo y) |"
    adopt(host, "> /shown", before=reply, status=1)
    assert "edited in the meantime" in host.read("/shown")
    assert active_lines(host) == ["@reboot true", MINUTELY]


def test_a_line_that_was_put_back_gets_no_second_job_and_the_undo_ends_the_first(host, server):
    adopt(host)
    host.run("crontab -r")
    assert "has lost this line" in adopt(host, "--undo --yes", status=1)
    host.run("crontab -", stdin=f"MAILTO=ops\n{MINUTELY}\n")
    assert "it may run twice" in adopt(host, status=1)
    assert list(job_statuses(server)) == ["db-1.tick"]

    host.write("/etc/tocsin/runner.d/a.toml", "commands.a = {script = 'true', after = ['tick']}")
    assert "a runs after it" in adopt(host, "--undo --yes", status=1)
    host.write("/etc/tocsin/runner.d/a.toml", "not TOML")
    adopt(host, "--undo --yes")
    wait_until(lambda: server.get("/jobs/db-1.tick")["status"] == "retired", "the job retires")
    assert active_lines(host) == ["MAILTO=ops", MINUTELY]


def test_no_line_moves_that_cron_does_not_run_as_written(host, server):
    mistakes = ["0 1 * * * gone true", "MAILTO=", "0 1 L * * root true", "61 1 * * * root true"]
    for number, mistake in enumerate(mistakes):
        host.write(f"/etc/cron.d/app{number}", f"{mistake}\n* * * * * root touch /ran\n")
    host.run("crontab -u www-data -", stdin="@daily /opt/windows\r\n")
    wait_for_tick(host)
    assert not host.exists("/ran")

    host.run("systemctl stop cron")
    assert "cron is not running" in adopt(host)
    assert job_statuses(server) == {}
    host.run("systemctl start cron")
    assert "Windows line endings" in adopt(host)
    assert [job for job, status in job_statuses(server).items() if status == "active"] == [
        "db-1.tick"
    ]


def drift(server):
    problems = server.get("/alerting")["problems"]
    return " ".join(found["cause"] for found in problems if found["kind"] == "crontab_changed")


def test_the_weeks_after(host, server):
    """The comment above a line names its owner, who later puts the line back."""
    probe = "echo $(umask) $(ulimit -n) $(nice) $DB_HOST"
    write_script(host, "probe", probe)
    host.add_user("app")
    host.write("/usr/sbin/sendmail", "#!/bin/sh\ncat > /tmp/mail\n", mode=0o755)
    host.write("/etc/security/limits.d/app.conf", "app - nofile 900\napp - priority 10\n")
    host.run("echo session optional pam_umask.so umask=027 >> /etc/pam.d/cron")
    host.write("/etc/environment", "DB_HOST=old\n")
    host.run("crontab -u app -", stdin="MAILTO=finance@example.com\n@yearly /opt/probe\n")
    digest = "@yearly /bin/bash -l -c 'cd /srv/releases/{} && /opt/digest'"
    staying = ["@yearly /opt/invoices", "@yearly [ -f /ready ] && /opt/upload"]
    lines = ["#Ansible: invoices", *staying, "# Puppet Name: digest", digest.format(101)]
    host.run("crontab -", stdin="\n".join([*lines, "@yearly /opt/dump a", "@yearly /opt/purge\n"]))
    host.write("/var/spool/cron/crontabs/www-data", "@yearly /opt/restored\n")

    shown = adopt(host, "--yes --accept digest")
    assert [text in shown for text in ("Ansible writes it", "test is false", "mode 600")] == [1] * 3
    assert active_lines(host) == staying
    assert server.get("/jobs/db-1.dump")["misfire"]["policy"] == "skip"
    host.write("/etc/environment", "DB_HOST=new\n")
    assert trigger(server, "db-1.probe") == "succeeded"
    mail = host.read("/tmp/mail").splitlines()
    assert ("To: finance@example.com" in mail, mail[-1]) == (True, "0027 900 10 new")
    host.run("tocsin runner --check")

    host.run("(crontab -l; cat) | crontab -", stdin=digest.format(102) + " >/dev/null\n")
    host.run("usermod --expiredate 1 app")
    wait_until(lambda: "app has expired" in drift(server), "an alert", timeout=120, poll=2)
    assert "digest runs twice" in drift(server)
    assert trigger(server, "db-1.probe") == "failed"
    assert "it may run twice" in adopt(host, status=1)

    host.run("sed -i '/^script/s/dump a/dump b/' /etc/tocsin/runner.d/cron-dump.toml")
    server.cli("tocsin jobs pause db-1.purge")
    shown = adopt(host, "root --undo --yes")
    assert (shown.count("changed command"), "--accept purge" in shown) == (1, True)
    returned = ["@yearly /opt/dump a", digest.format(102) + " >/dev/null"]
    assert active_lines(host) == [*staying, *returned]


def test_an_adoption_allows_scripts_until_it_is_told_to_stop(host):
    def is_allowed():
        return "--allow-any-command" in host.run("systemctl cat tocsin-runner").stdout

    assert "typed into jobs run as root" in adopt(host, "--yes --allow-any-command")
    host.run("tocsin runner setup", timeout=TIMEOUT)
    assert is_allowed()
    assert "do not run here" in adopt(host, "--yes --no-allow-any-command")
    assert not is_allowed()
