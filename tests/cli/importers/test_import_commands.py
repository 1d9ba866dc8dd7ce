"""Imported command jobs run as cron, systemd and Dkron would have run them."""

import getpass
import json
import os
import socket
import tomllib

import pytest

from tests.cli.importers.importing import (  # noqa: F401
    convert_fixture,
    dkron,
    execute,
    move_fixture,
    runner_file_fixture,
    units,
)
from tocsin.cli.main import run


def test_without_the_option_a_command_is_still_a_monitor(convert):
    result = convert("15 4 * * * /opt/backup.sh\n")
    assert (result.jobs, [one["name"] for one in result.monitors]) == ([], ["backup"])


def test_each_line_has_the_shell_and_variables_above_it(move, runner_file):
    result = move(
        "0 1 * * * /opt/backup.sh\n"
        "SHELL=/bin/bash\n"
        "PATH = /opt/bin:$PATH:/usr/bin\n"
        "PASSWORD=' hunter2 '\n"
        "CRON_TZ=Asia/Tokyo\n"
        '0 2 * * * echo "${BASH_VERSION:+bash}|$PATH|$PASSWORD|{{.Id}}"\n'
        "@reboot /opt/daemon\n"
        "@hourly curl -fsS http://localhost/cron/purge\n"
    )
    host = socket.gethostname().partition(".")[0].lower()
    assert result.jobs[0] == {
        "name": f"{host}-backup",
        "schedule": {"cron": "0 1 * * *", "timezone": "UTC"},
        "retry": {"max_attempts": 1},
        "target": {"command": "backup", "runner": [host]},
        "overlap": "allow",
    }
    assert result.commands["backup"] == {
        "script": "/opt/backup.sh",
        "user": getpass.getuser(),
        "keep_background": True,
    }
    assert execute(result.commands["echo"]).stdout == (
        "bash|/opt/bin:$PATH:/usr/bin| hunter2 |{{.Id}}\n"
    )
    assert result.jobs[1]["schedule"]["timezone"] == "Asia/Tokyo"
    assert result.jobs[2]["target"]["command"] == "purge"
    assert "line 7: it runs when the machine starts" in result.text
    assert "hunter2" not in result.text
    assert runner_file.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize(
    ("line", "output"),
    [
        ("cat%one%two", "one\ntwo\n"),
        ("cat%one%", "one\n"),
        ("cat%", ""),
        (r"cat%100\% a\b", "100% a\\b\n"),
        (r"echo '50\%'", "50%\n"),
        ("echo 'ü \"x\"' # comment", 'ü "x"\n'),
        (r'[ "$(date +\%Y)" = 1999 ] && echo ran', ""),
    ],
)
def test_percent_signs_and_date_tests_mean_what_they_mean_in_cron(move, line, output):
    (command,) = move(f"* * * * * {line}\n").commands.values()
    done = execute(command)
    assert (done.returncode, done.stdout) == (0, output)


def test_a_line_that_cannot_be_wrapped_for_monitoring_is_still_a_job(move):
    result = move("SHELL=/usr/bin/fish\n* * * * * backup; and prune\n")
    assert result.commands["backup"]["shell"] == "/usr/bin/fish"


def test_the_user_column_wins_over_the_option(move):
    options = ("--user", "shop", "--runner", "db", "--runner", "eu")
    move("0 1 * * * postgres vacuumdb -a\n", "--user-column", *options)
    result = move("0 1 * * * /opt/report\n", *options)
    users = {name: one["user"] for name, one in result.commands.items()}
    assert users == {"vacuumdb": "postgres", "report": "shop"}
    assert result.jobs[0]["target"]["runner"] == ["db", "eu"]


