"""``tocsin discover`` turns a crontab into monitors and wrapped lines."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.tables import table
from tests.unit.cli.fake_api import api_fixture
from tocsin.cli.main import run

api = api_fixture
Captured = pytest.CaptureFixture[str]

CRONTAB = r"""
# m h  dom mon dow   command
MAILTO = "ops@example.com"
PATH=/usr/local/bin:/usr/bin:/bin
0 2 * * *  /opt/backup.sh --all >> /var/log/backup.log 2>&1
*/5 * * * *	cd /var/www && php artisan schedule:run
@daily mysqldump shop && gzip shop.sql -c > /backup/shop-$(date +\%F).sql.gz
@reboot /usr/local/bin/agent
CRON_TZ=Asia/Jakarta
30 4 1 * * mail -s "It's time" root%Hello%there
#0 1 * * * /opt/old.sh
15 3 * * MON /usr/local/bin/tocsin exec --monitor weekly -- /opt/report.py
""".lstrip()

MONITORS = """\
monitors:
  # FILE, line 4
  - name: web1-backup
    schedule: {cron: "0 2 * * *", timezone: Europe/Berlin}
    tags: [web1]
  # FILE, line 5
  - name: web1-artisan-schedule-run
    schedule: {cron: "*/5 * * * *", timezone: Europe/Berlin}
    tags: [web1]
  # FILE, line 6
  - name: web1-mysqldump-shop
    schedule: {cron: "@daily", timezone: Europe/Berlin}
    tags: [web1]
  # FILE, line 7: it runs when the machine starts, so only its failures count
  - name: web1-agent
    longest_run: "36500d"
    tags: [web1]
  # FILE, line 9: cronie honours CRON_TZ; Debian's cron ignores it
  - name: web1-mail
    schedule: {cron: "30 4 1 * *", timezone: Asia/Jakarta}
    tags: [web1]
  # FILE, line 11: cronie honours CRON_TZ; Debian's cron ignores it
  - name: weekly
    schedule: {cron: "15 3 * * MON", timezone: Asia/Jakarta}
    tags: [web1]
