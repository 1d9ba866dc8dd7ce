"""Imported systemd timers, compared with and run by the real systemd."""

import base64
import re
import subprocess

import pytest

from tests.cli.importers.importing import convert_fixture, move_fixture, runner_file_fixture  # noqa: F401
from tests.project.hosts.guide import job_statuses, set_up_runner, trigger
from tests.project.manual.pages import section, shell_commands
from tests.support.processes.process import wait_until
from tocsin.api.site.single_file import build_single_file
from tocsin.cli.files.unit_files import read_timer_files

ETC, RUN, LIB = (f"/{top}/systemd/system" for top in ("etc", "run", "usr/lib"))
OWN = "/home/alice/.config/systemd/user"
AS_USER = "XDG_RUNTIME_DIR=/run/user/$UID systemctl --user"
TIMER = "[Timer]\nOnCalendar=yearly\n[Install]\nWantedBy=timers.target\n"
GATE = "until [ -e /gate ]; do sleep 0.1; done"


def copy_units(host, root):
    """Copy the host's unit directories, because it has no ``tocsin import`` of its own."""
    folders = (
        "lib opt home etc/xdg {etc,run,usr/lib,usr/local/lib}/systemd/{system,user}{,.control}"
    )
    archive = host.run(f"tar -cC / {folders} 2>/dev/null | base64").stdout
    root.mkdir()
    subprocess.run(["tar", "-xC", root], input=base64.b64decode(archive), check=True)
    return root


def write_marked(host, paths):
    """Write valid unit files, each with a line that names it."""
    content = "printf '[Unit]\\nX-File=%s\\n' $file > $file"
    timer = "*.timer) printf '[Timer]\\nOnCalendar=yearly\\n'"
    service = "*.service) printf '[Service]\\nExecStart=true\\n'"
    host.run(
        f"for file in {' '.join(paths)}; do mkdir -p ${{file%/*}}; {content}; "
        f"case $file in {timer};; {service};; esac >> $file; done"
    )


def assert_same_files(path, printed):
    files = read_timer_files(str(path))
    assert re.findall("X-File=.*", files.timer + files.service) == re.findall("X-File=.*", printed)


def start_user_manager(host):
    host.add_user("alice")
    host.run("loginctl enable-linger alice; systemctl start user@$(id -u alice)")


def test_a_path_gives_the_files_of_systemctl_cat(host, tmp_path):
    names = ("db-dump@a.", "db-dump@.", "db-@a.", "db-@.", "db-.", "alias@a.", "alias@.", "")
    folders = [f"{top}/{name}service.d" for top in (ETC, RUN, LIB) for name in names]
    # Each pair of directories has one file name in common, which shows their precedence.
    pairs = [
        f"{folder}/{min(own, other)}-{max(own, other)}.conf"
        for own, folder in enumerate(folders)
        for other in range(len(folders))
    ]
    write_marked(
        host,
        [
            *pairs,
            f"{LIB}/{{db-dump@,plain}}.{{timer,service}} {ETC}/plain.timer",
            f"{LIB}/plain.timer.d/{{masked.conf,.hidden.conf,old.conf~,z.conf}}",
            f"{ETC}/{{plain.,db-dump@a.,db-dump@b.,linked.,}}timer.d/override.conf",
            f"{{{ETC}.control,/usr/local/lib/systemd/system}}/plain.service.d/limit.conf",
            "/opt/linked.{timer,service}",
        ],
    )
    host.run(f"ln -s /dev/null {ETC}/plain.timer.d/masked.conf")
    host.run(f"ln -s {LIB}/db-dump@.service {ETC}/alias@.service")
    host.run("systemctl link /opt/linked.*; systemctl add-wants timers.target db-dump@a.timer")
    root = copy_units(host, tmp_path / "copy")
    for path in (
        "/lib/systemd/system/plain",
        f"{ETC}/timers.target.wants/db-dump@a",
        f"{ETC}/linked",
    ):
        printed = host.run(f"systemctl cat {path.rpartition('/')[2]}.{{timer,service}}").stdout
        assert_same_files(f"{root}{path}.timer", printed)


