"""The four promises, written from these sentences and from nothing else.

1. No period succeeds twice, unless a person asked for that repeat.
2. No child starts before its parents have done that period, unless a person asked for that run.
3. Work that was due or accepted runs, or a policy or person visibly dropped it, or somebody is
   alerted.
4. Once the cause is gone, ``repair`` leaves nothing open, and lists what needs a person's decision.
   A scheduled job's plain trigger is an extra run, which nobody is owed.

A person asks for a run by naming it: with a trigger, a single retry, or a backfill of that very
job. A repeat takes ``--for``, a single retry or ``--all``. Bulk retries, incident retries and
repairs ask for neither. The option ``repeat_uncertain`` asks for one repeat of each call that had
ended without a response before the request.
"""

from collections import Counter, defaultdict
from dataclasses import dataclass
from itertools import pairwise
from math import inf

from tests.simulation.periods.history import Work

DROPS = {"misfire", "overlap", "replaced", "not_needed", "paused", "requested", "purged", "changed"}
"""The reasons that name a policy or a person. Giving up on a parent or a queue is neither."""

SIMULTANEOUS = 0.25
"""Calls that start within these seconds of each other were both under way, in either order."""


@dataclass(frozen=True)
class Violation:
    promise: int
    message: str
    """The same for all violations of one kind."""
    subject: str


def judge(history):
    checks = (_repeats, _early_starts, _silent_losses, _left_by_repair)
    return [
        Violation(promise, message, str(subject))
        for promise, check in enumerate(checks, 1)
        for message, subject in check(history)
    ]


def _successes(history, work, until=inf):
    """Return the calls that had done some work by a time. A standby does its monitor's work."""
    jobs = {work.job} | {job for job, monitor in history.standbys.items() if monitor == work.job}
    return [
        call
        for call in history.calls
        if call.succeeded and call.ended <= until
        if call.work.period == work.period and call.work.job in jobs
    ]


def _pieces(history, work):
    """Return how many pieces of work share a label: several, after simultaneous triggers."""
    own = sum(due.triggered and due.work == work for due in history.due)
    if not own and work.job in history.follows:
        return _pieces(history, Work(history.follows[work.job], work.period))
    return max(own, 1)


def _is_named(history, call):
    return any(run.execution == call.execution for run in history.named)


def _repeats(history):
    originals = (
        Work(history.standbys.get(call.work.job, call.work.job), call.work.period)
        for call in history.calls
    )
    for work in dict.fromkeys(originals):
        calls = _successes(history, work)
        calls.sort(key=lambda call: call.started + SIMULTANEOUS * _is_named(history, call))
        for call in _unrequested(history, calls, _pieces(history, work)):
            if calls[0].responded:
                yield "a period succeeded twice", call.work
            else:
                yield "a period succeeded twice, after a call with an unknown outcome", call.work


def _records_of(history, call):
    snapshots = filter(None, [history.before_repair, history.repair and history.repair.snapshot])
    records = (record for snapshot in snapshots for record in snapshot.records)
    return [record for record in records if record.execution == call.execution]


def _unrequested(history, successes, pieces):
    """Each request allows one repeat. If its own run fails, another run may make up for it."""
    if len(successes) <= pieces:
        return
    works, executions = {call.work for call in successes}, {call.execution for call in successes}
    repeatable = {run.execution for run in history.named if run.may_repeat and run.work in works}
    requests = [
        (run.at, run.work.job)
        for run in history.named
        if run.may_repeat and run.work in works and run.execution not in executions
        if run.at >= successes[0].started
    ]
    requests += [
        (backfill.at, job)
        for backfill in history.backfills
        for job in backfill.repeats
        if job != backfill.job or backfill.ended >= successes[0].started
    ]
    accepted = list(history.accepted)
    for previous, call in pairwise(successes[pieces - 1 :]):
        if call.execution in repeatable:
            repeatable.remove(call.execution)
        elif usable := [
            (at, job) for at, job in requests if at <= call.started and job == call.work.job
        ]:
            requests.remove(min(usable))
        elif acceptance := _find_acceptance(accepted, previous, call):
            accepted.remove(acceptance)
        else:
            yield call


def _find_acceptance(accepted, previous, call):
    """Return a request between two calls that asked for a repeat, if the first had no response."""
    usable = (
        request
        for request in accepted
        if request.job == call.work.job and previous.ended <= request.at <= call.started
    )
    return None if previous.responded else next(usable, None)


def _is_own_backfill(history, call):
    return any(
        backfill.job == call.work.job and backfill.at <= call.started <= backfill.ended
        for backfill in history.backfills
    ) and any(record.trigger == "backfill" for record in _records_of(history, call))


def _early_starts(history):
    done = Counter()
    for call in sorted(history.calls, key=lambda call: call.started):
        if _is_named(history, call) or _is_own_backfill(history, call):
            continue
        for need in history.needs(call.work):
            required = min(done[call.work] + 1, _pieces(history, need))
            if len(_successes(history, need, call.started)) < required:
                yield "a child started before its parent had done the period", call.work
                break
        done[call.work] += call.succeeded


