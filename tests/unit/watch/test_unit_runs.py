"""What the watcher makes of a timer's service that has ended. project/hosts has a real systemd."""

import pytest

from tocsin.standalone.watch.entries import Entry
from tocsin.standalone.watch.unit_runs import UnitRuns

SUCCEEDED = "7ad2d189f7e94e70a38c781354912448"


def succeed(*commands, fields=(("schedule", {"oncalendar": "daily"}),)):
    """Return the last report. `systemctl show` prints the arguments without their quotes."""
    shown = (
        f"{{ path={argv.split()[0]} ; argv[]={argv} ; ignore_errors=no ; start_time=[n/a] }}"
        for argv in commands
    )
    service = {"LogLevelMax": "-1", "InvocationID": "", "ExecStart": "\n".join(shown)}
    runs = UnitRuns({})
    runs.set_entries([(Entry("key", "systemd", dict(fields), command="a.service"), service)])
    common = {"UNIT": "a.service", "INVOCATION_ID": "1", "__REALTIME_TIMESTAMP": "1000000"}
    reports = [*runs.read(common | {"JOB_TYPE": "start"})]
    reports += runs.read(common | {"MESSAGE_ID": SUCCEEDED})
    reports += runs.settle({"a.service": service}, 100)
    return reports[-1]


@pytest.mark.parametrize(
    ("commands", "reason", "cure"),
    [
        (["/bin/sh -c pg_dump shop | gzip > /srv/shop.gz"], "'|'", "set -o pipefail;"),
        (["/usr/bin/env bash -lc work ; touch done"], "';'", "&&"),
        (["/usr/bin/curl -s https://shop.example.com/cron"], "'curl'", "Add -f"),
        (["/bin/mksh -c dump | gzip"], "'|'", "set -o pipefail;"),
        (["/bin/bash -ce dump | gzip"], "'|'", "set -o pipefail;"),
        (["/opt/prepare", "/bin/bash -e -c dump | gzip"], "'|'", "set -o pipefail;"),
    ],
)
def test_a_command_that_hides_its_failures_proves_nothing(commands, reason, cure):
    report = succeed(*commands)
    assert (report.status, report.exit_status) == ("ended", 0)
    assert reason in report.error
    assert cure in report.hint
    assert "SHELL=" not in report.hint


@pytest.mark.parametrize(
    "command",
    [
        "/opt/work --separator | -c a;b",
        "/bin/sh -c work && touch done",
        "/usr/bin/curl -fsS https://shop.example.com/cron",
        "/bin/bash -o pipefail -c dump | gzip",
        "/bin/bash -c set -o pipefail; dump | gzip",
        "/usr/bin/ssh -c aes128-ctr db dump | gzip",
    ],
)
def test_other_commands_succeed(command):
    assert succeed(command).status == "succeeded"


def test_a_timer_of_a_package_is_not_the_administrators_to_repair():
    assert succeed("/bin/sh -c work | logger", fields=()).status == "succeeded"


SERVICE = {"LogLevelMax": "-1", "InvocationID": "", "ExecStart": ""}


def set_timers(runs, *, is_stopped, fields=()):
    entries = (
        Entry(f"{name}.timer", "", dict(fields), command=f"{name}.service", is_stopped=is_stopped)
        for name in "ab"
    )
    runs.set_entries([(entry, SERVICE) for entry in entries])


def report_stopped(runs, *times):
    return [(report.key, report.at) for now in times for report in runs.report_stopped(now)]


def test_a_stopped_timer_is_reported_once_and_again_after_a_run_by_hand():
    runs = UnitRuns({})
    set_timers(runs, is_stopped=True)
    assert report_stopped(runs, 1, 120) == []
    set_timers(runs, is_stopped=True)
    assert report_stopped(runs, 121, 500) == [("a.timer", 121), ("b.timer", 121)]
    common = {"UNIT": "a.service", "INVOCATION_ID": "1", "__REALTIME_TIMESTAMP": "600000000"}
    list(runs.read(common | {"JOB_TYPE": "start", "MESSAGE_ID": SUCCEEDED}))
    assert [end.status for end in runs.settle({"a.service": SERVICE}, 700)] == ["succeeded"]
    assert report_stopped(runs, 700, 800) == [("a.timer", 700)]


def test_each_stop_of_a_timer_has_its_own_time_for_a_restart():
    runs = UnitRuns({})
    for start in (1, 1_000):
        set_timers(runs, is_stopped=True)
        assert report_stopped(runs, start) == []
        assert len(report_stopped(runs, start + 120)) == 2
        set_timers(runs, is_stopped=False)
        assert report_stopped(runs, start + 500, start + 900) == []


def test_a_stopped_timer_with_a_schedule_has_no_missed_run_excused():
    runs = UnitRuns({})
    set_timers(runs, is_stopped=True, fields={"schedule": {"oncalendar": "daily"}})
    assert report_stopped(runs, 1, 1_000) == []
