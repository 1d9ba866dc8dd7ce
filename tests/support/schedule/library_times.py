"""The times at which another scheduler starts its runs in one year."""

import os
import subprocess
from datetime import UTC, datetime, timedelta
from pathlib import Path

from tests.support.suite.needs import GO_CRON

START, END = datetime(2027, 1, 1, 0, 0, 30, tzinfo=UTC), datetime(2028, 1, 1, tzinfo=UTC)


def beat_times(cron, clock):
    """Ask `is_due` as beat does. It wakes at least every 5 minutes; here that is every hour."""
    last_run, times = cron.now(), set()
    while clock[0] < END:
        is_due, wait = cron.is_due(last_run)
        if is_due:
            last_run = cron.now()
            times.add(int(clock[0].timestamp()))
        clock[0] += timedelta(seconds=max(1, wait - 7_200 if wait > 10_800 else min(wait, 3_600)))
    return times


def apscheduler_times(trigger):
    """Follow a trigger from one fire time to the next."""
    times, moment = set(), trigger.get_next_fire_time(None, START)
    while moment and moment < END:
        times.add(int(moment.timestamp()))
        moment = trigger.get_next_fire_time(moment, moment)
    return times


def kubernetes_millis(cases, build_cache):
    """Return a set of times from Kubernetes' Go library for each pair of expression and zone."""
    env = {"GO111MODULE": "off", "GOPATH": str(GO_CRON.gopath), "GOCACHE": str(build_cache)}
    output = subprocess.check_output(
        ["go", "run", Path(__file__).with_name("go_cron.go")],
        input="".join(f"TZ={zone} {expression}\n" for expression, zone in cases),
        env=os.environ | env,
        text=True,
    )
    return [set(map(int, line.split())) for line in output.splitlines()]
