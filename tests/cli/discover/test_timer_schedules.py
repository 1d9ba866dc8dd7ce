"""The host watcher, ``discover`` and ``import`` give a timer the same schedule."""

import pytest
import yaml

from tests.cli.importers.importing import (  # noqa: F401
    convert_fixture,
    move_fixture,
    runner_file_fixture,
    units,
)
from tocsin.cli.main import run
from tocsin.domain.duration import parse_duration
from tocsin.standalone.watch.timers import build_schedule_fields

ZONE = "Europe/Berlin"


def watch(lines):
    """The fields from what ``systemctl show`` prints, which has the last trigger first."""
    triggers = [line.replace("Sec=", "USec=") for line in reversed(lines)]
    shown = {"AccuracyUSec": "1min", "RandomizedDelayUSec": "0"}
    for name, is_calendar in (("TimersCalendar", True), ("TimersMonotonic", False)):
        own = (line for line in triggers if line.startswith("OnCalendar") == is_calendar)
        shown[name] = "\n".join(f"{{ {line} ; next_elapse=0 }}" for line in own)
    return build_schedule_fields(shown, ZONE)


@pytest.fixture
def discover(tmp_path, capfd):
    def find_monitor(lines):
        (tmp_path / "sync.service").write_text("[Service]\nExecStart=/bin/true\n")
        (tmp_path / "sync.timer").write_text("\n".join(["[Timer]", *lines, ""]))
        assert run(["discover", str(tmp_path / "sync.timer"), "--host", "", "--tz", ZONE]) == 0
        [monitor] = yaml.safe_load(capfd.readouterr().out)["monitors"]
        return monitor

    return find_monitor


def normalize(schedule):
    if "every" in schedule:
        return {"every": parse_duration(schedule["every"]) // 60_000}
    return {name: value for name, value in schedule.items() if name != "jitter"}


@pytest.mark.parametrize(
    ("lines", "schedule"),
    [
        (["OnCalendar=daily"], {"oncalendar": "daily", "timezone": ZONE}),
        (["OnCalendar=06:00 Asia/Tokyo"], {"oncalendar": "06:00 Asia/Tokyo"}),
        (["OnCalendar=06:00 utc"], {"oncalendar": "06:00 utc"}),
        (["OnBootSec=5min", "OnUnitActiveSec=1h 30min"], {"every": 90}),
        (["OnUnitInactiveSec=20min"], {"every": 20}),
        (["OnUnitActiveSec=15min", "OnUnitActiveSec=1h"], {"every": 15}),
        (["OnUnitActiveSec=1h", "OnUnitActiveSec=15min"], {"every": 15}),
        (["OnUnitActiveSec=infinity", "OnUnitInactiveSec=20min"], {"every": 20}),
    ],
)
def test_a_timer_has_one_schedule(discover, move, lines, schedule):
    monitor = discover(lines)
    [job] = move(units("ExecStart=/bin/true", "\n".join(lines)), "--timezone", ZONE).jobs
    found = [normalize(definition["schedule"]) for definition in (watch(lines), monitor, job)]
    assert found == [schedule] * 3
    assert (monitor["name"], job["name"].rpartition("-")[2]) == ("sync", "sync")


@pytest.mark.parametrize(
    ("lines", "max_wait", "grace"),
    [
        (["OnCalendar=daily", "OnBootSec=15min"], 1, None),
        (["OnUnitActiveSec=1h"], 1, None),
        (["OnUnitActiveSec=1h", "OnBootSec=15min"], 16, "21m"),
        (["OnUnitInactiveSec=1h"], 61, "1h"),
        (["OnUnitInactiveSec=1h", "OnBootSec=15min"], 76, "1h15m"),
    ],
)
def test_a_monitor_allows_for_a_reboot_and_for_the_previous_run(discover, lines, max_wait, grace):
    assert watch(lines)["max_wait"] == f"{max_wait * 60_000}ms"
    monitor = discover(lines)
    assert (monitor["schedule"]["jitter"], monitor.get("grace")) == ("1m", grace)


def test_a_timer_that_does_not_repeat_has_no_schedule(discover):
    assert watch(["OnBootSec=5min"]) == {}
    assert "schedule" not in discover(["OnBootSec=5min"])
