"""What the watcher makes of the messages about a run. tests/project/hosts has real crons."""

import json

import pytest

from tests.support.tables import table
from tocsin.domain.alerts.detection.safety_net import MAX_HINT
from tocsin.standalone.watch import cron_results
from tocsin.standalone.watch.cron_runs import CronRuns
from tocsin.standalone.watch.entries import Entry

START, END = "(root) CMD ([8] {})", "(root) END ([8] {})"
EARLIER, EARLIER_END = "(root) CMD ([5] {})", "(root) END ([5] {})"
PLAIN_START, CRONIE_END = "(root) CMD ({})", "(root) CMDEND ({})"
EXIT_1 = "(CRON) error (grandchild #8 failed with exit status 1)"
EXIT_75 = "(CRON) error (grandchild #8 failed with exit status 75)"
LOCKED = "flock -n /run/lock work"
SCRIPT = "/usr/local/lib/tocsin/bin/dash"
NO_PROCESS = 2**22 - 100


def replay(command, events, *, shell="/bin/dash", cron="-L 15", strict=False):
    """Return the reports. An event is a message, or changes who logs the next ones, and when."""
    runs, reports = CronRuns({}, strict_guards=strict, output=False), []
    runs.set_entries([Entry("key", "", user="root", command=command, shell=shell)])
    runs.logs_results, runs.logs_ends = cron == "-L 15", cron == "cronie"
    fields, now = {"_BOOT_ID": "b", "_PID": "8", "_UID": "0"}, 10**9
    for event in events:
        now += 60_000_000 if event == "later" else 1
        if event == "gap":
            runs.note_gap()
        elif event == "user":
            fields["_UID"] = "1000"
        elif isinstance(event, int):
            fields["_PID"] = str(NO_PROCESS + event)
        else:
            sender = "tocsin-shell" if event.startswith("pid=") else "CRON"
            message = {"MESSAGE": event.format(command), "SYSLOG_IDENTIFIER": sender}
            reports += runs.read(fields | message | {"__REALTIME_TIMESTAMP": str(now)})
        runs.running = json.loads(json.dumps(runs.running))  # The watcher may restart at any time.
    return reports


def outcome(report):
    return "guarded" if report.guarded else report.skip_reason or report.status


@pytest.mark.parametrize(
    ("command", "events", "expected"),
    [
        ("work", [START, END], "succeeded"),
        ("work", [START, EXIT_1, END], "failed"),
        ("work", [START, "gap", END], "ended"),
        ("work", [START, "gap", EXIT_1, END], "failed"),
        ("work", [START, "(CRON) error (grandchild #9 terminated by signal 13)", END], "succeeded"),
        ("work", [START, "(CRON) error (grandchild #8 terminated by signal 9)", END], "failed"),
        ("work", [PLAIN_START], "ended"),
        ("work", ["user", START, END], None),
        ("work", [START, "user", END], "started"),
        ("work &>log", [START, END], "ended"),
        ("dump | gzip", [START, END], "ended"),
        ("dump | gzip", [START, EXIT_1, END], "failed"),
        (LOCKED, [START, EXIT_1, END], "guarded"),
        (LOCKED, [START, "later", EXIT_1, END], "guarded"),
        (LOCKED, [START, EXIT_75, END], "failed"),
        (LOCKED, [EARLIER, START, EXIT_1, END], "locked"),
        (LOCKED, [EARLIER, START, EARLIER_END, EXIT_1, END], "locked"),
        (LOCKED, [EARLIER, START, "later", EXIT_1, END], "locked"),
        (LOCKED, [EARLIER, START, "later", EARLIER_END, EXIT_1, END], "guarded"),
        (LOCKED, [START, EARLIER, EXIT_1, END], "guarded"),
        ("flock -n -E 75 lock work", [EARLIER, START, EXIT_75, END], "locked"),
        ("flock -n -E 75 lock work", [START, EXIT_75, END], "failed"),
        ("flock -n -E 75 lock work", [START, EXIT_1, END], "failed"),
        ("flock -n -E 0 lock work", [EARLIER, START, END], "locked"),
        ("flock -n -E 0 lock work", [START, END], "ended"),
        ("[ -f x ] && work", [EARLIER, START, EXIT_1, END], "guarded"),
        ("work", [EARLIER, START, EXIT_1, END], "failed"),
        ("cron.daily", ["Job `{}' started", "Job `{}' terminated"], "succeeded"),
        ("cron.daily", ["Job `{}' started", "Job `{}' terminated (exit status: 1)"], "failed"),
    ],
)
def test_a_success_needs_evidence(command, events, expected):
    assert [None, *map(outcome, replay(command, events))][-1] == expected