@pytest.mark.parametrize("entry", ["0 1 * * * /opt/sync\n", units("ExecStart=/opt/sync")])
def test_the_same_entry_on_two_hosts_becomes_two_jobs(move, runner_file, entry):
    jobs = []
    for options in (["--runner", "db-1"], ["--runner", "db", "--runner", "eu"]):
        runner_file.unlink(missing_ok=True)
        jobs += move(entry, *options).jobs
    names = [(job["name"], job["target"]["command"]) for job in jobs]
    assert names == [("db-1-sync", "sync"), ("db-eu-sync", "sync")]


def test_long_names_of_a_host_and_its_commands_stay_valid_and_distinct(move):
    lines = "".join(f"0 1 * * * /opt/{'x' * 80}{end}\n" for end in "ab")
    names = {job["name"] for job in move(lines, "--runner", "h" * 100).jobs}
    assert (len(names), max(map(len, names)) <= 100) == (2, True)


def test_an_existing_file_is_extended_and_never_overwritten(move, runner_file):
    runner_file.parent.mkdir()
    original = '# Ours.\nservers = ["https://tocsin.example.com"]\n[commands.ls]\nargv = ["ls"]\n'
    runner_file.write_text(original)
    runner_file.chmod(0o640)
    assert list(move("0 1 * * * /opt/db.v2.sh\n").commands) == ["ls", "db.v2"]
    extended = runner_file.read_text()
    assert extended.startswith(original)
    assert runner_file.stat().st_mode & 0o777 == 0o640

    assert move("0 1 * * * /opt/db.v2.sh\n").status == 0
    refused = move("A=1\n0 1 * * * /opt/db.v2.sh\n0 2 * * * /opt/new\n")
    assert (refused.status, refused.jobs) == (2, [])
    assert "already has db.v2, with other settings" in " ".join(refused.text.split())
    assert runner_file.read_text() == extended
    assert os.listdir(runner_file.parent) == ["runner.toml"]  # noqa: PTH208
    assert "b-db.v2" in move("0 1 * * * /srv/db.v2.sh\n", "--prefix", "b").commands


def test_invalid_options_and_files_change_nothing(convert, move, runner_file):
    assert convert("0 1 * * * ls\n", "--runner", "db").status == 2
    assert move("0 1 * * * ls\n", "--runner", "Not a label").status == 2
    assert not runner_file.exists()
    runner_file.parent.mkdir()
    runner_file.write_text("")
    assert list(move("0 1 * * * ls\n").commands) == ["ls"]


def test_a_timer_becomes_a_job_with_its_service_settings(move):
    result = move(
        units(
            "User=backup\nGroup=disk\nWorkingDirectory=-/srv\nNice=10\nTimeoutStartSec=1h 30min\n"
            'SuccessExitStatus=24 TEMPFAIL\nEnvironment="A=one two" B=%N\nExecStart=/bin/old\n'
            "# /etc/systemd/system/sync.service.d/override.conf\n[Service]\nExecStart=\n"
            'ExecStart=/usr/bin/rsync -a \\\n  "/a b" --rate=50%% x\\ty',
            "OnCalendar=Mon *-*-* 02:00\nRandomizedDelaySec=5m\nPersistent=true",
        ),
        "--runner",
        "db",
    )
    assert result.jobs == [
        {
            "name": "db-sync",
            "schedule": {"oncalendar": "Mon *-*-* 02:00", "timezone": "UTC", "jitter": "5m"},
            "retry": {"max_attempts": 1},
            "overlap": "skip",
            "target": {
                "command": "sync",
                "runner": ["db"],
                "timeout": "1h30m",
                "start_timeout": "7d",
            },
        }
    ]
    command = result.commands["sync"]
    assert command.pop("env").items() >= {"A": "one two", "B": "sync"}.items()
    assert command == {
        "argv": ["/usr/bin/rsync", "-a", "/a b", "--rate=50%", "x\ty"],
        "user": "backup",
        "group": "disk",
        "directory": "/srv",
        "success_codes": [0, 24, 75],
    }
    assert "not applied: Nice" in result.text


