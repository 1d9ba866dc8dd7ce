"""The job model: a target, a schedule, and retry, misfire and overlap policies."""

import json
from collections.abc import Collection, Mapping
from enum import StrEnum

from msgspec import field
from msgspec.structs import replace

from tocsin.domain import compat
from tocsin.domain.alerts.incident import Link
from tocsin.domain.calls.status_codes import StatusCodeSet
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.duration import Duration
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.parameters import Parameter, list_inherited
from tocsin.domain.numbers.rules import NumberRules, find_rules
from tocsin.domain.schedule import Schedule
from tocsin.domain.targets.base import Target, lane_for_key
from tocsin.domain.value import Json as Json  # noqa: PLC0414  # re-exported
from tocsin.domain.value import Value


class JobStatus(StrEnum):
    """The status of a job. Only an active job has fire times."""

    ACTIVE = "active"
    PAUSED = "paused"
    COMPLETED = "completed"
    CANCELLED = "cancelled"
    DELETED = "deleted"
    RETIRED = "retired"
    """Its runner's file no longer schedules it. It keeps its pause, in case that changes."""


class MisfirePolicy(StrEnum):
    """How to handle fire times that are overdue by more than the grace period."""

    LATEST = "latest"
    ALL = "all"
    SKIP = "skip"


class Overlap(StrEnum):
    """How to handle a fire time that arrives while the job's previous execution is unfinished."""

    ALLOW = "allow"
    SKIP = "skip"
    QUEUE = "queue"
    REPLACE = "replace"


class Track(StrEnum):
    """Whether each period of a job matters, and so is listed while it is not done."""

    EVERY = "every"
    LATEST = "latest"


class DeliveryMode(StrEnum):
    """Whether an attempt with an unknown outcome is retried."""

    AT_LEAST_ONCE = "at_least_once"
    AT_MOST_ONCE = "at_most_once"


# Aliases for speed: see domain/value.py.
_ALLOW = Overlap.ALLOW
_AT_MOST_ONCE = DeliveryMode.AT_MOST_ONCE

_EMULATED = frozenset(compat.NAMES)


class Misfire(Value, frozen=True, kw_only=True):
    """How a job handles missed fire times. The default grace is its interval, from 5 s to 1 min."""

    policy: MisfirePolicy = MisfirePolicy.LATEST
    grace: Duration | None = None
    max: int = 100
    """The maximum number of missed fire times (1 to 500) that policy ``all`` runs, newest kept."""