def test_strict_guards_make_status_1_a_failure_but_not_a_run_behind_its_lock():
    assert outcome(replay(LOCKED, [START, EXIT_1, END], strict=True)[-1]) == "failed"
    assert outcome(replay(LOCKED, [EARLIER, START, EXIT_1, END], strict=True)[-1]) == "locked"


@pytest.mark.parametrize(
    ("cron", "events", "expected"),
    [
        ("-L 15", [START, "pid=8 status=1", EXIT_1, END], "failed"),
        ("-L 15", [START, "gap", "pid=8 status=0", END], "succeeded"),
        ("-L 15", ["pid=8 status=3", START], "failed"),
        ("-L 15", [START, EXIT_1, END], "failed"),
        ("-L 1", [PLAIN_START, "pid=8 status=0"], "succeeded"),
        ("-L 1", ["pid=8 status=0", "later", PLAIN_START, "pid=8 status=3"], "failed"),
        ("cronie", [PLAIN_START, "pid=8 status=3", CRONIE_END], "failed"),
    ],
)
def test_a_run_under_the_script_counts_once(cron, events, expected):
    reports = replay("work", events, shell=SCRIPT, cron=cron)
    assert [report.status for report in reports] == ["started", expected]


@pytest.mark.parametrize(
    "events",
    [["user", "pid=8 status=0"], ["pid=9 status=0"], ["pid=8 status=0 output=../../etc/shadow"]],
)
def test_only_the_user_of_a_run_can_report_its_result(events):
    reports = replay("work", [PLAIN_START, *events], shell=SCRIPT, cron="-L 1")
    assert [report.status for report in reports] == ["started"]


def test_under_cronie_a_hung_run_stays_open_while_a_later_one_ends():
    events = [11, PLAIN_START, "later", 21, PLAIN_START, 20, CRONIE_END]
    _, second, end = replay("work", events, cron="cronie")
    assert (end.run, end.status, end.error) == (second.run, "ended", "this cron logs no results")


@pytest.mark.parametrize(
    ("command", "shell", "events"),
    [
        ("cron.daily", "", ["Job `{}' started", "Job `{}' terminated"]),
        ("cd / && run-parts /etc/cron.daily", "/bin/sh", [START, END]),
    ],
)
def test_red_hats_run_parts_proves_nothing(tmp_path, monkeypatch, command, shell, events):
    (tmp_path / "run-parts").write_text("#!/bin/bash\n")
    (tmp_path / "run-parts").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    end = replay(command, events, shell=shell)[-1]
    assert (end.status, "run-parts exits with 0" in end.error) == ("ended", True)


@pytest.mark.parametrize(
    ("is_installed", "is_enforcing", "advice"),
    [
        (True, False, "Put the line SHELL=/usr/local/lib/tocsin/bin/dash above"),
        (False, False, "Run the watcher's installation again"),
        (True, True, "Run the job from a systemd timer"),
    ],
)
def test_the_script_is_offered_only_where_cron_can_start_it(
    monkeypatch, is_installed, is_enforcing, advice
):
    monkeypatch.setattr(cron_results.shutil, "which", lambda path: path * is_installed)
    monkeypatch.setattr(cron_results, "is_selinux_enforcing", lambda: is_enforcing)
    assert replay("work", [PLAIN_START], cron="-L 1")[-1].hint.startswith(advice)


def test_only_a_known_status_0_is_reported_with_a_hidden_result():
    assert replay("dump | gzip", [START, END])[-1].exit_status == 0
    assert replay("dump | gzip", [START, "gap", END])[-1].exit_status is None
    assert replay("dump | gzip", [PLAIN_START], cron="-L 1")[-1].exit_status is None


def test_a_result_that_the_journal_dropped_is_not_blamed_on_the_script():
    runs = CronRuns({}, strict_guards=False, output=False)
    runs.set_entries([Entry("key", "", user="root", command="work", shell=SCRIPT)])
    fields = {"_BOOT_ID": "b", "_PID": "8", "_UID": "0", "__REALTIME_TIMESTAMP": "1000000"}
    (start,) = runs.read(fields | {"MESSAGE": PLAIN_START.format("work")})
    runs.note_gap()
    (end,) = runs.abandon(start.run, 60, "b")
    assert end.error == "the journal has lost messages"
    assert "output" in end.hint


