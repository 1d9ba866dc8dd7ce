"""A run starts when its parents have succeeded for its period: docs/usage/dependencies.md."""

from math import inf

from tests.simulation.alerts.clock import HOUR
from tests.simulation.jobs.check_runs import fire_times
from tests.simulation.jobs.history import INSTANT, seconds

AT_ONCE = 3
CATCH_UP = 5 * 60


def check_parents(history, require):
    by_name = {job.name: job for job in history.jobs.values()}
    for job in history.jobs.values():
        for run in job.runs:
            until = min(run.ended, history.end, run.due if run.was_released else inf)
            definitions = job.definition.during(run.created, until)
            unedited = all(one == definitions[0] for one in definitions)
            if not (run.scheduled and run.count == 1 and unedited and definitions[0].get("after")):
                continue
            ends = [_success(by_name[name], run, until) for name in definitions[0]["after"]]
            if None not in ends:
                _check_run(history, job, run, max(ends), until, require)


def _success(parent, run, until):
    """Return when a parent succeeded for a run's period; ``None`` if its schedule is new."""
    schedule = parent.definition.during(run.period, until)[0]["schedule"]
    if "on_demand" in schedule or "calendar" in schedule:
        return None
    periods = fire_times(schedule, run.period - HOUR, run.period + INSTANT)
    known = periods and parent.definition.at(periods[-1] - INSTANT)
    if not known or any(
        one["schedule"] != schedule for one in parent.definition.during(periods[-1] - 1, until)
    ):
        return None
    successes = (one for one in parent.runs if one.state == "succeeded")
    return min(
        (one.ended for one in successes if abs(one.period - periods[-1]) < INSTANT), default=inf
    )


def _check_run(history, job, run, ready_at, until, require):
    if run.calls:
        require(
            "call before a parent's success", ready_at <= run.started + INSTANT, until, job, run
        )
    if not run.listed.get("parents") or history.was_disturbed(run.created - CATCH_UP, until):
        return
    definition = job.definition.at(run.created)
    due = run.created + seconds(definition["schedule"]["jitter"])
    require(
        "waits for parents that succeeded", until <= max(ready_at, due) + AT_ONCE, until, job, run
    )
    following = fire_times(definition["schedule"], run.created + INSTANT, run.created + HOUR)
    if wait := seconds(definition.get("wait"), following and following[0] - run.created):
        require("waits too long", until <= due + wait + AT_ONCE, until, job, run)
        if (run.state, run.reason) == ("skipped", "upstream"):
            require("gives up early", until >= run.created + wait - INSTANT, until, job, run)
