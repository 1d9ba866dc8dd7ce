"""A run starts when its parents have succeeded for its period: docs/usage/dependencies.md."""

from math import inf

from tests.simulation.jobs.check_runs import fire_times
from tests.simulation.jobs.history import INSTANT, seconds
from tests.support.stories.clock import HOUR

AT_ONCE = 3
CATCH_UP = 5 * 60
ROUNDING = 0.001
LEFT_OUT = {"misfire", "overlap", "parent_skipped"}


def check_parents(history, require):
    for job in history.jobs.values():
        for run in job.runs:
            until = min(run.ended, history.end, run.due if run.was_released else inf)
            # The API rounds down, so the edit that released a run seems to follow the release.
            definitions = job.definition.during(run.created, until + ROUNDING)
            if not (run.scheduled and run.count == 1 and definitions[-1].get("after")):
                continue
            needs = _list_needs(history, definitions[-1], run, until)
            ends = [_succeeded_at(runs) for runs in needs if runs is not None]
            if ends and run.calls:
                counted = (_add_later_runs(history, runs) for runs in needs if runs is not None)
                met = max(map(_succeeded_at, counted)) <= run.started + INSTANT
                require("call before a parent's success", met, until, job, run)
            if None not in needs and all(found == definitions[0] for found in definitions):
                _check_wait(history, job, run, max(ends), until, require)


def is_blocked(history, job, time):
    """Whether a run waits for a parent's period that is neither done nor in progress."""
    return any(
        runs is not None
        and _succeeded_at(runs) > time
        and not any(parent_run.is_live(time) for parent_run in runs)
        for run in job.runs
        if run.scheduled and run.is_live(time)
        for runs in _list_needs(history, job.definition.at(time), run, time)
    )


def _list_needs(history, definition, run, until):
    by_name = {job.name: job for job in history.jobs.values()}
    return [_find_needed_runs(by_name[name], run, until) for name in definition.get("after") or ()]


def _find_needed_runs(parent, run, until):
    """Return a parent's runs for a run's period; ``None`` if its schedule is new."""
    schedule = parent.definition.during(run.period, until + ROUNDING)[0]["schedule"]
    if "on_demand" in schedule:
        return None
    periods = fire_times(schedule, run.period - HOUR, run.period + INSTANT)
    known = periods and parent.definition.at(periods[-1] - INSTANT)
    if not known or any(
        one["schedule"] != schedule for one in parent.definition.during(periods[-1] - 1, until)
    ):
        return None
    return [found for found in parent.runs if abs(found.period - periods[-1]) < INSTANT]


def _add_later_runs(history, runs):
    """A later success may count for a time that a parent has left out, unless it is tracked."""
    if not runs or runs[0].reason not in LEFT_OUT:
        return runs
    parent = next(job for job in history.jobs.values() if runs[0] in job.runs)
    if all(one.get("track") == "every" for one in parent.definition.during(runs[0].created, inf)):
        return runs
    return [run for run in parent.runs if run.period >= runs[0].period]


def _succeeded_at(runs):
    return min((run.ended for run in runs if run.state == "succeeded"), default=inf)


def _check_wait(history, job, run, ready_at, until, require):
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
