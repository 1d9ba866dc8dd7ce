"""Response schemas and rendering for the timeline."""

from collections.abc import Callable
from functools import partial
from typing import Annotated, NotRequired

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.http.schemas import DurationText, Instant
from tocsin.api.stats.period_report import (
    ReportHeadOut,
    ReportRowOut,
    report_head_json,
    report_row_json,
)
from tocsin.domain.duration import format_duration
from tocsin.domain.executions.model import State
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.jobs.model import Job
from tocsin.domain.period_report.model import Row
from tocsin.domain.period_report.summary import Report
from tocsin.domain.stats.timeline_spans import Span
from tocsin.services.stats.timeline import Timeline
from tocsin.services.stats.timeline_monitors import UNKNOWN, MonitorRow, MonitorRows
from tocsin.services.stats.timeline_rows import TimelineRow, TimelineRows


class PastStepOut(TypedDict):
    """The number of executions with each result that ended in one time bucket of the timeline."""

    start: Instant
    succeeded: int
    failed: int
    cancelled: int
    skipped: int


class AheadStepOut(TypedDict):
    """The number of upcoming job runs in one time bucket of the timeline."""

    start: Instant
    fires: int


class FireAheadOut(TypedDict):
    """An upcoming scheduled run of a job."""

    job_id: str
    job_name: str
    fire_time: Instant


class TimelineOut(TypedDict):
    """Counts of past executions and upcoming runs per time bucket; empty buckets are omitted."""

    since: Instant
    until: Instant
    now: Instant
    step: DurationText
    past: list[PastStepOut]
    ahead: list[AheadStepOut]
    fires: Annotated[
        list[FireAheadOut],
        Field(description="The first of each job in each step; at most 1,000, the earliest."),
    ]
    complete_since: Annotated[
        Instant,
        Field(
            description="Counts are complete from here on. Earlier ones can be incomplete for a "
            "key limited by tags, which gets the newest 5,000 executions."
        ),
    ]
    complete_until: Annotated[
        Instant, Field(description="All runs before this are counted; later ones may be missing.")
    ]


class PastSpanOut(TypedDict):
    """A span of a job's timeline that covers one or more consecutive past executions."""

    since: Annotated[Instant, Field(description="The first scheduled time.")]
    until: Annotated[Instant, Field(description="Equals `since` if `count` is 1.")]
    count: int
    at_least: Annotated[bool, Field(description="There may be more than were counted.")]
    succeeded: int
    failed: int
    cancelled: int
    skipped: int
    live: int
    late: Annotated[int, Field(description="Those of `succeeded` that started late.")]
    started_at: Annotated[Instant | None, Field(description="When a single late run started.")]
    execution_id: Annotated[
        str | None, Field(description="The first execution with the worst result.")
    ]


class AheadSpanOut(TypedDict):
    """A span of a job's timeline that covers one or more consecutive upcoming runs."""

    since: Annotated[Instant, Field(description="The first scheduled time.")]
    until: Annotated[Instant, Field(description="Equals `since` if `count` is 1.")]
    count: int


class LaneOut(TypedDict):
    """The timeline of one job."""

    job_id: str
    job_name: str
    past: list[PastSpanOut]
    ahead: list[AheadSpanOut]
    report: NotRequired[ReportRowOut]
    successes_since: NotRequired[
        Annotated[Instant, Field(description="Earlier successes in the range may be deleted.")]
    ]


class OneOffLaneOut(TypedDict):
    """The past runs of the one-off jobs that share a row of the report."""

    past: list[PastSpanOut]
    report: ReportRowOut


class ReportedSpanOut(AheadSpanOut):
    """A span of a monitor's timeline that covers one or more consecutive ends of runs."""

    succeeded: int
    failed: int
    skipped: int
    unknown: int


class DownTimeOut(TypedDict):
    """A time in which a monitor was down, cut to the range."""

    since: Instant
    until: Instant


class MonitorLaneOut(TypedDict):
    """The timeline of one monitor."""

    monitor_id: str
    monitor_name: str
    past: list[ReportedSpanOut]
    ahead: list[AheadSpanOut]
    down: list[DownTimeOut]
    report: NotRequired[ReportRowOut]
    reports_since: NotRequired[
        Annotated[Instant, Field(description="Earlier reports in the range may be missing.")]
    ]


