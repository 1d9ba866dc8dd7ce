"""A backfill runs each period that needs it once, in order, and costs no scheduled run.

The specification is docs/usage/repair-reference.md and docs/usage/periods.md.
"""

from itertools import pairwise
from math import inf

from tests.simulation.jobs.check_runs import fire_times, is_fire_time, is_in_window, is_uncertain
from tests.simulation.jobs.history import INSTANT, instant

START = "POST /jobs/{ref}/backfills"
CHAIN = "POST /jobs/{ref}/chain/trigger"
ALERT_WITHIN = 110


def check_backfills(history, require):
    # A chain's trigger that runs a date again does so by a backfill of its own.
    reruns = [action.at for action in history.done(CHAIN) if action.response["backfill"]]
    for job in history.jobs.values():
        starts = [action for action in history.done(START) if job.id in _list_jobs(action)]
        for action, until in zip(starts, [*(one.at for one in starts[1:]), inf], strict=False):
            runs = [
                run
                for run in job.runs
                if run.backfill
                and action.at - INSTANT < run.created < until - INSTANT
                and not any(abs(run.created - at) < INSTANT for at in reruns)
            ]
            _check_runs(history, job, action, runs, require)
            listed = history.backfills.get(action.response["id"])
            if listed is not None and action.ref == job.id:
                _check_result(job, action, listed, runs, require)
                _check_alert(history, job, listed, runs, require)
        _check_scheduled_runs(job, require)


def _list_jobs(action):
    """Return the ids of the jobs for which a request has started a backfill."""
    return [action.ref, *(child["job_id"] for child in action.response["children"])]


def _of_period(job, period):
    """A plain trigger stands for no period, even if it came at a scheduled time."""
    runs = (run for run in job.runs if run.scheduled or "original_fire_time" in run.listed)
    return [run for run in runs if abs(run.period - period) < INSTANT / 100]


def _check_runs(history, job, action, runs, require):
    schedule = job.definition.at(action.at)["schedule"]
    first, last = instant(action.body["from"]), instant(action.body.get("to"), action.at)
    if action.ref != job.id:  # A descendant's later periods may need the last one of the range.
        last = action.at
    cancels = [one.at for one in history.done(f"{START}:cancel") if one.ref == job.id]
    for run in runs:
        at = run.created
        met = first - INSTANT <= run.period <= last + INSTANT and is_fire_time(schedule, run.period)
        require("backfill outside its range", met, at, job, run)
        earlier = [one for one in _of_period(job, run.period) if one.created < at - INSTANT]
        alike = (one for one in earlier if one.listed.get("params") == run.listed.get("params"))
        done = any(one.state == "succeeded" for one in alike)
        failed = any(one.backfill and one.state != "succeeded" for one in earlier)
        met = action.body.get("all") or failed or not done
        require("backfill repeats a success", met, at, job, run)
        require("backfill beside a run", all(one.ended <= at + INSTANT for one in earlier), at, run)
        stopped = any(action.at < one < at - INSTANT for one in cancels)
        require("backfill run after a cancel", not stopped, at, job, run)
        states = job.state.during(action.at, at - INSTANT)
        held = "paused" in states[-1] and "active" in states
        require("backfill run in a later pause", not held, at, job, run)
    for before, after in pairwise(runs):
        in_order = before.period < after.period or before.reason in {"paused", "replaced"}
        met = in_order and before.ended <= after.created + INSTANT
        require("backfill out of order", met, after.created, job, before, after)


def _check_result(job, action, listed, runs, require):
    succeeded = sum(run.state == "succeeded" for run in runs)
    met = listed["succeeded"] == succeeded or listed["state"] == "cancelled"
    require("backfill miscounts", met, action.at, job, listed)
    if listed["state"] in {"running", "cancelled"} or listed["failed"] or listed["blocked"]:
        return
    schedule = job.definition.at(action.at)["schedule"]
    ended = instant(listed["finished_at"])
    # It decides about a period at the request or later, by the job's delivery at that time.
    edits = [at for at, _ in job.definition.changes if action.at < at < ended]
    uncertain = 0
    for period in fire_times(schedule, instant(listed["first"]), instant(listed["last"])):
        covered = any(
            run.state == "succeeded"
            or (run.state, run.reason) == ("skipped", "requested")
            or (not run.backfill and run.ended >= action.at - INSTANT)
            for run in _of_period(job, period)
        ) or any(
            is_in_window(run, period) and (run.state == "succeeded" or run.is_live(action.at))
            for run in job.runs
        )
        may_leave_out = any(is_uncertain(job, period, at) for at in (action.at, *edits, ended))
        uncertain += may_leave_out
        met = covered or (may_leave_out and listed["state"] == "failed")
        require("backfill misses a period", met, action.at, job, period)
    met = (listed["state"] == "failed") <= listed["uncertain"] <= uncertain
    require("backfill miscounts", met, action.at, job, listed)


def _check_alert(history, job, listed, runs, require):
    failed = [one["execution_id"] for one in listed["failures"]]
    since = min((run.ended for run in runs if run.id in failed), default=inf)
    if since + ALERT_WITHIN > history.end or listed["dismissed"]:
        return
    if job.state.during(since, history.end) == ["active"] and not history.outages:
        names = {one["name"] for each in history.listings[-1][1] for one in each["subjects"]}
        require("unreported: backfill failure", f"backfill/{job.name}" in names, since, job)


def _check_scheduled_runs(job, require):
    for run in job.runs:
        if run.backfill:
            policies = {one.get("overlap") for one in job.definition.during(run.created, run.ended)}
            gave_way = run.reason == "replaced" and "replace" in policies
            met = gave_way or run.reason not in {"overlap", "replaced"}
            require("backfill run is dropped", met, run.ended, run)
        elif run.reason == "overlap" and not job.definition.during(run.due - 1, run.ended)[1:]:
            live = [one for one in job.runs if one.created <= run.ended <= one.ended + 0.2]
            causes = [one for one in live if one is not run]
            met = not causes or not all(one.backfill for one in causes)
            require("run is skipped for a backfill", met, run.ended, job, run, *causes)