"""

LINES = r"""
# FILE
0 2 * * *  PROGRAM exec --monitor web1-backup -- /opt/backup.sh --all >> /var/log/backup.log 2>&1
*/5 * * * *	PROGRAM exec --monitor web1-artisan-schedule-run -- /bin/sh -c 'cd /var/www && php artisan schedule:run'
@daily PROGRAM exec --monitor web1-mysqldump-shop -- /bin/sh -c 'mysqldump shop && gzip shop.sql -c > /backup/shop-$(date +\%F).sql.gz'
@reboot PROGRAM exec --monitor web1-agent -- /usr/local/bin/agent
30 4 1 * * PROGRAM exec --monitor web1-mail -- mail -s "It's time" root%Hello%there
"""  # noqa: E501


@pytest.fixture
def crontab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr("sys.argv", ["/usr/local/bin/tocsin"])
    path = tmp_path / "crontab"
    path.write_text(CRONTAB)
    return path


def discover(path: Path, *more: str) -> int:
    return run(["discover", str(path), "--host", "web1", "--tz", "Europe/Berlin", *more])


def test_a_crontab_becomes_monitors_and_wrapped_lines(crontab: Path, capsys: Captured) -> None:
    assert discover(crontab) == 0
    shown = capsys.readouterr()
    assert shown.out == MONITORS.replace("FILE", str(crontab))
    assert shown.err == LINES.replace("FILE", str(crontab)).replace("PROGRAM", "tocsin")


def test_the_whole_table_can_be_printed(crontab: Path, capsys: Captured) -> None:
    assert discover(crontab, "--tables", "--server", "https://tocsin.example.com") == 0
    before = CRONTAB.splitlines()
    setting, *after = capsys.readouterr().out.splitlines()
    assert setting == "TOCSIN_SERVER=https://tocsin.example.com"
    assert len(after) == len(before)
    changed = {allocate for old, allocate in zip(before, after, strict=True) if old != allocate}
    assert changed == set(LINES.replace("PROGRAM", "tocsin").splitlines()[2:])
    crontab.write_text("\n".join([setting, *after]))
    assert discover(crontab, "--tables") == 0
    assert capsys.readouterr().out.splitlines() == [setting, *after], "it finds itself"


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("0 2 * * /opt/x", "it is neither a scheduled command nor a variable"),
        ("0 2 * * /opt/x --all", "its schedule has fewer than five fields"),
        ("0 2 30 2 * x", "its schedule would never run: no date matches its day-of-month"),
        ("@every_minute x", "its schedule is written for FreeBSD: write * * * * *"),
        ("0\u00a02 * * * x", "it contains a no-break space, which cron does not accept"),
        ("0 2 * * * x \x1b[31m", "it contains a control character (U+001B)"),
    ],
)
def test_untranslatable_lines_are_reported(
    crontab: Path, line: str, reason: str, capsys: Captured
) -> None:
    crontab.write_text(f"\n{line}\n@daily y\n")
    assert discover(crontab) == 0
    shown = capsys.readouterr()
    assert "  - name: web1-y\n" in shown.out
    assert f"Not translated: {crontab}, line 2: {reason}" in shown.err


def test_the_watchers_script_stands_for_its_shell(crontab: Path, capsys: Captured) -> None:
    crontab.write_text("SHELL=/usr/local/lib/tocsin/bin/bash\n@daily dump | gzip\n")
    assert discover(crontab, "--tables") == 0
    assert "-- /bin/bash -c 'dump | gzip'" in capsys.readouterr().out


def test_random_delay_becomes_jitter(crontab: Path, capsys: Captured) -> None:
    crontab.write_text("RANDOM_DELAY=45\n@daily x\n")
    assert discover(crontab) == 0
    assert '{cron: "@daily", timezone: Europe/Berlin, jitter: "45m"}' in capsys.readouterr().out


@pytest.mark.slow
def test_non_ascii_text_is_preserved(crontab: Path) -> None:
    crontab.write_text("@daily /opt/Übersicht --für 夜間\n")
    environment = {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    done = subprocess.run(
        [sys.executable, "-m", "tocsin", "discover", str(crontab)],
        env=environment,
        capture_output=True,
        check=True,
    )
    assert "/opt/Übersicht --für 夜間".encode() in done.stderr


def test_an_empty_result_is_reported(crontab: Path, capsys: Captured) -> None:
    crontab.write_text("# nothing\n")
    assert discover(crontab) == 0
    assert capsys.readouterr() == ("", "no cron jobs or timers found\n")


@pytest.mark.parametrize(("test", "status"), [("=", 0), ("!=", 3)])
def test_a_date_guard_succeeds_on_other_days_and_keeps_real_failures(crontab, capsys, test, status):
    crontab.write_text(f'0 5 1-7 * * [ "$(date +\\%u)" {test} 9 ] && sh -c "exit 3"\n')
    assert discover(crontab, "--tables") == 0
    command = capsys.readouterr().out.partition(" -- ")[2].replace("\\%", "%")
    assert subprocess.run(["sh", "-c", command], check=False).returncode == status


@pytest.mark.parametrize(
    ("command", "warning"),
    [
        ("test -x /opt/a && /opt/a", "write 'test || exit 0; work'"),
        ("[ `date` = 1 ] && a; b", "its ';' hides a failure"),
        ("flock -n /run/a.lock /opt/a", "Put flock before tocsin exec"),
        ("dump | gzip", "set -o pipefail;"),
        ("curl -s a.example/cron", "Add -f to curl"),
        ("test -e /run/systemd/system || /opt/a", "does nothing on a machine with systemd"),
    ],
)
def test_other_guards_are_kept_with_a_warning(crontab, capsys, command, warning):
    crontab.write_text(f"@daily {command}\n")
    assert discover(crontab) == 0
    output, errors = capsys.readouterr()
    assert warning in output
    assert warning in errors
    assert command in errors


@table(
    ("commands", "options", "user", "warns"),
    {
        "one known user is a hint": (["shopdeploy /opt/a", "root /opt/b"], [], "shopdeploy ", True),
        "a word before a shell keyword is probably a user": (
            ["shopdeploy if [ -x /a ]; then /a; fi"],
            [],
            "shopdeploy ",
            True,
        ),
        "an unknown word is read as the command": (["shopdeploy /opt/a"], [], "", True),
        "the option settles it": (["shopdeploy /opt/a"], ["--user-column"], "shopdeploy ", False),
        "a well-known user leaves no doubt": (["root /opt/a"], [], "root ", False),
        "the option overrules the detection": (["root /opt/a"], ["--no-user-column"], "", False),
        "well-known programs leave no doubt": (["php /opt/a", "nice curl a"], [], "", False),
    },
)
def test_the_user_column_is_detected_or_given(crontab, capsys, commands, options, user, warns):
    crontab.write_text("".join(f"@daily {command}\n" for command in commands))
    assert discover(crontab, "--tables", *options) == 0
    output, errors = capsys.readouterr()
    assert output.startswith(f"@daily {user}/usr/local/bin/tocsin exec ")
    assert ("-user-column" in errors) == warns
