"""Each due period has one run, and a pause or an edit applies to everything that has not started.

The specification is docs/usage/lifecycle.md and docs/usage/pools.md.
"""

import re
from itertools import pairwise
from math import ceil, floor, inf

from tests.simulation.engine.overlap import overlap_policy
from tests.simulation.jobs.days import keeps_due_runs, runs_on_day_of
from tests.simulation.jobs.history import INSTANT, instant, revision, seconds
from tests.support.stories.clock import MINUTE

NO_RESPONSE = {"timeout", "connection", "protocol", "cancelled", "lost", "runner_lost"}


def check_runs(history, require):
    for job in history.jobs.values():
        _check_periods(history, job, require)
        _check_skips(history, job, require)
        _check_windows(job, require)
        for run in job.runs:
            _check_result(history, job, run, require)
            for call in run.calls:
                _check_state(history, job, run, call, require)
                _check_definition(history, job, run, call, require)
                _check_limits(history, job, run, call, require)


def fire_times(schedule, start, end, earlier=()):
    """Return the fire times between two instants, for the expressions that the generator uses."""
    start = max(start, instant(schedule.get("starts_at"), -inf))
    end = min(end, instant(schedule.get("ends_at"), inf))
    if "on_demand" in schedule:
        return []
    if "at" in schedule:
        return [at for at in [instant(schedule["at"])] if start <= at <= end]
    if "every" in schedule:
        step, anchor = seconds(schedule["every"]), instant(schedule["anchor"])
        start = max(start, anchor)
    else:
        minutes = re.search(r"/(\d+)", schedule.get("cron") or schedule["oncalendar"])
        step, anchor = int(minutes[1] if minutes else 1) * MINUTE, 0
    numbers = range(ceil((start - anchor) / step), floor((end - anchor) / step) + 1)
    times = [anchor + number * step for number in numbers]
    return [time for time in times if runs_on_day_of(schedule, time, earlier)]


def is_fire_time(schedule, time):
    return bool(fire_times(schedule, time - INSTANT, time + INSTANT))


def _check_periods(history, job, require):
    edits = [at for at, _ in job.definition.changes[1:] + job.state.changes[1:]]
    for start, end in pairwise(sorted({*edits, history.end - 6})):
        if job.state.at(start) != "active" or start > history.end - 6:
            continue
        schedule = job.definition.at(start)["schedule"]
        former = (one["schedule"] for at, one in job.definition.changes[1:] if at < start)
        earlier = [one for one in former if keeps_due_runs(one, schedule)]
        for period in fire_times(schedule, start + INSTANT, end, earlier):
            covering = [
                run
                for run in job.runs
                if run.scheduled and run.period - INSTANT <= period <= run.last_period + INSTANT
            ]
            require("period lost", covering, period, job)
            require("period has two runs", len(covering) < 2, period, job, *covering)


def is_unconfirmed(job, run, at):
    """Whether a run had ended by a time without a response, and its job would not repeat that."""
    if run.ended > at + INSTANT:
        return False
    definitions = job.definition.during(at - INSTANT, at + INSTANT)
    error = run.listed["error_kind"]
    if any(found["delivery"] == "at_most_once" for found in definitions):
        was_aborted = run.state == "cancelled" and run.reason in {"requested", "replaced"}
        return error in NO_RESPONSE or (was_aborted and bool(run.calls))
    return error == "timeout" and any(error not in found["retry"]["on"] for found in definitions)


def is_in_window(run, period):
    return instant(run.listed.get("since"), inf) < period < run.period


def is_uncertain(job, period, at):
    """Whether an unconfirmed call was for a period, or had a window that included it."""
    return any(
        abs(run.period - period) < INSTANT / 100 or is_in_window(run, period)
        for run in job.runs
        if is_unconfirmed(job, run, at)
    )


def _may_be_done(job, run):
    return run.state == "succeeded" or is_unconfirmed(job, run, run.ended)


def _check_windows(job, require):
    """A window begins no later than the time that earlier runs have, or may have, done."""
    created = job.definition.changes[1][0]
    for run in job.runs:
        if run.scheduled and "since" in run.listed:
            done = (one for one in job.runs if _may_be_done(job, one) and one.ended <= run.ended)
            reached = max([created, *(one.period for one in done if one is not run)])
            since = instant(run.listed["since"])
            require("gap between windows", since <= reached + INSTANT, run.ended, job, run)


def _check_result(history, job, run, require):
    worked = [call for call in run.calls if call.succeeded]
    if run.state == "succeeded":
        require("false success", worked, run.ended, job, run)
    if worked and not history.was_disturbed(run.due, run.ended):
        # A worker may report its success after the attempt has timed out.
        in_time = [call for call in worked if call.silent_from == inf]
        again = in_time and in_time[0] is not run.calls[-1]
        require("call after a success", not again, run.calls[-1].started, job, run)