@pytest.mark.parametrize(
    ("service", "status", "output"),
    [
        (
            "Environment=ONE=one 'TWO=two *'\nExecStart=printf [%%s] $ONE $TWO ${TWO} a$ONE $$ $NO",
            0,
            "[one][two][*][two *][a$ONE][$]",
        ),
        ("ExecStart=:printf [%%s] $ONE `id` > \\;", 0, "[$ONE][`id`][>][;]"),
        ("ExecStartPre=-false\nExecStart=echo a\nExecStartPost=echo b", 0, "a\nb\n"),
        ("ExecStart=sh -c 'exit 3'\nExecStart=echo b", 3, ""),
        ("SuccessExitStatus=3\nExecStart=sh -c 'exit 3'\nExecStart=echo b", 0, "b\n"),
        ("SuccessExitStatus=3\nExecStart=sh -c 'exit 4'\nExecStart=echo b", 4, ""),
    ],
)
def test_command_lines_follow_the_rules_of_systemd(move, service, status, output):
    done = execute(move(units(service)).commands["sync"])
    assert (done.returncode, done.stdout) == (status, output)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (units("ExecStart=/bin/ls\nRemainAfterExit=yes"), "runs only once"),
        (units("ExecStart=/bin/ls", name="dump@"), "--set instance=VALUE"),
        (units("ExecStart=/bin/ls", "OnBootSec=1m"), "does not repeat"),
        (units("ExecStart=/bin/ls", "Unit=other.service"), "other.service is missing"),
    ],
)
def test_a_timer_that_cannot_be_reproduced_is_skipped_with_the_reason(move, text, reason):
    result = move(
        text + units("ExecStart=/bin/ls", name="ok", folder="/home/a/.config/systemd/user")
    )
    assert reason in result.text
    assert list(result.commands) == ["ok"]
    assert result.commands["ok"]["directory"] == "~"
    assert result.jobs[0]["misfire"] == {"policy": "skip"}


def test_a_timer_file_is_read_with_its_template_and_drop_ins(tmp_path, runner_file):
    (tmp_path / "dump@shop.timer").write_text("[Timer]\nOnCalendar=daily")
    (tmp_path / "dump@.service").write_text("[Service]\nExecStart=/bin/pg_dump %i")
    (tmp_path / "dump@.service.d").mkdir()
    (tmp_path / "dump@.service.d/user.conf").write_text("[Service]\nUser=postgres")
    timer = str(tmp_path / "dump@shop.timer")
    assert run(["import", timer, "--runner-file", str(runner_file)]) == 0
    command = tomllib.loads(runner_file.read_text())["commands"]["dump-shop"]
    assert (command["argv"], command["user"]) == (["/bin/pg_dump", "shop"], "postgres")


def test_dkron_shell_jobs_keep_their_settings_and_never_fan_out_by_themselves(move):
    script = dkron("shell", shell="true", command="echo $A$B", env="A=1,B=2", cwd="/srv")
    words = dkron("shell", command="printf '[%s]' 'a b' $A", timeout="90s")
    result = move(
        json.dumps(
            [
                script | {"tags": {"role": "web:1"}, "retries": 2, "concurrency": "forbid"},
                words | {"name": "everywhere"},
                words | {"name": "three", "tags": {"role": "web:3"}},
                dkron("http", url="https://example.com/") | {"name": "call"},
            ]
        )
    )
    bill, everywhere, three, call = result.jobs
    assert bill["name"] == "bill"
    assert bill["target"] == {"command": "bill", "runner": ["role-web"]}
    assert (bill["retry"], bill["overlap"]) == (
        {"max_attempts": 3, "on": ["exit", "command_timeout"]},
        "skip",
    )
    assert execute(result.commands["bill"]).stdout == "12\n"
    assert execute(result.commands["everywhere"]).stdout == "[a b][$A]"
    assert everywhere["target"]["timeout"] == "90s"
    assert "all_runners" not in everywhere["target"]
    assert "Dkron ran it on every matching node" in result.text
    assert three["status"] == "paused"
    assert "url" in call["target"]
