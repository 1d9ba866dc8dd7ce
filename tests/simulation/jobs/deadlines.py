"""When a job must be in an incident, and when it must not: docs/monitoring/alerts.md."""

from dataclasses import dataclass
from math import inf

from tests.simulation.engine.overlap import overlap_policy
from tests.simulation.jobs.history import INSTANT, RESCUE, Run, instant, seconds
from tests.support.stories.clock import MINUTE

SWEEP = 33
"""The interval between two checks of the deadlines, and polling."""
AT_ONCE = 3
RECORDING = 0.2
START_WITHIN = 5 * MINUTE
SKIP_WINDOW = 20


@dataclass
class Problem:
    """A reason for a job to be down, with the troubles as which it may be reported."""

    what: str
    run: Run
    troubles: set

    def __str__(self):
        return f"{self.what}, {self.run}"


def alerting(history, job, time, *, threshold=True):
    """Return what is wrong with a job, if Tocsin has had time to notice and no rule excludes it."""
    if history.was_disturbed(time - START_WITHIN - SWEEP + RESCUE, time):
        return []
    forgiven = max(at for at in (-inf, *job.closed_at, *job.times("active")) if at <= time)
    runs = [run for run in job.runs if forgiven < run.due <= min(time, run.ended)]
    runs = [run for run in runs if not run.backfill]
    rules = history.rules_during(job, time - SWEEP, time)
    found = list(_too_many_skips(history, job, runs, time))
    for run in runs:
        if run.ended > time + RECORDING:
            found += _unfinished(history, job, run, time) if run.was_released else ()
        elif run.ended <= time and not _is_made_up_for(job, run, time):
            found += _unsuccessful(history, job, run, time)
    one_off = all("at" in one["schedule"] for one in job.definition.during(-inf, time))
    for rule in rules:
        found = [one for one in found if one.troubles <= set(rule.get("on") or one.troubles)]
        failures = [one for one in found if "failed" in one.troubles]
        if threshold and not one_off and _in_a_row(job, failures, time) < rule.get("failures", 1):
            found = [one for one in found if one not in failures]
    return found


def _in_a_row(job, failures, time):
    successes = (run.ended for run in job.runs if run.state == "succeeded" and run.ended <= time)
    last = max(successes, default=-inf)
    return max(1, sum(one.run.ended > last and one.what == "failure" for one in failures))


def _too_many_skips(history, job, runs, time):
    recent = [run for run in runs if run.scheduled][-SKIP_WINDOW:]
    skipped = [
        run
        for run in recent
        if run.reason in {"overlap", "queue_full", "replaced"} and run.ended + MINUTE + SWEEP < time
    ]
    rules = history.rules_during(job, skipped[-1].ended if skipped else time, time)
    limit = max(rule.get("skipped_percent") or 100 for rule in rules)
    if 100 * len(skipped) > limit * SKIP_WINDOW and all(run.count == 1 for run in recent):
        yield Problem("share of skipped runs", skipped[-1], {"missed"})


class _Limits:
    """The times that a run has, under the most generous of its definitions and rules."""

    def __init__(self, history, job, run, time):
        self.definitions = definitions = job.definition.during(run.created, time)
        rules = history.rules_during(job, run.due, time)
        self.pools = {one.get("pool") for one in definitions}
        pools = [
            pool
            for name in self.pools - {None}
            for pool in history.pools[name].during(run.due, time)
        ]
        self.max_wait = max((seconds(pool["max_wait"]) for pool in pools), default=0)
        self.wait = max(
            START_WITHIN, *(seconds(one["misfire"].get("grace"), 0) for one in definitions)
        )
        self.late = max(seconds(rule.get("late"), inf) for rule in rules)
        self.longest_call = max(seconds(rule.get("longest_run"), inf) for rule in rules)
        longest = (seconds(rule.get("longest_run"), 0) for rule in rules)
        self.run_time = max(*map(_run_time, definitions), *longest)
        self.may_queue = any(overlap_policy(one) != "allow" for one in definitions)


def _run_time(definition):
    """Return how long a run takes if it times out as often as that is retried."""
    target, retry = definition["target"], definition["retry"]
    timeout = seconds((target.get("deferred") or {}).get("deadline") or target.get("timeout"), inf)
    if "command" in target:
        timeout += seconds(target["start_timeout"])
    delays = sum(
        min(seconds(retry["initial"]) * retry["factor"] ** number, seconds(retry["max"]))
        for number in range(retry["max_attempts"] - 1)
    )
    is_retried = "timeout" in retry["on"] or "deferred" in target or "command" in target
    # A poll retries one timeout, and a response does not say whether a job is one.
    timeouts = retry["max_attempts"] if is_retried else min(retry["max_attempts"], 2)
    return timeouts * timeout + delays * (1 + retry["jitter"])


def _is_made_up_for(job, run, time):
    """Whether a run for this period or a later one has succeeded, or another run stands for it."""
    if job.succeeded_at(run.last_period) <= time + INSTANT:
        return True
    if run.reason in {"overlap", "queue_full"}:
        met = [one for one in job.runs if one.is_live(run.ended)]
        return any(
            one.state in {"succeeded", "failed"} and one.ended <= time + INSTANT for one in met
        )
    misfire = job.definition.at(run.created)["misfire"]
    if misfire["policy"] == "skip" and misfire.get("grace"):
        return False
    later = (one for one in job.runs if one.period > run.period and one.reason != "misfire")
    return run.reason == "misfire" and any(one.created <= time for one in later)


