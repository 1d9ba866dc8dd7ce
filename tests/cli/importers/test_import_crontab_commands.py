"""A crontab's line becomes a command that does the same, or is paused with the reason."""

import pytest

from tests.cli.importers.importing import (  # noqa: F401
    convert_fixture,
    execute,
    move_fixture,
    runner_file_fixture,
    units,
)
from tests.support.tables import table

YEAR = r"$(date +\%Y)"


@table(
    ("shell", "test", "status", "output"),
    {
        "a true test runs the work": ("bash", f"[[ {YEAR} -gt 1 && {YEAR} -gt 2 ]]", 0, "ran\n"),
        "a false test is no failure": ("bash", f"[[ {YEAR} -gt 1 && {YEAR} -lt 2 ]]", 0, ""),
        "arithmetic is one test too": ("bash", f"(( {YEAR} > 1 && {YEAR} < 2 ))", 0, ""),
        "a quoted operator does not split it": ("sh", f'[ "{YEAR} &&" != "" ]', 0, "ran\n"),
        "a broken test fails the run": ("sh", f"[ {YEAR} -gt one ]", 1, ""),
    },
)
def test_a_date_test_is_rewritten_as_a_whole_and_fails_if_broken(move, shell, test, status, output):
    (command,) = move(f"SHELL=/bin/{shell}\n@daily {test} && echo ran\n").commands.values()
    done = execute(command)
    assert (done.returncode, done.stdout) == (status, output)


@pytest.mark.parametrize(
    "text",
    [
        "[[ $(date) && a",
        "[ $(date) ] && echo 'a",
        "[ $(date) ] && cat <<E",
        "[ $(case a in a) date;; esac) ] && a",
        "[ $(date) = $'\\'&&' ] && a",
        "[ $(date) ] && a & b",
        "[ $(date) ] &&",
    ],
)
def test_text_that_is_not_understood_is_not_rewritten(move, text):
    (command,) = move(f"@daily {text}\n").commands.values()
    assert command["script"] == text


@pytest.mark.parametrize(
    "when", ["0 0 3 * * * *", "0 30 4 * * *", "0 0 3 * * MON-FRI", "0 3 * * * 2030"]
)
@pytest.mark.parametrize("user", ["", "root"])
def test_a_schedule_with_seconds_or_a_year_is_refused(move, when, user):
    result = move(f"{when} {user} /opt/close.sh\n0 3 * * * {user} 7z a /b.7z\n")
    assert "line 1: its schedule has more than five fields" in result.text
    assert [one["script"] for one in result.commands.values()] == ["7z a /b.7z"]


def test_a_variable_from_outside_pauses_the_job_until_it_is_set(move, runner_file):
    line = '@daily curl -H "Authorization: Bearer $API_TOKEN" "${HOST}"/a\n'
    result = move(line)
    assert result.jobs[0]["status"] == "paused"
    assert "pass --set API_TOKEN=VALUE --set HOST=VALUE" in result.text
    runner_file.unlink()
    result = move(line, "--set", "API_TOKEN=abc", "--set", "HOST=a.example")
    (command,) = result.commands.values()
    assert "status" not in result.jobs[0]
    assert command["env"] == {"API_TOKEN": "abc", "HOST": "a.example"}


@pytest.mark.parametrize(
    "text",
    [
        "awk '{print $NF}' \\$A ${B:-x} $HOME $RANDOM $$ $1 # $C",
        'for f in *; do D=1; read -r e; echo "$f" $D $e; done',
        ". /etc/profile; echo $A",
        "docker exec db sh -c 'echo $A'",
    ],
)
def test_other_variables_do_not_pause_it(move, text):
    assert "status" not in move(f"@daily {text}\n").jobs[0]


def test_the_variables_and_accounts_of_pam_apply_on_this_host(move, tmp_path):
    (tmp_path / "etc/default").mkdir(parents=True)
    (tmp_path / "etc/environment").write_text('https_proxy="http://p:1"\nA=pam\n')
    (tmp_path / "etc/default/locale").write_text("LANG=C.UTF-8\n")
    (tmp_path / "etc/shadow").write_text("root:*:1:0:9:7:::\nleft:*:1:0:9:7::1:\n")
    result = move("A=own\n@daily root /opt/a\n@daily left /opt/b\n", "--user-column")
    assert result.commands["a"]["env"] == {
        "https_proxy": "http://p:1",
        "LANG": "C.UTF-8",
        "A": "own",
    }
    assert [job.get("status") for job in result.jobs] == [None, "paused"]
    elsewhere = move("@daily /opt/c\n", "--runner", "other")
    assert "env" not in elsewhere.commands["c"]
    assert "such as LANG and https_proxy" in elsewhere.text


