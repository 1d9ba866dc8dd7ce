"""Typed API responses.

``data`` holds the raw response, including fields unknown to this version.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields
from datetime import date, datetime
from typing import Any

from .warned import warnings_of


def parse_instant(text: str) -> datetime:
    """Parse an API timestamp, whose ``Z`` Python 3.10 does not accept."""
    return datetime.fromisoformat(text.replace("Z", "+00:00"))


def instant(text: str | None) -> datetime | None:
    """Parse an optional API timestamp."""
    return None if text is None else parse_instant(text)


class SavedJobs(dict[str, str]):
    """The result for each name of a list, such as ``created`` or ``unchanged``."""

    warnings: Sequence[str] = ()
    """The server's warnings about the batches."""


@dataclass(frozen=True, kw_only=True)
class Attempt:
    """One attempt to call a job's target; an execution has several if it is retried."""

    number: int
    started_at: datetime
    duration_ms: float
    http_status: int | None
    error_kind: str | None
    error: str | None
    response: str | None
    """The start of the response body."""
    details: Mapping[str, Any] = field(default_factory=dict, hash=False)
    """Results specific to the target kind, such as ``exception`` and ``traceback``."""

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "Attempt":
        """Build an attempt from its JSON object in an API response."""
        response = data.get("response")
        return cls(
            number=data["number"],
            started_at=parse_instant(data["started_at"]),
            duration_ms=data["duration_ms"],
            http_status=data.get("http_status"),
            error_kind=data.get("error_kind"),
            error=data.get("error"),
            response=None if response is None else response.get("excerpt"),
            details=data.get("details", {}),
        )


@dataclass(frozen=True, kw_only=True)
class Execution:
    """One run of a job, with its attempts and result."""

    id: str
    job_id: str
    job_name: str
    state: str
    """``pending``, ``claimed``, ``succeeded``, ``failed``, ``cancelled``, ``skipped``."""
    reason: str | None
    fire_time: datetime
    finished_at: datetime | None
    attempts: Sequence[Attempt]
    http_status: int | None
    duration_ms: float | None
    error: str | None
    host: str | None = None
    """Where the latest attempt ran."""
    waiting_for: str | None = None
    """The runner that a claimed execution is still waiting for."""
    parents: Sequence[Mapping[str, Any]] = ()
    """What it needs from its job's parents: each one's ``name``, ``fire_time`` and ``met``."""
    params: Mapping[str, str] = field(default_factory=dict, compare=False)
    inherited: Mapping[str, str] = field(default_factory=dict, compare=False)
    """The values that it took from the runs before it."""
    outputs: Mapping[str, str] = field(default_factory=dict, compare=False)
    """The values that it gave for its job's ``outputs``."""
    started_by: Mapping[str, str] | None = field(default=None, compare=False)
    """The ``type`` and ``name`` of the person, key or trigger URL that has requested it."""
    since: datetime | None = None
    """The value of ``{{ since }}``, if the job uses it."""
    warnings: Sequence[str] = field(default=(), compare=False)
    """The server's warnings about the request that returned this."""
    data: Mapping[str, Any] = field(repr=False, compare=False)

    @property
    def ended(self) -> bool:
        """Whether the execution has finished."""
        return self.finished_at is not None

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "Execution":
        """Build an execution from its JSON object in an API response."""
        return cls(
            id=data["id"],
            job_id=data["job_id"],
            job_name=data["job_name"],
            state=data["state"],
            reason=data.get("reason"),
            fire_time=parse_instant(data["fire_time"]),
            finished_at=instant(data.get("finished_at")),
            attempts=tuple(Attempt.of(attempt) for attempt in data.get("attempts") or ()),
            http_status=data.get("http_status"),
            duration_ms=data.get("duration_ms"),
            error=data.get("error"),
            host=data.get("latest_attempt", {}).get("host"),
            waiting_for=data.get("latest_attempt", {}).get("waiting_for"),
            parents=tuple(data.get("parents", ())),
            params=data.get("params", {}),
            inherited=data.get("inherited", {}),
            outputs=data.get("outputs", {}),
            started_by=data.get("started_by"),
            since=instant(data.get("since")),
            warnings=warnings_of(data),
            data=dict(data),
        )