def _unsuccessful(history, job, run, time):
    """Yield the problem of a run that has ended."""
    if run.state == "failed":
        if run.ended + AT_ONCE <= time:
            yield Problem("failure", run, {"failed"})
        return
    skipped_by_user = (run.state, run.reason) == ("skipped", "requested")
    if (
        not run.scheduled
        or skipped_by_user
        or run.reason in {"paused", "deleted", "changed", "purged"}
    ):
        return
    schedule = job.definition.at(time)["schedule"]
    if instant(schedule.get("at"), -inf) > run.due:
        return  # The user has moved a one-off job to a later time.
    if any(one["schedule"] != schedule for one in job.definition.during(run.created, time)):
        return  # The new schedule may lack the period.
    limits = _Limits(history, job, run, time)
    allowed = limits.max_wait + limits.run_time + MINUTE + SWEEP
    if (
        run.ended + (AT_ONCE if run.reason in {"expired", "misfire", "upstream"} else allowed)
        < time
    ):
        others = [one for one in job.runs if one.ended >= run.ended and one.created <= time]
        failed = any(one.listed["attempts"] or one.reason == "replaced" for one in others)
        yield Problem("lost period", run, {"missed", "failed"} if failed else {"missed"})


def _unfinished(history, job, run, time):
    """Yield the problems of a run that has not ended."""
    limits = _Limits(history, job, run, time)
    commands = [one["target"] for one in limits.definitions if "command" in one["target"]]
    calls = [call for call in run.calls if call.started <= time]
    waited = time - SWEEP - run.due
    has_begun = calls or commands or limits.may_queue
    stood_still = time - SWEEP - _queue_moved_at(job, run, limits, time)
    if stood_still > limits.wait + limits.max_wait + (limits.run_time if has_begun else 0):
        yield Problem("overdue run", run, {"missed", "failed"} if calls or commands else {"missed"})
    if calls:
        yield from _in_a_call(job, run, calls[-1], limits, time)
    elif commands:
        timeout = max(seconds(one["heartbeat_timeout"]) for one in commands)
        alone = limits.pools == {None} and not limits.may_queue and len(limits.definitions) == 1
        if alone and timeout < waited and time - run.due < seconds(commands[0]["start_timeout"]):
            yield Problem("wait for a runner", run, {"missed"})
    elif run.scheduled and waited > limits.late and _no_success(job, run.due, time):
        yield Problem("late run", run, {"late"})
    elif len(limits.pools) == 1 and not limits.may_queue and 0 < limits.max_wait < waited:
        yield Problem("wait for a pool", run, {"late"})


def _queue_moved_at(job, run, limits, time):
    """Return when a run was due or, if later, when the last trigger ahead of it ended."""
    ahead = [other for other in job.runs if other.created <= run.created and other.ended <= time]
    ends = [other.ended for other in ahead if other.listed["trigger"] == "manual"]
    return max([run.due, *ends]) if limits.may_queue else run.due


def _in_a_call(job, run, call, limits, time):
    if time + RECORDING >= min(call.ended, run.given_up(call)):
        return
    target = job.definition.at(call.started)["target"]
    target = target.get("deferred") or target
    silent_at = call.silent_from + seconds(target.get("heartbeat_timeout"), inf)
    if target.get("on_silence") == "wait" and silent_at + AT_ONCE < time < call.silent_until:
        yield Problem("silent run", run, {"stale"})
    noticed = MINUTE + AT_ONCE if "on_silence" in target else SWEEP
    too_long = call.started + limits.longest_call + noticed < time and call.silent_from == inf
    if too_long and _no_success(job, call.started, time):
        yield Problem("long call", run, {"overrun"})


def _no_success(job, since, time):
    """A success ends the warning about another run that is only late or slow."""
    return not any(
        run.state == "succeeded" and since < run.ended <= time + INSTANT for run in job.runs
    )


def is_healthy(history, job, time):
    """Whether all runs were flawless, from the start or since a scheduled success."""
    runs = [run for run in job.runs if run.created <= time and not run.backfill]
    successes = [
        run.due
        for run in runs
        if run.scheduled and run.state == "succeeded" and run.ended < time - SWEEP
    ]
    since = max(successes, default=-inf)
    if history.was_disturbed(since, time) or any(since < at for at in job.times("paused by rule")):
        return False
    rules = history.rules_during(job, since, time)
    if any(rule.get("skipped_percent") for rule in rules):
        since = -inf
    return all(_is_flawless(run, rules, time) for run in runs if run.ended >= since - 6)


def _is_flawless(run, rules, time):
    if run.ended <= time and run.state != "succeeded":
        return (run.state, run.reason) == ("skipped", "requested")
    longest = min(seconds(rule.get("longest_run"), MINUTE) for rule in rules)
    return (
        min(run.started, time) - run.due < 4
        and min(run.ended, time) - run.due < 19
        and all(min(call.ended, time) - call.started < longest for call in run.calls)
    )