@pytest.mark.parametrize(("name", "status"), [("purge", None), ("purge.dpkg-old", "paused")])
def test_a_file_that_cron_ignores_is_paused(convert, move, name, status):
    crontab = "@daily root /opt/purge\n@daily root curl a.example\n"
    for result in (move(crontab, name=f"cron.d/{name}"), convert(crontab, name=f"cron.d/{name}")):
        assert [one.get("status") for one in result.jobs + result.monitors] == [status, status]
        assert ("cron ignores" in result.text) == bool(status)


def test_late_runs_get_a_comment_and_a_reboot_is_never_late(move):
    result = move("0 4 * * 0 /sbin/reboot\n* * * * * test -e /run/reboot-required\n")
    reboot, other = result.jobs
    assert (reboot["misfire"], reboot["target"]["start_timeout"]) == ({"policy": "skip"}, "30s")
    assert "misfire" not in other
    assert "prevented starts late" in result.text


def test_a_line_of_tocsin_exec_has_no_user_column(convert):
    result = convert("@daily tocsin exec --monitor nightly -- /opt/backup\n")
    assert [one["name"] for one in result.monitors] == ["nightly"]
    assert "sixth column" not in result.text


def test_passwords_are_marked_as_secret(move):
    crontab = "PGPASSWORD=hunter22\nDB=postgres://a:hunter22@db/a\nPGHOST=db\n@daily pg_dump\n"
    assert move(crontab).commands["pg_dump"]["secret_env"] == ["PGPASSWORD", "DB"]


def test_a_password_in_a_line_gets_a_comment(move, runner_file):
    move("@daily PGPASSWORD=hunter2 psql\n@daily /opt/a\n", "--schedules-in-file")
    assert runner_file.read_text().count("list it in secret_env") == 1


def test_mailto_is_replaced_by_the_channel_that_is_named(move):
    crontab = '@daily /opt/a\nMAILTO=ops@example.com\n@daily /opt/b\nMAILTO=""\n@daily /opt/c\n'
    result = move(crontab)
    assert not any("notify_output" in job for job in result.jobs)  # No channel has to exist.
    assert "Warning: output is stored instead of mailed to ops@example.com; to send" in result.text
    chosen = move(crontab, "--notify-output", "ops")
    assert [job.get("notify_output") for job in chosen.jobs] == [["ops"], ["ops"], None]


def test_a_file_that_was_written_without_overlap_takes_the_same_import_again(move, runner_file):
    move("0 2 * * * /opt/backup\n", "--schedules-in-file")
    earlier = runner_file.read_text().replace('overlap = "allow"\n', "")  # As 0.9.0 wrote it.
    assert earlier != runner_file.read_text()
    runner_file.write_text(earlier)
    again = move("0 2 * * * /opt/backup\n", "--schedules-in-file")
    assert (again.status, runner_file.read_text()) == (0, earlier)


def test_the_schedules_can_go_into_the_file_of_the_runner(move, runner_file):
    crontab = "MAILTO=root\n0 2 * * * /opt/backup\n0 3 * * * /opt/sync $WHERE\n"
    options = ("--schedules-in-file", "--notify-output", "ops")
    result = move(crontab, *options)
    assert (result.status, result.output) == (0, "")
    job = {
        "schedule": {"cron": "0 2 * * *", "timezone": "UTC"},
        "retry": {"max_attempts": 1},
        "notify_output": ["ops"],
    }
    assert result.commands["backup"].items() > job.items()
    assert "paused" not in result.commands["backup"]
    assert result.commands["sync"]["paused"] is True
    text = runner_file.read_text()
    assert "# paused because the crontab does not set WHERE" in text
    assert result.commands["sync"]["schedule"]["cron"] == "0 3 * * *"
    assert (move(crontab, *options).status, runner_file.read_text()) == (0, text)

    timer = units("ExecStart=/opt/a\nTimeoutSec=1h", "OnCalendar=daily\nPersistent=yes", "weekly")
    command = move(timer, "--schedules-in-file").commands["weekly"]
    assert command.items() > {"timeout": "1h", "start_timeout": "7d", "overlap": "skip"}.items()
