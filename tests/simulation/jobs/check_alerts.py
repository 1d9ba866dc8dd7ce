"""Each due period has a deadline, recovered means that the job works, and a pause ends the paging.

The specification is docs/monitoring/alerts.md.
"""

from itertools import groupby
from math import inf
from operator import itemgetter

from tests.simulation.jobs.check_parents import is_blocked
from tests.simulation.jobs.deadlines import AT_ONCE, alerting, is_healthy
from tests.simulation.jobs.history import INSTANT, instant
from tests.support.stories.clock import MINUTE

NOTIFY = MINUTE + 15
"""The time for a message about a job that joins an incident."""


def check_alerts(history, require):
    for job in history.jobs.values():
        for time, incidents in history.listings:
            if job.state.at(time - AT_ONCE):
                _check_listing(history, job, time, _find_down(job, incidents), require)
        for time, kind, incident in history.messages:
            if kind != "incident.changed" and _is_set_aside(job, time):
                met = not _find_down(job, [incident])
                require("message about a stopped job", met, time, job, kind)
        for time in _recoveries(history, job):
            _check_recovery(history, job, time, require)
        for time in job.times("paused by rule"):
            _check_pause_by_rule(history, job, time, require)


def _find_down(job, incidents):
    """Return the open incident in which a job is down, with its entry as ``subject``."""
    for incident in incidents:
        for subject in incident["subjects"]:
            if subject["id"] == job.id and not (subject["recovered_at"] or incident["closed_at"]):
                return incident | {"subject": subject}
    return None


def _is_set_aside(job, time):
    """Whether a user has stopped a job, and has started no run of it since."""
    earlier = [change for change in job.state.changes if change[0] <= time]
    # Pausing a paused job changes nothing.
    stopped, state = [next(same) for _, same in groupby(earlier, key=itemgetter(1))][-1]
    asked = any(not run.scheduled and stopped < run.created <= time for run in job.runs)
    return state in {"paused", "cancelled", "deleted"} and stopped + AT_ONCE < time and not asked


def _check_listing(history, job, time, incident, require):
    states = set(job.state.during(time - AT_ONCE, time))
    if _is_set_aside(job, time):
        require("alert for a stopped job", not incident, time, job, "is", *states)
    elif states == {"paused by rule"}:
        paused = max(at for at in job.times("paused by rule") if at <= time)
        closed = any(paused < at <= time for at in job.closed_at)
        require("paused by rule without an incident", incident or closed, time, job)
    elif states == {"active"}:
        for problem in alerting(history, job, time):
            require(f"unreported: {problem.what}", incident, time, job, problem)
            rules = history.rules_during(job, -inf, time)
            critical = problem.troubles <= {"failed", "missed", "stale"}
            if incident and critical and not any(rule.get("severity") for rule in rules):
                met = incident["severity"] == "critical"
                require("hidden by a warning", met, time, job, problem)
        if is_healthy(history, job, time) and not _is_held_up(history, job, time, incident):
            require(
                "alert for a healthy job",
                not incident,
                time,
                job,
                incident and incident["subject"]["error"],
            )


def _is_held_up(history, job, time, incident):
    """Whether a job is in an incident only for a parent that blocks it, or that is in it too."""
    parents = {name for one in job.definition.during(-inf, time) for name in one.get("after") or ()}
    error = (incident and incident["subject"]["error"]) or ""
    if not any(error.startswith(f"waiting for {name}") for name in parents):
        return False
    shares_incident = any(subject["name"] in parents for subject in incident["subjects"])
    return shares_incident or is_blocked(history, job, time)


def _recoveries(history, job):
    """A message shows recoveries that no listing caught, but not whether a job was set aside."""
    listed = [incident for _, incidents in history.listings for incident in incidents]
    announced = [
        incident
        for *_, incident in history.messages
        if incident["closing"] == "recovered" and len(incident["subjects"]) == 1
    ]
    return sorted(
        {
            instant(subject["recovered_at"])
            for incident in listed + announced
            for subject in incident["subjects"]
            if subject["id"] == job.id and subject["recovered_at"] and not subject.get("set_aside")
        }
    )


def _check_recovery(history, job, time, require):
    require("recovered without a success", job.succeeded_at(-inf) <= time + INSTANT, time, job)
    met = job.state.at(time - INSTANT) != "paused by rule"
    require("recovered while paused by rule", met, time, job)
    found = alerting(history, job, time, threshold=False)
    require("false recovery", not found, time, job, *found[:1])


def _check_pause_by_rule(history, job, time, require):
    resumed = max(at for at in job.times("active") if at <= time)
    failed = [
        run
        for run in job.runs
        if run.state != "succeeded" and resumed < run.ended <= time + INSTANT
    ]
    waiting = [run for run in job.runs if run.is_live(time - INSTANT) and run.calls]
    require("paused by rule without a failure", failed or waiting, time, job)
    until = time + NOTIFY
    incidents = [_find_down(job, listed) for at, listed in history.listings if time < at < until]
    quiet = any(one and (one["muted"] or one["suppressed"] or one["silences"]) for one in incidents)
    quiet |= any(time < at < until for at in job.closed_at)
    stays = job.state.during(time, until) == ["paused by rule"] and until < history.end
    if stays and not quiet and not history.was_disturbed(time, until):
        announced = any(
            time - 1 < at < until and kind != "incident.changed" and _find_down(job, [incident])
            for at, kind, incident in history.messages
        )
        require("pause by rule is not announced", announced, time, job)
