"""The oracle objects to each kind of broken promise, and allows what the rules allow."""

from tests.simulation.jobs.work.kinds import JOBS, NIGHT
from tests.simulation.jobs.work.oracle import CHECKS, judge
from tests.simulation.jobs.work.record import (
    CHECK,
    NOT_DONE,
    Call,
    Ending,
    Look,
    Pause,
    Record,
    Repair,
)
from tests.support.tables import table

T = NIGHT
"""A scheduled time of every job. Other times in this file are seconds after it."""


def call(at=0, ending=Ending.OK, *, time=0, run="first", works=None):
    works = ending is Ending.OK if works is None else works
    started, is_rerun = T + at, run == "repair"
    moments = {"time": T + time, "started": started, "ended": started + 1}
    return Call(**moments, run=run, is_rerun=is_rerun, ending=ending, works=works)


FAILED = call(0, Ending.FAILED)
TIMED_OUT = call(0, Ending.TIMEOUT, works=True)
CUT = call(0, Ending.CUT, works=True)
RETRY = call(60)
EXTRA = call(70, time=50, run="extra")
REPAIRED = call(110, run="repair")


def story(job, *calls, listed=None, is_quiet=True, triggers=(), **fields):
    """Return a record with one scheduled time, whose state on the list ends as ``listed``."""
    look = Look(at=T + 200, entries={T: listed} if listed else {}, is_quiet=is_quiet)
    fields |= {"calls": list(calls), "looks": [look], "triggers": [T + at for at in triggers]}
    return Record(job=JOBS[job], created=T - 100, **fields)


def repairs(shown=None, *, names_it=True, is_bulk=False):
    look = Look(at=T + 100, entries={T: shown} if shown else {})
    return [Repair(shown=look, is_bulk=is_bulk, named_checks=frozenset([T] if names_it else []))]


def paused(start, end, **choice):
    return [Pause(start=T + start, end=T + end, **choice)]


BROKEN = {
    "a failed export is not listed": (story("export", FAILED), "time lost"),
    "a trigger exports another time": (story("export", FAILED, EXTRA), "time lost"),
    "an export in a pause is not listed": (story("export", pauses=paused(-9, 9)), "time lost"),
    "a failed night is not listed": (story("nightly", FAILED), "latest time lost"),
    "a pause skips only the times in it": (
        story("nightly", FAILED, pauses=paused(5, 9, skips_times=True)),
        "latest time lost",
    ),
    "a success is listed": (story("export", call(), listed=CHECK), "needless entry"),
    "a poll is listed": (story("poll", FAILED, listed=NOT_DONE), "needless entry"),
    "a success leaves the entry": (story("nightly", FAILED, EXTRA, listed=CHECK), "needless entry"),
    "a paused untracked job is listed": (
        story("nightly", FAILED, listed=NOT_DONE, pauses=paused(5, 900)),
        "needless entry",
    ),
    "a timeout has done the work": (
        story("nightly", TIMED_OUT, listed=NOT_DONE),
        "Not done, but may be done",
    ),
    "a trigger has sent the same date": (
        story("nightly-date", FAILED, EXTRA, listed=NOT_DONE),
        "Not done, but may be done",
    ),
    "a person may have worked in the pause": (
        story("nightly", listed=NOT_DONE, pauses=paused(-9, 9)),
        "Not done, but may be done",
    ),
    "nothing is in doubt": (story("export", FAILED, listed=CHECK), "Check, but plainly failed"),
    "a success is repeated": (story("poll", call(), RETRY), "time done twice"),
    "only a poll retries a timeout": (story("export", TIMED_OUT, RETRY), "time done twice"),
    "a retry and a trigger both run": (
        story("nightly", FAILED, RETRY, EXTRA, triggers=[50]),
        "trigger doubles a retry",
    ),
    "no call follows a trigger": (story("nightly", call(), triggers=[50]), "trigger ignored"),
    "a marked time is retried": (story("export", FAILED, RETRY, marks={T: T + 9}), "unwanted call"),
    "a held time runs in its pause": (
        story("export", RETRY, pauses=paused(-9, 90, holds=True)),
        "unwanted call",
    ),
    "a held time is only listed": (
        story("export", listed=CHECK, pauses=paused(-9, 9, holds=True)),
        "held time not run",
    ),
    "a child runs after a failed poll": (
        story("child-time", RETRY, parent=story("poll", FAILED)),
        "call before the parent's",
    ),
    "a paused time runs": (story("export", RETRY, pauses=paused(-9, 9)), "unwanted call"),
    "a run never ends": (story("export", is_quiet=False), "never quiet"),
    "a repair makes no call": (
        story("export", FAILED, listed=NOT_DONE, repairs=repairs(NOT_DONE)),
        "repair leaves Not done",
    ),
    "a repair runs a Check": (
        story("export", REPAIRED, repairs=repairs(CHECK)),
        "repair runs too much",
    ),
    "a repair follows a successful trigger": (
        story("poll", FAILED, EXTRA, REPAIRED, repairs=repairs()),
        "repair runs too much",
    ),
    "a bulk repair runs what is not listed": (
        story("poll", FAILED, REPAIRED, repairs=repairs(is_bulk=True)),
        "repair runs too much",
    ),
    "a repair is silent about a Check": (
        story("export", TIMED_OUT, listed=CHECK, repairs=repairs(CHECK, names_it=False)),
        "repair does not name Check",
    ),
}

ALLOWED = {
    "a retry after a failure is no repeat": story("export", FAILED, RETRY),
    "a run repeats what a crash has cut off": story("export", CUT, RETRY),
    "a poll retries a timeout": story("poll", TIMED_OUT, RETRY),
    "a failure is listed": story("export", FAILED, listed=NOT_DONE),
    "a poll's failure is not listed": story("poll-date", FAILED),
    "a person has marked the time": story("export", FAILED, marks={T: T + 9}),
    "a pause skips its times": story("export", pauses=paused(-9, 9, skips_times=True)),
    "a pause lists its times by its end": story("export", pauses=paused(-9, 900)),
    "the entry leaves in a pause": story("nightly", FAILED, pauses=paused(5, 900)),
    "a later success removes the entry": story("nightly", FAILED, EXTRA, triggers=[50]),
    "a trigger puts a failure in doubt": story("export", FAILED, EXTRA, listed=CHECK),
    "so does a crash": story("export", call(60, Ending.FAILED), listed=CHECK, crashes=[T - 9]),
    "a trigger joins the retry": story("nightly", FAILED, RETRY, triggers=[50]),
    "a repair runs Not done": story("export", FAILED, REPAIRED, repairs=repairs(NOT_DONE)),
    "a repair runs a poll's latest failure": story("poll", FAILED, REPAIRED, repairs=repairs()),
    "a repair names a Check": story("export", TIMED_OUT, listed=CHECK, repairs=repairs(CHECK)),
}


@table(("record", "kind"), BROKEN)
def test_the_oracle_objects(record, kind):
    assert [broken.kind for broken in judge([record])] == [kind]


@table("record", ALLOWED)
def test_the_oracle_allows(record):
    assert judge([record]) == []


def test_each_kind_of_broken_promise_has_a_case():
    assert {kind for _, kind in BROKEN.values()} == CHECKS.keys()
