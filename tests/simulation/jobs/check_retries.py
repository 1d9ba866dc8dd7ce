"""A retry runs the period that the user is looking at, once, and a bulk retry accounts for all.

The specification is docs/usage/repair-reference.md.
"""

from itertools import combinations

from tests.simulation.jobs.check_runs import is_in_window, is_uncertain
from tests.simulation.jobs.history import INSTANT, instant

BULK = ("POST /executions:retry", "POST /incidents/{ref}/retry")


def check_retries(history, require):
    runs = {run.id: (job, run) for job in history.jobs.values() for run in job.runs}
    for job in history.jobs.values():
        _check_once(job, runs, require)
    for action in history.done("POST /executions/{ref}/retry"):
        job, original = runs[action.ref]
        covered = sum(one.count for one in _created_by(action, job))
        counts = action.response.get("retries")
        met = covered == counts["started"] if counts else covered in {0, original.count}
        require("part of a range is retried", met, action.at, job, original, original.count)
    for action in history.done(*BULK):
        _check_bulk(history, action, require)


def _created_by(action, job):
    """The fire times of a bulk retry's runs are a millisecond apart."""
    return [run for run in job.runs if run.retry_of and -INSTANT < run.created - action.at < 0.09]


def _same_period(one, other):
    return abs(one.period - other.period) < INSTANT / 100


def _check_once(job, runs, require):
    for run in job.runs:
        if run.retry_of and run.calls:
            original = runs[run.retry_of][1]
            met = all(original.period <= call.period <= original.last_period for call in run.calls)
            require("retry of another period", met, run.started, job, run, "retries", original)
    for first, second in combinations([run for run in job.runs if run.calls], 2):
        if (second.retry_of or second.backfill) and _same_period(first, second):
            met = first.ended <= second.created + INSTANT
            require("period ran twice", met, second.created, job, first, second)


def _check_bulk(history, action, require):
    at, counts = action.at, action.response
    created = [(job, run) for job in history.jobs.values() for run in _created_by(action, job)]
    started = [(job, run) for job, run in created if run.state != "skipped" or run.ended > at + 1]
    if action.body.get("dry_run"):
        require("dry run retries", not created, at, *created)
        return
    accounted = counts["found"] == counts["started"] + counts["left_out"]
    require("bulk retry miscounts", accounted and counts["started"] == len(started), at, counts)
    for job, run in started:
        done = [
            one
            for one in job.runs
            if _same_period(one, run) and one.state == "succeeded" and one.ended < at
        ]
        repeated = {one.retry_of for one in job.runs}  # The user has asked for these once more.
        done = [one for one in done if one.id not in repeated]
        require("bulk retry repeats a success", not done, at, job, run, *done)
        require("bulk retry is replaced", run.reason != "replaced", at, job, run)
    if action.operation == BULK[0] and not action.body.get("paused"):
        failed = _failed_periods(history, action)
        repeats = action.body.get("repeat_uncertain")
        expected = [found for found in failed if repeats or not is_uncertain(*found, at)]
        require("bulk retry overlooks runs", counts["found"] >= len(expected), at, *expected)
        # A period that may be left out is either retried or counted.
        met = counts["found"] + counts["uncertain"] >= len(failed)
        require("bulk retry hides uncertain runs", met, at, *failed)


def _failed_periods(history, action):
    """Return the periods that match a request and have no successful or unfinished run."""
    at, body, found = action.at, action.body, set()
    for job in history.jobs.values():
        if job.state.at(at) in {None, "cancelled", "deleted"} or body.get("job", job.id) != job.id:
            continue
        if not set(body.get("tags", ())) <= set(job.definition.at(at)["tags"]):
            continue
        earlier = [run for run in job.runs if run.created < at - INSTANT]
        handled = [run for run in earlier if run.state == "succeeded" or run.ended > at - 0.2]
        found |= {
            (job, run.period)
            for run in earlier
            if run.state == "failed"
            and instant(body["since"]) <= run.created < instant(body.get("until"), at)
            and body.get("error_kind") in {None, run.listed["error_kind"]}
            and not any(_same_period(run, one) or is_in_window(one, run.period) for one in handled)
        }
    return sorted(found, key=lambda failure: (failure[0].name, failure[1]))
