"""Typed API responses about periods, repairs and chains. ``data`` holds the raw response."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import Any

from .models import parse_instant
from .warned import warnings_of


@dataclass(frozen=True, kw_only=True)
class Period:
    """One piece of a job's work, and whether it has been done."""

    fire_time: datetime
    nominal_time: datetime
    """The time before a calendar moved it."""
    trigger_id: str | None
    """The execution of the trigger that began it; ``None`` for a scheduled period."""
    custom: bool
    """Whether it has its own body or parameters."""
    params: Mapping[str, str] = field(compare=False)
    state: str
    """``in_progress``, ``done``, ``uncertain``, ``open``, ``waived``, ``unknown``, ``dropped``."""
    reason: str
    description: str
    """The reason as a sentence."""
    execution_ids: Sequence[str]
    """Its newest executions, newest first."""
    data: Mapping[str, Any] = field(repr=False, compare=False)

    @property
    def id(self) -> str:
        """What names it in a mark or a repair of its job."""
        return str(self.data["id"])

    @property
    def status(self) -> str:
        """``in_progress``, ``done``, ``skipped``, ``check`` or ``not_done``."""
        return str(self.data["status"])

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "Period":
        """Build a period from its JSON object in an API response."""
        names = ("trigger_id", "custom", "state", "reason", "description")
        return cls(
            **{name: data[name] for name in names},
            fire_time=parse_instant(data["fire_time"]),
            nominal_time=parse_instant(data["nominal_time"]),
            params=data["params"] or {},
            execution_ids=tuple(run["id"] for run in data["executions"]),
            data=data,
        )


@dataclass(frozen=True, kw_only=True)
class Entry:
    """A period with its job, as on the list of undone work."""

    job_id: str
    job_name: str
    period: Period

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "Entry":
        """Build an entry from its JSON object in an API response."""
        period = Period.of(data["period"])
        return cls(job_id=data["job_id"], job_name=data["job_name"], period=period)


@dataclass(frozen=True, kw_only=True)
class GridRow:
    """A job or monitor in the grid of a chain."""

    kind: str
    """``job`` or ``monitor``."""
    id: str
    name: str
    parent_ids: Sequence[str]
    cells: Sequence[Period | None]
    """Its period in each column. Of several, it is the one that most needs attention."""

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "GridRow":
        """Build a row from its JSON object in an API response."""
        return cls(
            kind=data["kind"],
            id=data["id"],
            name=data["name"],
            parent_ids=tuple(data["parents"]),
            cells=tuple(cell and Period.of(cell) for cell in data["cells"]),
        )


@dataclass(frozen=True, kw_only=True)
class PeriodGrid:
    """The jobs and monitors that are linked to a job, by that job's periods."""

    columns: Sequence[datetime]
    """Oldest first."""
    rows: Sequence[GridRow]
    """Parents first."""
    more_jobs: bool
    """Whether distant jobs are left out."""
    next_cursor: str | None
    """The ``cursor`` for older periods."""
    data: Mapping[str, Any] = field(repr=False, compare=False)

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "PeriodGrid":
        """Build a grid from its JSON object in an API response."""
        return cls(
            columns=tuple(parse_instant(key["fire_time"]) for key in data["columns"]),
            rows=tuple(map(GridRow.of, data["rows"])),
            more_jobs=data["more_jobs"],
            next_cursor=data["next_cursor"],
            data=data,
        )


@dataclass(frozen=True, kw_only=True)
class RepairStep:
    """The periods of one job that a repair runs, or awaits if they are in progress."""

    job_id: str
    job_name: str
    total: int
    periods: Sequence[Period]
    """The oldest 100."""
    backfill_id: str | None
    """``None`` in a preview."""

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "RepairStep":
        """Build a step from its JSON object in an API response."""
        names = ("job_id", "job_name", "total", "backfill_id")
        periods = tuple(map(Period.of, data["periods"]))
        return cls(**{name: data[name] for name in names}, periods=periods)


@dataclass(frozen=True, kw_only=True)
class RemainingPeriod:
    """A period that a repair leaves to a user's decision."""

    job_id: str
    job_name: str
    period: Period
    advice: str

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "RemainingPeriod":
        """Build a remaining period from its JSON object in an API response."""
        names = ("job_id", "job_name", "advice")
        return cls(**{name: data[name] for name in names}, period=Period.of(data["period"]))