@dataclass(frozen=True, kw_only=True)
class ChildBackfill:
    """The progress of a downstream job's backfill, in periods."""

    job_id: str
    job_name: str
    state: str
    total: int
    succeeded: int
    failed: int
    blocked: int
    remaining: int
    uncertain: int = 0

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "ChildBackfill":
        """Build a child's progress from its JSON object in an API response."""
        return cls(**{member.name: data[member.name] for member in fields(cls)})


@dataclass(frozen=True, kw_only=True)
class Backfill:
    """A backfill and its progress, in periods."""

    id: str
    job_id: str
    state: str
    """``running``, ``succeeded``, ``failed``, ``cancelled``."""
    total: int
    succeeded: int
    failed: int
    remaining: int
    waiting_for: str | None
    blocked: int = 0
    """The periods that did not run, because a parent had not done its own."""
    uncertain: int = 0
    """The periods that it left out because they may have succeeded; see ``repeat_uncertain``."""
    children: Sequence[ChildBackfill] = ()
    """The backfills that follow this one. ``state`` does not include them."""
    warnings: Sequence[str] = field(default=(), compare=False)
    """The server's warnings about the request that returned this."""
    data: Mapping[str, Any] = field(repr=False, compare=False)

    @property
    def ended(self) -> bool:
        """Whether the backfill starts no further run."""
        return self.state != "running"

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "Backfill":
        """Build a backfill from its JSON object in an API response."""
        names = ("id", "job_id", "state", "total", "succeeded", "failed", "remaining")
        return cls(
            **{name: data[name] for name in names},
            waiting_for=data["waiting_for"],
            blocked=data.get("blocked", 0),
            uncertain=data.get("uncertain", 0),
            children=tuple(map(ChildBackfill.of, data.get("children", ()))),
            warnings=warnings_of(data),
            data=dict(data),
        )


@dataclass(frozen=True, kw_only=True)
class BackfillPreview:
    """What a backfill would run."""

    total: int
    periods: Sequence[datetime]
    """The scheduled times of the first 100 periods."""
    uncertain: int = 0
    """The periods left out, also downstream, because they may have succeeded."""
    data: Mapping[str, Any] = field(repr=False, compare=False)

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "BackfillPreview":
        """Build a preview from its JSON object in an API response."""
        periods = tuple(map(parse_instant, data["periods"]))
        return cls(
            total=data["total"], periods=periods, uncertain=data.get("uncertain", 0), data=data
        )


@dataclass(frozen=True, kw_only=True)
class Job:
    """A job and its status."""

    id: str
    name: str
    status: str
    """``active``, ``paused``, ``completed``, ``cancelled``, ``retired``."""
    version: int
    schedule: Mapping[str, Any]
    target: Mapping[str, Any]
    tags: Sequence[str]
    next_fire_at: datetime | None
    last_execution: Execution | None
    paused_until: datetime | None = None
    skipped_fire_at: datetime | None = None
    """A fire time that will be skipped; ``next_fire_at`` is the one that runs."""
    managed_by: str | None = None
    """The runner whose file defines the job, which can then be edited only there."""
    after: Sequence[str | Mapping[str, str]] = ()
    on_failure: str | None = None
    warnings: Sequence[str] = field(default=(), compare=False)
    """The server's warnings about the request that returned this."""
    data: Mapping[str, Any] = field(repr=False, compare=False)

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "Job":
        """Build a job from its JSON object in an API response."""
        last = data.get("last_execution")
        return cls(
            id=data["id"],
            name=data["name"],
            status=data["status"],
            version=data["version"],
            schedule=data["schedule"],
            target=data["target"],
            tags=tuple(data.get("tags") or ()),
            next_fire_at=instant(data.get("next_fire_at")),
            last_execution=None if last is None else Execution.of(last),
            paused_until=instant(data.get("paused_until")),
            skipped_fire_at=instant(data.get("skipped_fire_at")),
            managed_by=data.get("managed_by"),
            after=tuple(data.get("after", ())),
            on_failure=data.get("on_failure"),
            warnings=warnings_of(data),
            data=dict(data),
        )