def _check_state(history, job, run, call, require):
    """Only what a user starts during a pause runs in it."""
    at = call.started
    if (state := job.state.at(at - INSTANT)) != "active":
        asked = not run.scheduled and "active" not in job.state.during(
            run.created + INSTANT, at - INSTANT
        )
        require("call of a stopped job", asked and "paused" in state, at, job, "is", state, run)
    cancels = history.done("POST /executions/{ref}/cancel")
    cancelled = any(one.ref == run.id and one.at < at - INSTANT for one in cancels)
    require("call of an ended run", not cancelled and at <= run.ended + INSTANT, at, job, run)
    require("early call", at >= run.due - INSTANT, at, job, run)


def _check_definition(history, job, run, call, require):
    at, number = call.started, run.calls.index(call) + 1
    definition = job.definition.at(at)
    current = call.revision == revision(definition["target"])
    require("call of an old target", current, at, job, run)
    schedule = definition["schedule"]
    if run.scheduled and "at" in schedule and "at" in job.definition.at(run.created)["schedule"]:
        require("moved run is called", is_fire_time(schedule, run.period), at, job, run)
    elif (
        run.scheduled and number == 1 and not ("on_demand" in schedule and definition.get("after"))
    ):
        recent = job.definition.during(run.created - history.claim_horizon, at)
        kept = [one["schedule"] for one in recent if keeps_due_runs(one["schedule"], schedule)]
        is_scheduled = any(is_fire_time(one, run.period) for one in [schedule, *kept])
        require("unscheduled run is called", is_scheduled, at, job, run)
    if number > 1 and not history.was_disturbed(run.due, at):
        # The definition that the previous call began with decides, unless an edit came later.
        previous = run.calls[number - 2]
        edited = job.definition.during(previous.ended + 0.2, at - history.claim_horizon)[1:]
        allowed = max(map(_attempts, edited[-1:] or job.definition.during(previous.started, at)))
        # A trigger can start a waiting retry early, which uses no attempt.
        triggers = history.done("POST /jobs/{ref}/trigger")
        allowed += sum(one.ref == job.id and run.started <= one.at <= at for one in triggers)
        require("too many attempts", number <= allowed, at, job, run, f"attempt {number}")


def _attempts(definition):
    return 1 if definition["delivery"] == "at_most_once" else definition["retry"]["max_attempts"]


def _check_skips(history, job, require):
    for action in history.done("POST /jobs/{ref}/skip"):
        period = instant(action.response.get("skipped_fire_at"))
        if action.ref != job.id or period is None:
            continue
        undone = any(
            one.ref == job.id and action.at < one.at < period + 6
            for one in history.done("POST /jobs/{ref}/unskip")
        )
        schedules = [one["schedule"] for one in job.definition.during(action.at, period)]
        if not undone and all(is_fire_time(one, period) for one in schedules):
            called = [
                run for run in job.runs if run.scheduled and run.calls and run.period == period
            ]
            require("skipped run is called", not called, period, job, *called)


def _running(job, time):
    """Return the runs of a job that are in an attempt that began earlier."""
    return [
        run
        for run in job.runs
        for number, call in enumerate(run.calls)
        if call.started <= time < min(call.ended, run.ended, run.given_up(call)) - INSTANT
        and all(later.started > time for later in run.calls[number + 1 :])
    ]


def _check_limits(history, job, run, call, require):
    """A run that is claimed ahead of its time was admitted under the limits of that moment."""
    at = call.started
    if history.was_disturbed(at, at):
        return
    definitions = job.definition.during(at - history.claim_horizon, at)
    if all(overlap_policy(one) != "allow" for one in definitions):
        others = [one for one in _running(job, at) if one is not run]
        require("overlap", not others, at, job, run, "beside", *others)
    name = definitions[-1].get("pool")
    pool = history.pools[name].at(at) if name else None
    # A command keeps the slot that it got while it waits for a runner.
    if not pool or any(
        one.get("pool") != name or "command" in one["target"] for one in definitions
    ):
        return
    running = [
        one
        for other in history.jobs.values()
        for one in _running(other, at)
        if {each.get("pool") for each in other.definition.during(one.due, at)} == {name}
    ]
    limit = 0 if pool.get("paused") else pool["concurrency"]
    require("pool exceeded", limit is None or len({run, *running}) <= limit, at, name, *running)
    resumed = [
        one.at
        for one in history.done("POST /pools/{name}/resume", "DELETE /pools/{name}")
        if one.ref == name
    ]
    holds = [
        one
        for other in history.jobs.values()
        for one in other.calls
        if one.started + 0.2 < at < one.holds_pool_until - INSTANT
        and {
            each.get("pool") for each in other.definition.during(one.started - 30, one.started + 1)
        }
        == {name}
        and not any(one.started < time <= at for time in resumed)
        and not history.was_disturbed(one.started, one.started + 1)
    ]
    require("pool ignores a 429", not holds, at, job, run)
    limits = [
        seconds(one.get("expire_after"), inf) for one in history.pools[name].during(run.due, at)
    ]
    unchanged = all(
        one.get("pool") == name and overlap_policy(one) == "allow"
        for one in job.definition.during(run.due, at)
    )
    if (
        call is run.calls[0]
        and unchanged
        and max(limits) < inf
        and not history.was_disturbed(run.due, at)
    ):
        require("expired run is called", at - run.due <= max(limits) + 33, at, job, run)