@dataclass(frozen=True, kw_only=True)
class Repair:
    """What a repair runs, and what it leaves."""

    total: int
    """The periods of all steps."""
    steps: Sequence[RepairStep]
    """Parents first."""
    remaining_total: int
    remaining: Sequence[RemainingPeriod]
    """The first 1,000."""
    more: bool
    """Whether a limit has left open periods to another repair."""
    other_entries: Sequence[Entry] = ()
    """The chain's further undone work, which runs only if it is selected."""
    under_way: Sequence[Entry] = ()
    """The missing work that a run is already trying again."""
    warnings: Sequence[str] = field(default=(), compare=False)
    """The server's warnings about the request that returned this."""
    data: Mapping[str, Any] = field(repr=False, compare=False)

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "Repair":
        """Build a repair from its JSON object in an API response."""
        return cls(
            total=data["total"],
            steps=tuple(map(RepairStep.of, data["steps"])),
            remaining_total=data["remaining_total"],
            remaining=tuple(map(RemainingPeriod.of, data["remaining"])),
            more=data["more"],
            other_entries=tuple(map(Entry.of, data.get("other_entries", ()))),
            under_way=tuple(map(Entry.of, data.get("under_way", ()))),
            warnings=warnings_of(data),
            data=dict(data),
        )


@dataclass(frozen=True, kw_only=True)
class ChainStep:
    """How far one job of a triggered chain has come."""

    job_id: str
    job_name: str
    status: str
    """``in_progress``, ``done``, ``skipped``, ``check`` or ``not_done``."""
    execution_id: str | None
    cause: str | None
    """Why it is not done, once it has ended."""
    handles: str | None
    """For a failure handler, the name of the job that has failed."""
    result: str | None = None
    """``succeeded``, ``failed``, ``skipped``, or ``waiting`` for somebody to act."""


@dataclass(frozen=True, kw_only=True)
class ChainProgress:
    """How far a job's period and the work after it have come."""

    fire_time: datetime
    finished: bool
    """Whether nothing can advance any more."""
    done: bool
    """Whether all the work is done."""
    jobs: Sequence[ChainStep]
    not_awaited: Sequence[str]
    """The later jobs that run at other times, or that other parents start."""
    warnings: Sequence[str] = field(default=(), compare=False)
    """The server's warnings about the request that returned this."""
    data: Mapping[str, Any] = field(repr=False, compare=False)

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "ChainProgress":
        """Build a chain's progress from its JSON object in an API response."""
        names = [member.name for member in fields(ChainStep)]
        return cls(
            fire_time=parse_instant(data["fire_time"]),
            finished=data["finished"],
            done=data["done"],
            jobs=tuple(ChainStep(**{name: step[name] for name in names}) for step in data["jobs"]),
            not_awaited=tuple(data["not_awaited"]),
            warnings=warnings_of(data),
            data=dict(data),
        )


@dataclass(frozen=True, kw_only=True)
class PeriodCounts:
    """Periods by their present status."""

    due: int
    done: int
    late: int
    """Those of ``done`` that started late, or needed a repair."""
    not_done: int
    check: int
    skipped: int
    in_progress: int

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "PeriodCounts":
        """Build it from the API's JSON."""
        return cls(**{own.name: data[own.name] for own in fields(cls)})


@dataclass(frozen=True, kw_only=True)
class ReportRow:
    """The periods of a job or monitor, or of the one-off jobs that share a tag."""

    kind: str
    """``job``, ``monitor`` or ``one_off_jobs``."""
    name: str
    counts: PeriodCounts
    why: str | None
    """The most frequent reason, in words."""
    data: Mapping[str, Any] = field(repr=False, compare=False)


@dataclass(frozen=True, kw_only=True)
class PeriodReport:
    """What was due in a range, what became of it, and why."""

    totals: PeriodCounts
    at_least: bool
    """Whether a limit has left periods uncounted."""
    trouble: str | None
    """What went wrong, in one clause."""
    rows: Sequence[ReportRow]
    data: Mapping[str, Any] = field(repr=False, compare=False)
    """Its ``events`` are the outages and pauses."""

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> "PeriodReport":
        """Build it from the API's JSON."""
        rows = [
            ReportRow(
                kind=row["kind"],
                name=row["name"],
                counts=PeriodCounts.of(row),
                why=row["why"] and row["why"]["text"],
                data=row,
            )
            for row in data["items"]
        ]
        totals, trouble = PeriodCounts.of(data["totals"]), data["trouble"]
        return cls(totals=totals, at_least=data["at_least"], trouble=trouble, rows=rows, data=data)