class LanesOut(TypedDict):
    """Per-job timelines for a time range, in the order of the period report and then by name."""

    since: Instant
    until: Instant
    now: Instant
    step: DurationText
    report: ReportHeadOut
    items: list[LaneOut]
    one_off: list[OneOffLaneOut]
    total: Annotated[int, Field(description="The lanes of jobs, returned or not.")]
    left_out: Annotated[
        int,
        Field(description="Jobs omitted beyond the limit of 10,000, counted up to 100,000."),
    ]
    monitors: list[MonitorLaneOut]
    monitors_total: Annotated[int, Field(description="Monitors with a lane, returned or not.")]
    monitors_left_out: Annotated[
        bool, Field(description="Whether there are more than the 1,000 that were examined.")
    ]


def timeline_json(timeline: Timeline) -> TimelineOut:
    """Render a timeline of past execution counts and upcoming runs as JSON."""
    return {
        "since": format_instant(timeline.since),
        "until": format_instant(timeline.until),
        "now": format_instant(timeline.now),
        "step": format_duration(timeline.step),
        "past": [
            {
                "start": format_instant(start),
                "succeeded": counters.succeeded,
                "failed": counters.failed,
                "cancelled": counters.cancelled,
                "skipped": counters.skipped,
            }
            for start, counters in timeline.past
        ],
        "ahead": [
            {"start": format_instant(start), "fires": count} for start, count in timeline.ahead
        ],
        "fires": [
            {
                "job_id": fire.job.id,
                "job_name": fire.job.name,
                "fire_time": format_instant(fire.fire_time),
            }
            for fire in timeline.fires
        ],
        "complete_since": format_instant(timeline.complete_since),
        "complete_until": format_instant(timeline.complete_until),
    }


def job_timelines_json(report: Report, rows: TimelineRows, monitors: MonitorRows) -> LanesOut:
    """Render the timeline of each job and monitor."""
    axis, render = rows.axis, partial(report_row_json, report=report)
    return {
        "since": format_instant(axis.since),
        "until": format_instant(axis.until),
        "now": format_instant(axis.now),
        "step": format_duration(axis.step),
        "report": report_head_json(report),
        "items": [_lane_json(own, own.job, render) for own in rows.items if own.job],
        "one_off": [
            {"past": list(map(_past_span_json, own.past)), "report": render(own.row)}
            for own in rows.items
            if own.row and not own.job
        ],
        "total": rows.total,
        "left_out": rows.left_out,
        "monitors": [_monitor_lane_json(row, render) for row in monitors.items],
        "monitors_total": monitors.total,
        "monitors_left_out": not monitors.is_complete,
    }


def _monitor_lane_json(row: MonitorRow, render: Callable[[Row], ReportRowOut]) -> MonitorLaneOut:
    lane: MonitorLaneOut = {
        "monitor_id": row.id,
        "monitor_name": row.name,
        "past": [
            {
                **_span_json(span),
                "succeeded": span.states.get(State.SUCCEEDED, 0),
                "failed": span.states.get(State.FAILED, 0),
                "skipped": span.states.get(State.SKIPPED, 0),
                "unknown": span.states.get(UNKNOWN, 0),
            }
            for span in row.past
        ],
        "ahead": [_span_json(span) for span in row.ahead],
        "down": [
            {"since": format_instant(since), "until": format_instant(until)}
            for since, until in (row.row.down if row.row else ())
        ],
    }
    if row.row:
        lane["report"] = render(row.row)
    if row.reports_since is not None:
        lane["reports_since"] = format_instant(row.reports_since)
    return lane


def _lane_json(row: TimelineRow, job: Job, render: Callable[[Row], ReportRowOut]) -> LaneOut:
    lane: LaneOut = {
        "job_id": job.id,
        "job_name": job.name,
        "past": [_past_span_json(span) for span in row.past],
        "ahead": [_span_json(span) for span in row.ahead],
    }
    if row.row:
        lane["report"] = render(row.row)
    if row.successes_since is not None:
        lane["successes_since"] = format_instant(row.successes_since)
    return lane


def _past_span_json(span: Span) -> PastSpanOut:
    states = span.states
    return {
        **_span_json(span),
        "at_least": span.at_least,
        "succeeded": states.get(State.SUCCEEDED, 0),
        "failed": states.get(State.FAILED, 0),
        "cancelled": states.get(State.CANCELLED, 0),
        "skipped": states.get(State.SKIPPED, 0),
        "live": states.get(State.PENDING, 0) + states.get(State.CLAIMED, 0),
        "late": span.late,
        "started_at": format_optional(span.started_at if span.count == 1 else None),
        "execution_id": span.execution_id,
    }


def _span_json(span: Span) -> AheadSpanOut:
    return {
        "since": format_instant(span.since),
        "until": format_instant(span.until),
        "count": span.count,
    }
