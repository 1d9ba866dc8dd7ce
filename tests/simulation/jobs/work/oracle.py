"""Judges records by the promises about work. A check yields a period's time, and when it saw it."""

from typing import NamedTuple

from tests.simulation.jobs.work import check_calls, check_list, check_repairs
from tests.simulation.jobs.work.record import show

CHECKS = {
    "time lost": check_list.find_lost_times,
    "latest time lost": check_list.find_lost_latest_times,
    "needless entry": check_list.find_needless_entries,
    "Not done, but may be done": check_list.find_unsafe_entries,
    "Check, but plainly failed": check_list.find_needless_checks,
    "time done twice": check_calls.find_repeated_times,
    "trigger doubles a retry": check_calls.find_doubled_triggers,
    "trigger ignored": check_calls.find_ignored_triggers,
    "unwanted call": check_calls.find_unwanted_calls,
    "call before the parent's": check_calls.find_early_calls,
    "never quiet": check_calls.find_endless_work,
    "repair leaves Not done": check_repairs.find_unrepaired_times,
    "repair runs too much": check_repairs.find_unasked_repairs,
    "held time not run": check_repairs.find_forgotten_held_times,
    "repair does not name Check": check_repairs.find_unnamed_checks,
}


class Broken(NamedTuple):
    kind: str
    job: str
    time: float
    seen_at: float

    def __str__(self):
        return f"{self.kind}: {self.job} for {show(self.time)}, seen at {show(self.seen_at)}"


def judge(records):
    """Return the broken promises, once for each kind, job and time."""
    found = {}
    for record in records:
        for kind, check in CHECKS.items():
            for time, seen_at in check(record):
                broken = Broken(kind, record.job.name, time, seen_at)
                found.setdefault((kind, record.job.name, time), broken)
    return list(found.values())