@pytest.mark.parametrize(
    ("line", "advice", "cured"),
    [
        (
            "su ann -c 'dump | gzip'",
            "-s /bin/bash",
            "su ann -s /bin/bash -c 'set -o pipefail; dump | gzip'",
        ),
        ("flock x -c 'dump | gzip'", "bash -c", "flock x bash -c 'set -o pipefail; dump | gzip'"),
        ("sh -c 'dump | gzip'", "bash -c", "bash -c 'set -o pipefail; dump | gzip'"),
        ("work; curl host/$?", "exit $s", "work; s=$?; curl host/$s; exit $s"),
    ],
)
def test_the_cure_fits_the_line(line, advice, cured):
    assert advice in replay(line, [START, END])[-1].hint
    assert replay(cured, [START, END])[-1].status == "succeeded"


@table(
    ("command", "shell", "status", "expected"),
    {
        "mountpoint says no with status 32": (
            "mountpoint -q /mnt && work",
            "/bin/dash",
            32,
            "guarded",
        ),
        "a guard may use exit": ("mountpoint -q /mnt || exit; work", "/bin/dash", 32, "guarded"),
        "an inactive unit is nothing to do": (
            "systemctl is-active --quiet web && work",
            "/bin/dash",
            3,
            "guarded",
        ),
        "a guard is found in a nested shell": (
            "sh -c 'systemctl -q is-active web && work'",
            "/bin/dash",
            4,
            "guarded",
        ),
        "in dash, command -v says no with status 127": (
            "command -v x >/dev/null && x",
            "/bin/dash",
            127,
            "guarded",
        ),
        "in bash it says no with status 1, so 127 is a failure": (
            "command -v x >/dev/null && x",
            "/bin/bash",
            127,
            "failed",
        ),
        "another guard's status fails": ("mountpoint -q /mnt && work", "/bin/dash", 3, "failed"),
        "a negated guard gives only status 1, so 32 comes from the work": (
            "! mountpoint -q /mnt && mount /mnt",
            "/bin/dash",
            32,
            "failed",
        ),
        "a check after the work is no guard": (
            "[ -f x ] && work && systemctl is-active web",
            "/bin/dash",
            3,
            "failed",
        ),
    },
)
def test_a_guards_own_status_counts_as_status_1(command, shell, status, expected):
    events = [START, f"pid=8 status={status}"]
    end = replay(command, events, shell=shell)[-1]
    assert (outcome(end), end.exit_status) == (expected, status)
    assert str(status) in end.error
    assert outcome(replay(command, events, shell=shell, strict=True)[-1]) == "failed"


@pytest.mark.needs("linux")
@pytest.mark.parametrize("line", ["if [ -x {0} ]; then {0}; fi", "[ ! -x {0} ] || {0} --all"])
def test_a_line_that_skips_its_missing_script_proves_nothing(tmp_path, line):
    script = tmp_path / "work"
    assert outcome(replay(line.format(script), [START, END])[-1]) == "ended"
    script.touch(0o644)
    assert outcome(replay(line.format(script), [START, END])[-1]) == "ended"
    script.chmod(0o755)
    assert outcome(replay(line.format(script), [START, END])[-1]) == "succeeded"


@pytest.mark.parametrize(
    "command", ["work 2>&1 | grep -v DEBUG", "work | grep -v A | logger", "sh -c 'work | grep A'"]
)
def test_the_cure_for_a_pipe_also_covers_its_grep(command):
    hint = replay(command, [START, END], shell=SCRIPT)[-1].hint
    assert "pipefail" in hint
    assert "{ grep ... || true; }" in hint
    assert len(hint) <= MAX_HINT


@pytest.mark.parametrize("prefix", ["", "set -o pipefail; "])
def test_status_1_of_a_filter_advises_against_accepting_it(prefix):
    end = replay(f"{prefix}work | grep -v DEBUG", [START, EXIT_1, END], shell="/bin/bash")[-1]
    assert "do not accept" in end.error
    assert "{ grep ... || true; }" in end.error


@pytest.mark.parametrize(("events", "expected"), [([END], "succeeded"), ([EXIT_1, END], "failed")])
def test_a_cured_filter_hides_nothing(events, expected):
    command = "set -o pipefail; work 2>&1 | { grep -v DEBUG || true; }"
    assert outcome(replay(command, [START, *events], shell="/bin/bash")[-1]) == expected
