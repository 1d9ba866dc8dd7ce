"""What the watcher makes of crontab lines and of cron's messages. tests/hosts has a real cron."""

import pytest

from tocsin.standalone.watch.cron_runs import CronRuns
from tocsin.standalone.watch.entries import Entry

START, END = "(root) CMD ([8] {})", "(root) END ([8] {})"
EARLIER = "(root) CMD ([5] {})"
EXIT_1 = "(CRON) error (grandchild #8 failed with exit status 1)"
LOCKED = "flock -n /run/lock work"


@pytest.mark.parametrize(
    ("command", "events", "status"),
    [
        ("work", [START, END], "succeeded"),
        ("work", [START, EXIT_1, END], "failed"),
        ("work", [START, "gap", END], "ended"),
        ("work", [START, "gap", EXIT_1, END], "failed"),
        ("work", [START, "(CRON) error (grandchild #9 terminated by signal 13)", END], "succeeded"),
        ("work", [START, "(CRON) error (grandchild #8 terminated by signal 9)", END], "failed"),
        ("work", ["(root) CMD ({})", "(root) CMDEND ({})"], "ended"),
        ("work", ["user", START, END], None),
        ("work", [START, "user", END], "started"),
        ("work >log 2>&1", [START, END], "succeeded"),
        ("work &>log", [START, END], "ended"),
        (LOCKED, [START, EXIT_1, END], "ended"),
        (LOCKED, [EARLIER, START, EXIT_1, END], "locked"),
        (LOCKED, [START, "later", EXIT_1, END], "failed"),
        (f"sleep 30; {LOCKED}", [EARLIER, START, "later", EXIT_1, END], "locked"),
        (LOCKED, [EARLIER, START, "later", "(root) END ([5] {})", EXIT_1, END], "failed"),
        ("work # dump & prune", [START, END], "succeeded"),
        ("grep ERROR log", [START, "later", EXIT_1, END], "ended"),
        ("cron.daily", ["Job `{}' started", "Job `{}' terminated"], "succeeded"),
        ("cron.daily", ["Job `{}' started", "Job `{}' terminated (exit status: 1)"], "failed"),
    ],
)
def test_a_success_needs_evidence(command, events, status):
    runs, statuses = CronRuns({}, strict_guards=False), [None]
    runs.set_entries([Entry("key", "", user="root", command=command, shell="/bin/dash")])
    runs.logs_results = True
    fields = {"_BOOT_ID": "b", "_PID": "7", "_UID": "0", "__REALTIME_TIMESTAMP": "0"}
    changes = {"user": {"_UID": "1000"}, "later": {"__REALTIME_TIMESTAMP": "60000000"}}
    for event in events:
        if event == "gap":
            runs.note_gap()
        fields |= changes.get(event, {})
        reports = runs.read(fields | {"MESSAGE": event.format(command)})
        statuses += [report.skip_reason or report.status for report in reports]
    assert statuses[-1] == status
