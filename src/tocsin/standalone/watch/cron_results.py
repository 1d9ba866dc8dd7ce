"""What the watcher can know about the results of a crontab line."""

from __future__ import annotations

import os

from tocsin.standalone.cron.lines import CronLine
from tocsin.standalone.cron.statuses import find_guard, find_hiding_operator
from tocsin.standalone.watch.entries import MIN_RUN_LIMIT


def find_shell(line: CronLine) -> str:
    """Return the path of the shell that runs a line."""
    return os.path.realpath(line.settings.get("SHELL", "/bin/sh").replace("\0", ""))


def find_run_limit(line: CronLine) -> str:
    """Return how long a run may always take. A line with a lock expects to overlap."""
    return "24h" if find_guard(line.command) == "lock" else MIN_RUN_LIMIT


def describe_hiding(command: str) -> str:
    """Return a clause to append if a command exits with 0 although its work has failed."""
    operator = find_hiding_operator(command)
    return operator and f"; a failure before its '{operator}' does not alert"