def _undone(history, until):
    """Return, for the work that has not succeeded, when it was due and how many pieces lack."""
    due_at, owed = {}, Counter()
    for due in history.due:
        if due.at <= until:
            due_at.setdefault(due.work, due.at)
            owed[due.work] = _pieces(history, due.work)
    for child, parent in history.follows.items():
        ends = defaultdict(list)
        for call in history.calls:
            if (
                call.work.job == parent
                and call.succeeded
                and call.responded
                and call.ended <= until
            ):
                ends[Work(child, call.work.period)].append(call.ended)
        for work, times in ends.items():
            due_at.setdefault(work, min(times))
            owed[work] = min(len(times), _pieces(history, work))
    lacking = {work: owed[work] - len(_successes(history, work, until)) for work in owed}
    return {work: (due_at[work], count) for work, count in lacking.items() if count > 0}


def _records(snapshot, work):
    return [record for record in snapshot.records if record.work == work]


def _is_drop(record):
    return record.state in {"skipped", "cancelled"} and record.reason in DROPS


def _drops(history, snapshot, work, due_at):
    """Return how many pieces of some work were visibly dropped, and not taken up again."""
    records = _records(snapshot, work)
    if _pieces(history, work) > 1:
        return sum(map(_is_drop, records))
    if records:
        last = max(record.ended for record in records)
        return any(_is_drop(record) for record in records if record.ended == last)
    # A pause shows which scheduled times it drops, but not which triggers.
    return work.job not in history.follows and any(
        pause.job == work.job and pause.started <= due_at <= pause.ended for pause in history.pauses
    )


def _blockers(history, work, until):
    """Return the undone periods of ancestors that some work depends on."""
    needs = [need for need in history.needs(work) if not _successes(history, need, until)]
    return needs + [earlier for need in needs for earlier in _blockers(history, need, until)]


def _short_windows(history):
    """A period is the time since the one before. Only another call may do the first part of it."""
    ends = {
        (call.work.job, call.fire_time)
        for call in history.calls
        if call.succeeded or not call.responded
    }
    for window in history.windows:
        is_short = window.previous is not None and window.previous < window.since
        continues = window.since < window.until and (window.work.job, window.since) in ends
        if is_short and not continues:
            yield "a window leaves out a part of its period", window.work


def _silent_losses(history):
    yield from _short_windows(history)
    if (snapshot := history.before_repair) is None:
        return
    for work, (due_at, lacking) in _undone(history, snapshot.at).items():
        alerted = any(job == work.job and due_at <= at <= snapshot.at for job, at in history.alerts)
        cause_is_down = any(
            need.job in snapshot.down for need in _blockers(history, work, snapshot.at)
        )
        if alerted or cause_is_down or _drops(history, snapshot, work, due_at) >= lacking:
            continue
        records = _records(snapshot, work)
        if any(record.ended == inf for record in records):
            yield "work waits, and nobody is alerted", work
        elif any(record.state != "succeeded" for record in records):
            yield "work ended undone, and nobody is alerted", work
        else:
            yield "work left no record, and nobody is alerted", work


def _person_intervened(history, snapshot, work):
    """Whether a person paused its time, cancelled it, or may have done it with a plain trigger."""
    due_at = min((due.at for due in history.due if due.work == work), default=inf)
    pauses = (pause for pause in history.pauses if pause.job == work.job)
    own = [due for due in history.due if due.work == work]
    triggers = (
        due
        for due in history.due
        if due.triggered and due.work.job == work.job
        if due.at > due_at or any(history.does_work_of(due, one) for one in own)
    )
    return (
        any(pause.started <= due_at <= pause.ended for pause in pauses)
        or any(record.reason == "requested" for record in _records(snapshot, work))
        or any(_successes(history, due.work) for due in triggers)
    )


def _needs_decision(history, snapshot, work):
    """Whether running some work could repeat it, or override what a person or standby decided."""
    if history.rescheduled or work.job in history.standbys.values():
        return True
    if any(call.work == work and (call.succeeded or not call.responded) for call in history.calls):
        return True
    for record in _records(snapshot, work):
        skipped = record.state == "skipped" and record.reason in {"requested", "not_needed"}
        # After a restore from a backup, a time that was missed may have had its run.
        if skipped or record.reason in {"lost", "misfire"}:
            return True
    if _person_intervened(history, snapshot, work):
        return True
    never_asked_for = not any(due.work.period == work.period for due in history.due)
    return never_asked_for or any(
        _needs_decision(history, snapshot, need) for need in history.needs(work)
    )


def _left_by_repair(history):
    if (repair := history.repair) is None:
        return
    snapshot, listed = repair.snapshot, Counter(repair.remaining)
    for problem in repair.problems:
        yield problem, "repair"
    scheduled = {due.work.job for due in history.due if not due.triggered}
    extra = {due.work for due in history.due if due.triggered and due.work.job in scheduled}
    undone = {work: due for work, due in _undone(history, snapshot.at).items() if work not in extra}
    still_open = {
        work
        for work, (due_at, lacking) in undone.items()
        if _drops(history, snapshot, work, due_at) < lacking
    }
    needed = {need for work in still_open for need in _blockers(history, work, snapshot.at)}
    for work, (due_at, lacking) in undone.items():
        if work in still_open and listed[work] + _drops(history, snapshot, work, due_at) < lacking:
            yield "undone work is neither repaired nor listed", work
        elif work not in still_open and work in needed and not listed[work]:
            yield "dropped work that a child needs is neither repaired nor listed", work
    for work in (Counter(repair.shown_open) - listed).keys() - extra:
        yield "a period is shown as open, but not listed", work
    for work in listed:
        if not _needs_decision(history, snapshot, work):
            yield "work is listed that needs no decision", work
    for call in history.calls:
        if call.started >= repair.repeated_at:
            yield "a second repair ran something", call.work