@dataclass(frozen=True, kw_only=True)
class Monitor:
    """A monitor and its health."""

    id: str
    name: str
    health: str
    """``new``, ``up``, ``late``, ``down``, ``unknown``, ``paused``."""
    since: datetime
    reason: str | None
    error: str | None
    due_at: datetime | None
    ping_url: str | None
    tags: Sequence[str]
    warnings: Sequence[str] = field(default=(), compare=False)
    """The server's warnings about the request that returned this."""
    data: Mapping[str, Any] = field(repr=False, compare=False)

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "Monitor":
        """Build a monitor from its JSON object in an API response."""
        return cls(
            id=data["id"],
            name=data["name"],
            health=data["health"],
            since=parse_instant(data["since"]),
            reason=data.get("reason"),
            error=data.get("error"),
            due_at=instant(data.get("due_at")),
            ping_url=data.get("ping_url"),
            tags=tuple(data.get("tags") or ()),
            warnings=warnings_of(data),
            data=dict(data),
        )


@dataclass(frozen=True, kw_only=True)
class Pool:
    """A pool's limits and current use. A limit of ``None`` does not apply."""

    name: str
    concurrency: int | None
    rate: str | None
    paused: bool = False
    held_until: datetime | None = None
    """Until when a 429 response with ``Retry-After`` holds back the pool."""
    running: int
    waiting: int
    data: Mapping[str, Any] = field(repr=False, compare=False)

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "Pool":
        """Build a pool from its JSON object in an API response."""
        return cls(
            name=data["name"],
            concurrency=data["concurrency"],
            rate=data["rate"],
            paused=data.get("paused", False),
            held_until=instant(data.get("held_until")),
            running=data["running"],
            waiting=data["waiting"],
            data=data,
        )


@dataclass(frozen=True, kw_only=True)
class Calendar:
    """The business days that schedules share."""

    name: str
    known_until: date | None
    """Later holidays may be missing."""
    data: Mapping[str, Any] = field(repr=False, compare=False)

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "Calendar":
        """Build a calendar from its JSON object in an API response."""
        until = data["known_until"]
        return cls(name=data["name"], known_until=until and date.fromisoformat(until), data=data)

    def is_open(self, day: date) -> bool:
        """Whether a date is a business day."""
        weekday = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")[day.weekday()]
        listed = (
            entry["open"] for entry in self.data["days"] if entry["date"] == f"{day:%Y-%m-%d}"
        )
        return bool(next(listed, weekday not in self.data["closed_weekdays"]))


@dataclass(frozen=True, kw_only=True)
class Incident:
    """An open or closed incident."""

    id: str
    number: int
    severity: str
    opened_at: datetime
    closed_at: datetime | None
    acknowledged_by: str | None
    subjects: Sequence[str]
    """The names of its first 50 jobs and monitors."""
    data: Mapping[str, Any] = field(repr=False, compare=False)

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "Incident":
        """Build an incident from its JSON object in an API response."""
        return cls(
            id=data["id"],
            number=data["number"],
            severity=data["severity"],
            opened_at=parse_instant(data["opened_at"]),
            closed_at=instant(data["closed_at"]),
            acknowledged_by=data["acknowledged_by"],
            subjects=tuple(subject["name"] for subject in data["subjects"]),
            data=data,
        )


@dataclass(frozen=True, kw_only=True)
class AttentionItem:
    """One thing that needs attention, such as an open incident or the undone work of a job."""

    kind: str
    """``channel``, ``incident``, ``down`` (without an incident), ``undone`` or ``paused``."""
    severity: str
    incident: int | None
    """The incident's number."""
    names: Sequence[str]
    """Up to three jobs, monitors or components, or the channel."""
    problem: str
    error: str | None
    since: datetime
    data: Mapping[str, Any] = field(repr=False, compare=False)

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "AttentionItem":
        """Build an item from its JSON object in an API response."""
        return cls(
            kind=data["kind"],
            severity=data["severity"],
            incident=data["incident"],
            names=tuple(data["names"]),
            problem=data["problem"],
            error=data["error"],
            since=parse_instant(data["since"]),
            data=data,
        )


@dataclass(frozen=True, kw_only=True)
class IncidentEvent:
    """An entry of an incident's timeline."""

    at: datetime
    kind: str
    """``opened``, ``notified``, ``acknowledged``, ``paused``, ``closed`` and others."""
    summary: str
    by: str | None
    note: str | None
    data: Mapping[str, Any] = field(repr=False, compare=False)

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "IncidentEvent":
        """Build an entry from its JSON object in an API response."""
        return cls(
            at=parse_instant(data["at"]),
            kind=data["kind"],
            summary=data["summary"],
            by=data["by"],
            note=data["note"],
            data=data,
        )


@dataclass(frozen=True, kw_only=True)
class Event:
    """An event from the server's stream."""

    id: str
    type: str
    data: Mapping[str, Any]
