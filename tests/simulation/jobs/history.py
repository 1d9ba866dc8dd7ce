"""What the user did, what the targets saw, and what Tocsin said. Times are simulated seconds."""

import re
from collections import defaultdict
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from itertools import pairwise
from math import inf

from tests.support.stories.clock import DAY, HOUR, MINUTE, from_rfc3339

INSTANT = 0.01
"""Times that differ by less are the same."""

_UNITS = {"ms": 0.001, "s": 1, "m": MINUTE, "h": HOUR, "d": DAY, "w": 7 * DAY}


def seconds(duration, default=None):
    """Parse a duration of a response, such as ``1m30s``."""
    if duration is None:
        return default
    return sum(int(count) * _UNITS[unit] for count, unit in re.findall(r"(\d+)(ms|\w)", duration))


def instant(text, default=None):
    return default if text is None else from_rfc3339(text)


def short(execution):
    """An execution's id begins with its fire time, and ends with what identifies its job."""
    return execution[9:13] + execution[-2:]


def revision(target):
    return re.search(r"rev-\d+", str(target))[0]


class Timeline:
    """The values that something had."""

    def __init__(self, first=None):
        self.changes = [(-inf, first)]

    def set(self, at, value):
        self.changes.append((at, value))
        self.changes.sort(key=lambda change: change[0])

    def at(self, time):
        return next(value for at, value in reversed(self.changes) if at <= time)

    def during(self, start, end):
        later = [value for at, value in self.changes if start < at <= end]
        return [value for value in (self.at(start), *later) if value is not None]


@dataclass(eq=False)
class Call:
    """An attempt, as its target saw it."""

    execution: str
    period: float
    revision: str
    started: float
    ended: float = inf
    succeeded: bool = False
    holds_pool_until: float = -inf
    silent_from: float = inf
    silent_until: float = inf
    """When its worker stopped sending heartbeats, and when it sent the next."""
    abandoned_at: float = inf
    """When that silence ended the attempt."""


class Run:
    """An execution, as the API lists it at the end, with the calls that were made for it."""

    def __init__(self, listed, calls):
        self.id = listed["id"]
        self.listed = listed
        self.calls = calls
        self.state, self.reason = listed["state"], listed["reason"]
        self.scheduled = listed["trigger"] == "schedule"
        self.backfill = listed["trigger"] == "backfill"
        self.retry_of = listed["retry_of"]
        self.created = instant(listed["fire_time"])
        self.period = (
            calls[0].period if calls else instant(listed.get("original_fire_time"), self.created)
        )
        self.last_period = instant(listed["skipped_until"], self.period)
        self.count = listed["skipped_count"] or 1
        self.due = instant(listed["due"])
        self.was_released = all(one["met"] for one in listed.get("parents", ()))
        """Whether its wait for its parents is over, or it had none. It became due then."""
        self.started = calls[0].started if calls else inf
        self.ended = instant(listed["finished_at"], inf)

    def __repr__(self):
        outcome = "/".join(filter(None, (self.state, self.reason)))
        return f"{short(self.id)} ({self.listed['trigger']} for {self.period:.0f}, {outcome})"

    def given_up(self, call):
        """Return when Tocsin ended an attempt, which a worker may not have noticed."""
        attempts = self.listed["attempts"]
        ends = (instant(one["started_at"]) + one["duration_ms"] / 1_000 for one in attempts)
        return min([call.abandoned_at, *(end for end in ends if end > call.started)])

    def is_live(self, time):
        return self.created <= time < self.ended


class Job:
    def __init__(self, listed):
        self.id, self.name = listed["id"], listed["name"]
        self.definition = Timeline()
        self.state = Timeline()
        """``active`` (or completed), ``paused``, ``paused by rule``, ``cancelled``, ``deleted``."""
        self.calls = []
        self.runs = []
        self.closed_at = []
        """When a user closed an incident in which it was down."""

    def __repr__(self):
        return self.name

    def change_state(self, at, state):
        """Record a user's action, which replaces the end of an earlier pause."""
        self.state.changes = [change for change in self.state.changes if change[0] <= at]
        self.state.set(at, state)

    def times(self, *states):
        """Return when it entered one of these states."""
        changes = pairwise(self.state.changes)
        return [at for (_, before), (at, state) in changes if before != state and state in states]

    def succeeded_at(self, period):
        """Return when a run for this period or a later one first succeeded."""
        successes = (run for run in self.runs if run.state == "succeeded")
        return min((run.ended for run in successes if run.period >= period), default=inf)


@dataclass
class Action:
    """A request that Tocsin accepted."""

    at: float
    operation: str
    ref: str | None
    body: dict
    response: dict


@dataclass
class History:
    claim_horizon: float
    jobs: dict = field(default_factory=dict)
    """By id."""
    pools: dict = field(default_factory=lambda: defaultdict(Timeline))
    rules: Timeline = field(default_factory=lambda: Timeline(()))
    actions: list = field(default_factory=list)
    outages: list = field(default_factory=list)
    """When the node was killed, and when it had started again."""
    listings: list = field(default_factory=list)
    """Times, each with all incidents."""
    messages: list = field(default_factory=list)
    """Times, each with the type of a message and one of its incidents."""
    errors: list = field(default_factory=list)
    """Exceptions that the node logged."""
    backfills: dict = field(default_factory=dict)
    """By id, as listed at the end."""
    report: dict | None = None
    end: float = inf

    def done(self, *operations):
        return [action for action in self.actions if action.operation in operations]

    def rule(self, job, time):
        """Return the first enabled rule that matches a job."""
        tags = job.definition.at(time)["tags"]
        for rule in sorted(self.rules.at(time), key=lambda one: (one["position"], one["name"])):
            when = rule["when"]
            if (
                rule["enabled"]
                and "job" in (when["kinds"] or ["job"])
                and any(fnmatchcase(job.name, one) for one in when["names"] or ["*"])
                and (not when["tags"] or set(when["tags"]) & set(tags))
            ):
                return rule
        return {}

    def rules_during(self, job, start, end):
        start = max(start, job.definition.changes[1][0])
        edits = [at for at, _ in self.rules.changes + job.definition.changes if start < at <= end]
        return [self.rule(job, at) for at in (start, *edits)]

    def was_disturbed(self, start, end):
        """Whether an outage may have lost or delayed something between two times."""
        return any(down <= end and start <= up + RESCUE for down, up in self.outages)


RESCUE = 75
"""Seconds until the claims of a killed node run elsewhere: two leases and a heartbeat."""