def test_the_path_of_a_user_timer_gives_the_files_of_systemctl_cat(host, tmp_path):
    start_user_manager(host)
    tops = ("/usr/lib", "/home/alice/.local/share", "/run", "/etc", "/home/alice/.config")
    drop_ins = [
        f"{top}/systemd/user/sync.service.d/{{{n},{n + 1}}}.conf" for n, top in enumerate(tops)
    ]
    write_marked(host, [f"{OWN}/sync.timer", "/usr/lib/systemd/user/sync.service", *drop_ins])
    printed = host.run(f"{AS_USER} daemon-reload; {AS_USER} cat sync.timer sync", user="alice")
    assert_same_files(f"{copy_units(host, tmp_path / 'copy')}{OWN}/sync.timer", printed.stdout)


@pytest.fixture
def keep(host, move, capfd):
    """Install a service that runs a script, and its imported command as /opt/job."""

    def keep_service(script, settings="", folder=ETC):
        host.write("/opt/work", f"#!/bin/sh\n{script}\n", mode=0o755)
        files = {"timer": TIMER, "service": f"[Service]\nExecStart=/opt/work\n{settings}\n"}
        for kind, text in files.items():
            host.write(f"{folder}/work.{kind}", text)
        printed = "".join(f"# {folder}/work.{kind}\n{text}" for kind, text in files.items())
        capfd.readouterr()  # The import must find only its own output there.
        command = move(printed, "--keep-services").commands["work"]
        arguments = ("--user" if command.get("user_unit") else "--system", command["unit"])
        code = f"from tocsin.standalone.runner.unit_start import *; exit(start_unit{arguments})"
        host.write("/opt/tocsin.pyz", build_single_file("0"))
        host.write("/opt/job", f'PYTHONPATH=/opt/tocsin.pyz exec python3 -c "{code}"')

    return keep_service


def run_job(host, meanwhile=":", user="root"):
    """Run the job. The command ``meanwhile`` runs once the job has printed 'working'."""
    wait = "until grep -q working output || ! kill -0 $!; do sleep 0.1; done 2>/dev/null"
    start = ": > output; setsid sh /opt/job > output 2>&1 &"
    line = f"{start} {wait}; {meanwhile}; wait $!; status=$?; cat output; exit $status"
    return host.run(line, user=user, check=False)


THIRD_TRY = 'echo try >> /tries; [ "$(wc -l < /tries)" = 3 ]'


@pytest.mark.parametrize(
    ("script", "settings", "status"),
    [
        ("exit 3", "Type=oneshot", 3),
        ("exit 3", "Type=simple", 3),
        ("exit 3", "SuccessExitStatus=3", 0),
        ("kill -KILL $$", "", 137),
        ("kill $$", "Type=oneshot\nSuccessExitStatus=TERM", 0),
        ("(sleep 2; exit 3) &", "Type=forking", 3),
        (THIRD_TRY, "Type=oneshot\nRestart=on-failure\nRestartSec=2", 0),
        (THIRD_TRY, "Restart=on-failure", 0),
        ("exit 3", "Restart=on-failure\n[Unit]\nStartLimitIntervalSec=1h", 3),
        ("sleep 600", "RuntimeMaxSec=1", 143),
        ("true", "ExecStartPre=false", 1),
        ("exit 3", "ExecCondition=false", 0),
        ("exit 3", "[Unit]\nConditionPathExists=/missing", 0),
        ("true", "[Unit]\nAssertPathExists=/missing", 1),
        ("true", "[Unit]\nRequires=missing.service", 5),
    ],
)
def test_the_job_ends_with_the_final_result_of_its_service(host, keep, script, settings, status):
    keep(script, settings)
    assert run_job(host).returncode == status
    assert script != THIRD_TRY or host.read("/tries") == "try\n" * 3
    assert "tocsin" not in host.run("systemctl list-units --all --type service").stdout


