"""The requests and responses about periods, and their rendering."""

from typing import TYPE_CHECKING, Annotated, Literal, NotRequired

from pydantic import BaseModel, Field
from typing_extensions import TypedDict

from tocsin.api.http.parameters import CursorText, Limit
from tocsin.api.http.schemas import Instant, NamesParents
from tocsin.domain.alerts.incident import awaited_json
from tocsin.domain.dependencies.model import as_awaited
from tocsin.domain.executions.model import Reason, State, TriggerKind
from tocsin.domain.executions.run_context import NO_CONTEXT
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.jobs.model import Job, Track
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.periods.descriptions import describe_period
from tocsin.domain.periods.grid import Cell, Grid, Row
from tocsin.domain.periods.state import Cause, Period, PeriodState, Status
from tocsin.domain.periods.tracking import Entry, find_recorded_extra
from tocsin.domain.schedule.nominal_times import nominal_time
from tocsin.domain.wording.runs import RUN_WORDS
from tocsin.services.common.local_times import FORMS
from tocsin.services.periods.service import WorkSummary

MAX_RUNS = 20
MAX_COLUMNS = 200

_Bound = Annotated[str | None, Field(max_length=64, examples=["2026-12-01"])]
if TYPE_CHECKING:
    _StateOrStatus = str
else:
    _StateOrStatus = Literal[tuple(member.value for member in (*PeriodState, *Status))]


class PeriodFilter(BaseModel):
    """Query parameters of a job's periods."""

    start: Annotated[
        _Bound, Field(alias="from", description=f"Included: {FORMS}, in the job's time zone.")
    ] = None
    to: Annotated[_Bound, Field(description="Included too; by default now.")] = None
    state: Annotated[
        list[_StateOrStatus],
        Field(max_length=20, description="Its `state` or `status` is one of these."),
    ] = []
    limit: Limit = 100
    cursor: CursorText = None


class GridQuery(BaseModel):
    """Query parameters of a chain's grid."""

    limit: Annotated[int, Field(ge=1, le=MAX_COLUMNS, description="The number of columns.")] = 60
    cursor: CursorText = None


class PeriodRunOut(TypedDict):
    """An execution that belongs to a period, or that did it through a window or as a standby."""

    id: str
    trigger: TriggerKind
    repair: Annotated[bool, Field(description="Whether it is a backfill run of a repair.")]
    state: State
    reason: Reason | None
    reason_label: Annotated[str | None, Field(description="`reason` in words.")]
    finished_at: Instant | None


class PeriodMarkOut(TypedDict):
    """Who has marked a period as done or skipped, and why."""

    by: str
    at: Instant
    note: str | None


class JobPeriodOut(NamesParents):
    """One piece of a job's work, and whether it has been done."""

    id: Annotated[str, Field(description="Names the period in a mark or a repair of its job.")]
    fire_time: Instant
    nominal_time: Annotated[Instant, Field(description="The time before a calendar moved it.")]
    trigger_id: Annotated[
        str | None,
        Field(description="The execution of the trigger that began it, here or in a parent."),
    ]
    custom: Annotated[bool, Field(description="Whether it has its own body or parameters.")]
    extra: Annotated[bool, Field(description="Whether it is a scheduled job's plain trigger.")]
    params: Annotated[dict[str, str] | None, Field(description="Those of a custom period.")]
    status: Annotated[Status, Field(description="What `state` and `reason` mean for a person.")]
    mark: PeriodMarkOut | None
    owed: NotRequired[
        Annotated[bool, Field(description="Present if it fell into a pause, and is to be decided.")]
    ]
    former_timezone: NotRequired[
        Annotated[str, Field(description="The zone of its date, if the job has another one now.")]
    ]
    state: PeriodState
    reason: Cause | Reason
    description: Annotated[str, Field(description="The reason as a sentence.")]
    executions: Annotated[list[PeriodRunOut], Field(description=f"The newest {MAX_RUNS}.")]


class PeriodOfJobOut(TypedDict):
    """A period with its job."""

    job_id: str
    job_name: str
    timezone: str
    period: JobPeriodOut


class EditPreviewOut(TypedDict):
    """What an edit would do to a job's work."""

    warnings: list[str]
    repeated_time: Annotated[
        str | None,
        Field(
            description="The run that repeats work. Mark it as skipped after saving. If the saved "
            "job has it as `skipped_fire_at`, it starts only if you undo that skip."
        ),
    ]


class WorkSummaryOut(TypedDict):
    """How a job is tracked, and its latest period."""

    track: Annotated[Track, Field(description="The job's `track`, or else `default_track`.")]
    default_track: Annotated[Track, Field(description="What the rest of its definition implies.")]
    tracks_schedule: Annotated[
        bool, Field(description="Whether it lists each scheduled time, also those in a pause.")
    ]
    latest: JobPeriodOut | None
    lacks_parent: Annotated[bool, Field(description="Whether that needs a repair of a parent.")]
    undone: Annotated[int, Field(description="Its entries on the list of undone work.")]
    repeated_time: Annotated[
        str | None,
        Field(description="Its next time, if an edit of the schedule has made that repeat work."),
    ]
    timezone: str


