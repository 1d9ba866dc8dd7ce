"""``tocsin discover`` on timers of systemd, and where it looks on a machine."""

from datetime import datetime
from pathlib import Path

import pytest
import yaml

from tests.cli.importers.import_samples import SERVICE, TIMER
from tocsin.cli.main import run
from tocsin.domain.schedule import parse_schedule
from tocsin.standalone.timespans import parse_timespan

Captured = pytest.CaptureFixture[str]


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (["02:30"], "2027-03-29T00:30"),  # systemd skips the 02:30 that does not exist
        (["daily Asia/Tokyo"], "2027-03-27T15:00"),
        (["03:05 UTC"], "2027-03-28T03:05"),
        (["Mon 06:00", "18:30"], "2027-03-27T17:30"),
        (["2070-01-01 00:00"], "2069-12-31T23:00"),
        (["*-*~02 04:00"], "2027-03-30T02:00"),
        (["Mon *-*-15 04:00"], "2027-11-15T03:00"),
    ],
)
def test_a_calendar_keeps_systemds_times(timer, capsys, lines, expected):
    timer.write_text("[Timer]\n" + "".join(f"OnCalendar={line}\n" for line in lines))
    assert discover(timer) == 0
    (monitor,) = yaml.safe_load(capsys.readouterr().out)["monitors"]
    now, fire = (
        int(datetime.fromisoformat(f"{one}Z").timestamp()) * 1_000
        for one in ("2027-03-27T12:00", expected)
    )
    assert parse_schedule(monitor["schedule"], now=now).next_after(now) == fire


@pytest.mark.parametrize("lines", ["whenever", "1:2:3:4", "06:00\nOnCalendar=07:00 UTC"])
def test_an_unsupported_calendar_is_reported(timer, capsys, lines):
    timer.write_text(f"[Timer]\nOnCalendar={lines}\n")
    assert discover(timer) == 0
    output = capsys.readouterr()
    assert output.out == ""
    assert "backup.service: its schedule" in output.err


def test_success_exit_statuses_are_passed_to_exec(timer, capsys):
    timer.with_name("backup.service").write_text(
        "[Service]\nSuccessExitStatus=24 0\nSuccessExitStatus=TEMPFAIL SIGKILL\nExecStart=/a\n"
    )
    assert discover(timer) == 0
    errors = capsys.readouterr().err
    assert "exec --monitor web1-backup --success-codes 24,75 -- /a\n" in errors
    assert "SuccessExitStatus=SIGKILL is not imported" in errors


@pytest.mark.parametrize(
    ("setting", "warns"),
    [
        ("PrivateNetwork=true", True),
        ("PrivateNetwork=no", False),
        ("IPAddressDeny=any", True),
        ("RestrictAddressFamilies=AF_UNIX", True),
        ("RestrictAddressFamilies=AF_UNIX AF_INET", False),
        ("ProtectHome=true", True),
        ("ProtectHome=read-only", False),
        ("DynamicUser=yes", True),
        ("ConditionACPower=false", True),
        ("ExecCondition=/b", True),
    ],
)
def test_settings_that_cause_false_alarms_get_a_warning(timer, capsys, setting, warns):
    timer.with_name("backup.service").write_text(f"[Service]\n{setting}\nExecStart=/a\n")
    assert discover(timer) == 0
    assert [setting in text for text in capsys.readouterr()] == [warns, warns]


def test_lengths_of_time() -> None:
    assert [
        parse_timespan(text) for text in ("90", "5min", "1h 30m", "2 weeks", "500ms", "1.5s")
    ] == [
        90_000,
        300_000,
        5_400_000,
        1_209_600_000,
        500,
        1_500,
    ]
    for text in ("", "soon", "5 parsecs"):
        with pytest.raises(ValueError, match="is not a time span"):
            parse_timespan(text)


IGNORED = "systemd ignores this command's failures (ExecStart=-), but the monitor reports them"


@pytest.fixture
def timer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr("sys.argv", ["/opt/tocsin/bin/tocsin"])
    (tmp_path / "backup.service").write_text(SERVICE)
    path = tmp_path / "backup.timer"
    path.write_text(TIMER)
    return path


def discover(path: Path, *more: str) -> int:
    return run(["discover", str(path), "--host", "web1", "--tz", "Europe/Berlin", *more])


def test_a_timer_with_its_service(timer: Path, capsys: Captured) -> None:
    assert discover(timer, "--server", "https://tocsin.example.com") == 0
    shown = capsys.readouterr()
    assert shown.out == (
        "monitors:\n"
        f"  # {timer}\n"
        f"  # - {IGNORED}\n"
        "  - name: web1-backup\n"
        '    schedule: {oncalendar: "*-*-* 02:00", timezone: Europe/Berlin, jitter: "11m"}\n'
        "    tags: [web1]\n"
    )
    assert shown.err == (
        "\n# systemctl edit backup.service\n"
        "[Service]\n"
        "Environment=TOCSIN_SERVER=https://tocsin.example.com\n"
        "ExecStart=\n"
        "ExecStart=-/opt/tocsin/bin/tocsin exec --monitor web1-backup -- "
        '/opt/backup.sh --to %H "$TARGET"\n'
        f"Warning: web1-backup: {IGNORED}\n"
        "Each user needs a key; run 'tocsin login' as backup\n"
    )


@pytest.mark.parametrize(
    ("timer_lines", "fields"),
    [
        ("OnBootSec=5min\nOnUnitActiveSec=15min", 'schedule: {every: "15m", jitter: "1m"}'),
        ("OnUnitInactiveSec=1h\nAccuracySec=0", 'schedule: {every: "1h"}\n    grace: "1h"'),
        ("OnBootSec=5min", "tags: [web1]"),
    ],
)
def test_timers_that_count(timer: Path, timer_lines: str, fields: str, capsys: Captured) -> None:
    timer.write_text(f"[Timer]\n{timer_lines}\n")
    assert discover(timer) == 0
    assert f"  - name: web1-backup\n    {fields}\n" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("lines", "reason"),
    [
        ("ExecStart=/a\nExecStart=/b", "it has 2 commands; put them into a script"),
        ("", "it starts no command"),
        ("Type=forking\nExecStart=/a", "Type=forking does not exit when its work is done"),
        ("ExecStart=@/a b", "its command overrides argv[0] with @"),
    ],
)
def test_services_that_cannot_report(
    timer: Path, lines: str, reason: str, capsys: Captured
) -> None:
    timer.with_name("backup.service").write_text(f"[Service]\n{lines}\n")
    assert discover(timer) == 0
    shown = capsys.readouterr()
    assert shown.out == ""
    assert f"Not translated: {timer}, backup.service: {reason}\n" in shown.err


def test_a_timer_without_its_service_is_refused(timer: Path, capsys: Captured) -> None:
    timer.with_name("backup.service").unlink()
    assert discover(timer) == 2
    assert "starts backup.service, which is not in the same directory" in capsys.readouterr().err


def test_a_column_with_users_is_recognised(tmp_path: Path, capsys: Captured) -> None:
    path = tmp_path / "system"
    path.write_text("X=1\n17 * * * * root cd / && run-parts /etc/cron.hourly\n")
    assert discover(path) == 0
    shown = capsys.readouterr()
    assert "  - name: web1-cron.hourly\n" in shown.out
    assert "17 * * * * root " in shown.err
    assert "'tocsin login' as root" in shown.err