def test_output_appears_during_the_run_and_each_line_once(host, keep):
    keep(f"echo working; {GATE}; seq 500", "Type=oneshot")
    for _ in range(2):
        done = run_job(host, "systemctl daemon-reexec; touch /gate")
        lines = [line for line in done.stdout.splitlines() if re.fullmatch(r"\w*|--.*", line)]
        assert (done.returncode, lines) == (0, ["working", *map(str, range(1, 501))])


@pytest.mark.parametrize(
    ("handler", "interruption"),
    [
        ("-", "systemctl stop work"),
        ("'exit 0'", "systemctl stop work"),
        ("-", "systemctl kill work"),
    ],
)
def test_a_service_that_is_stopped_by_hand_fails_the_job(host, keep, handler, interruption):
    keep(f"trap {handler} TERM; echo working; {GATE}", "Type=simple")
    assert run_job(host, interruption).returncode == 143


@pytest.mark.parametrize("kind", ["simple", "oneshot"])
def test_a_cancellation_stops_the_service_and_keeps_its_output(host, keep, kind):
    keep(f"trap 'echo rolled back; exit' TERM; echo working; {GATE}", f"Type={kind}")
    done = run_job(host, "kill -- -$!")
    assert (done.returncode, done.stdout.count("working\n")) == (143, 1)
    assert "rolled back" in done.stdout
    assert host.run("pgrep -x work", check=False).returncode == 1


def test_a_user_service_needs_lingering_but_no_session_bus(host, keep):
    start_user_manager(host)
    host.run("test ! -e /run/user/$(id -u alice)/bus")
    keep(f"echo working; {GATE}; exit 3", folder=OWN)
    done = run_job(host, "sudo touch /gate", user="alice")
    assert (done.returncode, "working" in done.stdout) == (3, True)
    host.run("loginctl disable-linger alice; systemctl stop user@$(id -u alice)")
    done = run_job(host, user="alice")
    assert (done.returncode, "loginctl enable-linger alice" in done.stdout) == (1, True)


@pytest.mark.parametrize(
    "source", ["purge.txt", "purge.txt --keep-services", "copy/lib/systemd/system/purge.timer"]
)
def test_an_edited_timer_runs_through_the_runner_as_its_override_says(
    host, server, authority, source
):
    host.write("/opt/purge", '#!/bin/sh\necho "$(id -un) $*"\n', mode=0o755)
    host.write(f"{LIB}/purge.timer", TIMER)
    host.write(
        f"{LIB}/purge.service", "[Service]\nType=oneshot\nExecStart=/opt/purge --keep-days 7"
    )
    for unit, override in {
        "purge.timer": "[Timer]\nOnCalendar=\nOnCalendar=Sun 05:00\n",
        "purge.service": "[Service]\nUser=nobody\nExecStart=\nExecStart=/opt/purge --keep-days 365",
    }.items():
        host.write("/override", override)
        host.run(f"SYSTEMD_EDITOR='cp /override' script -ec 'systemctl edit {unit}' /dev/null")
    host.run("systemctl enable --now purge.timer")
    set_up_runner(host, server, authority)

    cat, convert, *switch = shell_commands(section("docs/migration/import.md", "systemd timers"))
    host.run(cat)
    (server.home / "purge.txt").write_text(host.read("/root/purge.txt"))
    copy_units(host, server.home / "copy")
    server.cli(convert.replace("purge.txt", source))
    host.write("/root/purge.toml", (server.home / "purge.toml").read_text())
    for command in switch:
        host.run(command)

    assert wait_until(lambda: job_statuses(server), "the job exists") == {"db-1.purge": "active"}
    assert trigger(server, "db-1.purge") == "succeeded"
    job = server.get("/jobs/db-1.purge")
    assert job["schedule"]["oncalendar"] == "Sun 05:00"
    output = server.cli(f"tocsin runs logs {job['last_execution']['id']}").stdout
    assert "nobody --keep-days 365\n" in output
    assert host.run("systemctl is-active purge.timer", check=False).stdout == "inactive\n"
