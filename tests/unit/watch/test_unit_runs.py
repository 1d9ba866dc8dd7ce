"""What the watcher makes of a timer's service that has ended. tests/hosts has a real systemd."""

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
        "/bin/bash -o pipefail -c dump | gzip",
        "/bin/bash -c set -o pipefail; dump | gzip",
        "/usr/bin/ssh -c aes128-ctr db dump | gzip",
    ],
)
def test_other_commands_succeed(command):
    assert succeed(command).status == "succeeded"


def test_a_timer_of_a_package_is_not_the_administrators_to_repair():
    assert succeed("/bin/sh -c work | logger", fields=()).status == "succeeded"