class PeriodList(TypedDict):
    """A page of a job's periods, newest first. It may be short although more follow."""

    items: list[JobPeriodOut]
    next_cursor: str | None
    timezone: Annotated[str, Field(description="That of the job.")]


class GridColumnOut(TypedDict):
    """A period of the job whose grid this is."""

    fire_time: Instant
    trigger_id: str | None


class GridCellOut(JobPeriodOut):
    """A row's period in one column. Of several, it is the one that most needs attention."""

    count: Annotated[int, Field(description="The row's periods in this column.")]


class GridRowOut(TypedDict):
    """A job or monitor of the chain."""

    kind: Literal["job", "monitor"]
    id: str
    name: str
    paused: bool
    parents: Annotated[list[str], Field(description="The ids of other rows.")]
    cells: Annotated[list[GridCellOut | None], Field(description="One for each column.")]


class GridOut(TypedDict):
    """The jobs and monitors that are linked to a job, by that job's periods."""

    timezone: str
    columns: Annotated[list[GridColumnOut], Field(description="Oldest first.")]
    rows: Annotated[list[GridRowOut], Field(description="Parents first.")]
    more_jobs: Annotated[bool, Field(description="Whether distant ones are left out.")]
    next_cursor: Annotated[str | None, Field(description="Leads to older periods.")]


def period_json(subject: Job | Monitor, period: Period) -> JobPeriodOut:
    """Render a period of a job or monitor."""
    key, runs, schedule = period.key, period.runs, subject.spec.schedule
    first = runs[-1] if runs else None
    is_custom = first is not None and first.is_custom and not key.is_regular
    if period.decided_by is not None and period.decided_by not in runs:
        runs = [period.decided_by, *runs]
    if first is not None:
        nominal = (
            (first.context or NO_CONTEXT).nominal_time if first.logical_time == key.time else None
        )
    else:
        nominal = None if schedule is None else nominal_time(schedule, key.time)
    mark = period.mark if period.is_marked else None
    rendered: JobPeriodOut = {
        "id": key.id,
        "fire_time": format_instant(key.time),
        "nominal_time": format_instant(nominal or key.time),
        "trigger_id": key.trigger_id or None,
        "custom": is_custom,
        "extra": bool(find_recorded_extra(period)),
        "params": (first.context or NO_CONTEXT).params if first and is_custom else None,
        "status": period.status,
        "mark": None
        if mark is None
        else {"by": mark.by, "at": format_instant(mark.at), "note": mark.note},
        "state": period.state,
        "reason": period.reason,
        "description": describe_period(period),
        "executions": [
            {
                "id": run.id,
                "trigger": run.trigger,
                "repair": run.is_repair,
                "state": run.state,
                "reason": run.reason,
                "reason_label": RUN_WORDS[run.reason].label if run.reason else None,
                "finished_at": format_optional(run.finished_at),
            }
            for run in runs[:MAX_RUNS]
        ],
    }
    if unmet := period.unmet:
        rendered["awaited"] = awaited_json(as_awaited(unmet))["awaited"]
    if period.owed_since is not None and not period.may_be_done:
        rendered["owed"] = True
    if period.former_timezone:
        rendered["former_timezone"] = period.former_timezone
    return rendered


def entry_json(entry: Entry) -> PeriodOfJobOut:
    """Render a period with its job."""
    job, period = entry
    return {
        "job_id": job.id,
        "job_name": job.name,
        "timezone": job.spec.schedule.timezone,
        "period": period_json(job, period),
    }


def summary_json(summary: WorkSummary) -> WorkSummaryOut:
    """Render how a job is tracked, and its latest period."""
    job, latest = summary.job, summary.latest
    return {
        "track": summary.track,
        "default_track": summary.default_track,
        "tracks_schedule": summary.tracks_schedule,
        "latest": None if latest is None else period_json(job, latest),
        "lacks_parent": summary.lacks_parent,
        "undone": summary.entries,
        "repeated_time": format_optional(summary.repeated_time),
        "timezone": job.spec.schedule.timezone,
    }


def grid_json(grid: Grid, next_cursor: str | None) -> GridOut:
    """Render the grid of a chain."""
    return {
        "timezone": grid.job.spec.schedule.timezone,
        "columns": [
            {"fire_time": format_instant(key.time), "trigger_id": key.trigger_id or None}
            for key in grid.columns
        ],
        "rows": list(map(_row_json, grid.rows)),
        "more_jobs": grid.more_rows,
        "next_cursor": next_cursor,
    }


def _row_json(row: Row) -> GridRowOut:
    subject = row.subject

    def cell_json(cell: Cell) -> GridCellOut:
        return {**period_json(subject, cell.period), "count": cell.periods}

    return {
        "kind": "job" if isinstance(subject, Job) else "monitor",
        "id": subject.id,
        "name": subject.name,
        "paused": isinstance(subject, Job) and subject.is_paused,
        "parents": list(row.parent_ids),
        "cells": [cell and cell_json(cell) for cell in row.cells],
    }