class JobSpec(Value, frozen=True, kw_only=True, gc=False):
    """A job's definition. The codec derives the stored JSON from these fields, in this order."""

    schedule: Schedule
    description: str = ""
    target: Target
    retry: RetryPolicy = field(default_factory=RetryPolicy)
    misfire: Misfire = field(default_factory=Misfire)
    overlap: Overlap = Overlap.ALLOW
    delivery: DeliveryMode = DeliveryMode.AT_LEAST_ONCE
    success: StatusCodeSet = field(default_factory=lambda: StatusCodeSet(("2xx",)))
    tags: tuple[str, ...] = ()
    metadata: Mapping[str, Json] = field(default_factory=dict)
    pool: str | None = None
    owner: str | None = None
    links: tuple[Link, ...] = ()
    notify_output: tuple[str, ...] = ()
    """The channels that receive the output of each run that has any."""
    expect: tuple[str, ...] = ()
    """Bounds such as ``bytes>=1000000``. A success that breaks one is a failure."""
    usual: tuple[str, ...] = ()
    """The names of the numbers that warn if they leave their normal range."""
    outputs: tuple[str, ...] = ()
    """The names of the values that each success must give, for the jobs that follow it."""
    retention: Duration | None = None
    success_retention: Duration | None = None
    """How long its executions, and its successes, are kept; ``None`` for the server's setting."""
    track: Track | None = None
    """``None`` leaves it to ``find_track``."""
    params: Mapping[str, Parameter] = field(default_factory=dict)
    after: tuple[Parent, ...] = ()
    """The jobs and monitors that each scheduled run waits for."""
    wait: Duration | None = None
    """How long it waits; ``None``: until the next fire time."""
    on_failure: str | None = None
    """The name of the job that each failed run triggers, its *failure handler*."""
    inherits_schedule: bool = False
    """Whether ``schedule`` is a copy of the first parent's, which the store keeps up to date."""
    managed_by: str | None = None
    """The runner whose file defines the job."""
    paused_in_file: bool = False
    """The last value of ``paused`` in that file. Only a change of it pauses or resumes the job."""
    retired_at: Millis | None = None
    """When a retired job left that file."""
    defaults: tuple[str, ...] = ()
    """The fields that its owner has left unsaid, such as ``overlap``, ``retry.on`` or ``retry``."""
    configured: tuple[str, ...] = ()
    """Those of the ``defaults`` whose value comes from a setting of the server."""
    is_poll: bool = False
    """Whether it has the defaults of a poll; see ``choose_defaults``."""

    def leaves_open(self, path: str) -> bool:
        """Whether neither the job nor a setting states a field, so that Tocsin chooses it."""
        is_unsaid = path in self.defaults or path.partition(".")[0] in self.defaults
        return is_unsaid and path not in self.configured

    @property
    def emulates(self) -> bool:
        """Whether it belongs to another scheduler's API, and so gets none of Tocsin's defaults."""
        return not _EMULATED.isdisjoint(self.tags)

    @property
    def needs_every_time(self) -> bool:
        """Whether its call or policy shows that every time matters, however often it runs."""
        if self.misfire.policy is MisfirePolicy.ALL or self.target.uses_since:
            return True
        return not self.emulates and self.target.sends_time

    def inherits_any(self, outputs: Collection[str]) -> bool:
        """Whether a parameter takes one of a parent's outputs, so that each call differs."""
        return any(name in outputs for name in list_inherited(self.params))

    @property
    def retries_one_timeout(self) -> bool:
        """Whether it is a poll of a URL, which may do its work twice, and states no conditions."""
        return self.is_poll and self.target.kind == "url" and self.leaves_open("retry.on")

    @property
    def has_next_chance(self) -> bool:
        """Whether its owner has said that the next scheduled run makes up for a lost one."""
        return self.track is Track.LATEST and self.schedule.shortest_gap() is not None

    @property
    def is_dispensable_call(self) -> bool:
        """Whether it is a one-off call to a host, and its owner has said that it may be lost."""
        is_declared = self.track is Track.LATEST and not self.is_tracked_once
        return is_declared and self.schedule.is_once and self.target.host is not None

    @property
    def is_tracked_once(self) -> bool:
        """Whether the job runs once, and is tracked or must never repeat a call."""
        is_strict = self.track is Track.EVERY or self.delivery is DeliveryMode.AT_MOST_ONCE
        return self.schedule.is_once and (is_strict or self.tracks_own_runs)

    @property
    def tracks_own_runs(self) -> bool:
        """Whether it leaves ``track`` unset, so that work which no later run does is tracked."""
        return self.track is None and not (self.emulates or self.inherits_schedule)

    @property
    def claim_when_due(self) -> bool:
        """Whether executions may be claimed only when they can start, instead of in advance.

        True with a restricted overlap, and if ``is_decided_at_start``.
        """
        return self.overlap is not _ALLOW or self.is_decided_at_start

    @property
    def is_decided_at_start(self) -> bool:
        """Whether it has at-most-once delivery, a pool, parents, or runs that must be alone."""
        return (
            self.delivery is _AT_MOST_ONCE
            or self.pool is not None
            or bool(self.after)
            or self.target.runs_alone
        )

    @property
    def reads_output(self) -> bool:
        """Whether numbers or values are read from the output of each run."""
        return bool(self.expect or self.usual or self.outputs)

    @property
    def number_rules(self) -> NumberRules | None:
        """The numbers that are checked in each success, if there are any."""
        return find_rules(self.expect, self.usual)

    @property
    def applied_overlap(self) -> Overlap:
        """The overlap policy in effect, by which runs that must be alone queue."""
        return Overlap.QUEUE if self.overlap is _ALLOW and self.target.runs_alone else self.overlap

    @property
    def trigger_overlap(self) -> Overlap:
        """The overlap policy for triggers and deliveries, which only a stated ``skip`` drops."""
        waits = self.overlap is Overlap.SKIP and self.leaves_open("overlap")
        return Overlap.QUEUE if waits else self.applied_overlap

    @property
    def execution_overlap(self) -> Overlap:
        """The overlap policy for whole executions, which leaves out one that applies per worker."""
        return _ALLOW if self.target.overlaps_per_worker else self.applied_overlap

    @property
    def lane(self) -> int:
        """The id of the concurrency group (lane) of the job's target; the same on every node."""
        key = self.target.concurrency_key
        return 0 if key is None else lane_for_key(key)


def same_spec(first: JobSpec, other: JobSpec) -> bool:
    """Whether two job definitions are equal, treating 1, 1.0 and true as different values."""
    return (
        first == other
        and same_json(first.metadata, other.metadata)
        and same_json(first.target.to_json(), other.target.to_json())
    )


def asks_same_work(first: JobSpec, other: JobSpec) -> bool:
    """Whether two definitions have the same URL, body, command or function."""
    return same_json(first.target.work, other.target.work)


def same_json(first: object, other: object) -> bool:
    """Whether two values are equal as JSON, in which 1, 1.0 and true all differ."""
    if first != other or type(first) is not type(other):
        return False
    if not first or isinstance(first, str):
        return True
    return json.dumps(first, sort_keys=True) == json.dumps(other, sort_keys=True)


class Job(Value, frozen=True, kw_only=True, gc=False):
    """A stored job: its definition, name, status and version."""

    id: str
    namespace: str = "default"
    name: str
    spec: JobSpec
    status: JobStatus
    version: int
    """Incremented by each change of definition or status, except completion by the last fire."""
    created_at: Millis
    updated_at: Millis
    paused_version: int | None = None
    """The version at which the current pause began; runs that were requested since then may run."""
    paused_at: Millis | None = None
    """When the current pause began, if the node that paused the job recorded it."""
    paused_until: Millis | None = None
    """When the current pause ends; ``None`` if it lasts until the job is resumed."""
    skipped_fire_at: Millis | None = None
    """The last fire time that a user chose to skip. It may have passed."""

    @property
    def is_paused(self) -> bool:
        """Whether the job is paused, or was when it was retired."""
        if self.status is JobStatus.RETIRED:
            return self.paused_version is not None
        return self.status is JobStatus.PAUSED


_COMPLETED = JobStatus.COMPLETED


def mark_completed(job: Job) -> Job:
    """Return the job marked as completed.

    Completion is derived, not stored. The version stays, so ``If-Match`` works after the last fire.
    """
    return replace(job, status=_COMPLETED)
