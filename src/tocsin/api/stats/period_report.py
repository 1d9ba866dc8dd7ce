"""The route of the period report, and its JSON."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict
from typing import Annotated, Literal, cast

from fastapi import FastAPI, Query, Request, Response
from pydantic import BaseModel, Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.paging import decode_cursor, encode_cursor
from tocsin.api.http.parameters import CursorText, Limit, SearchText, Tags
from tocsin.api.http.responses import json_response
from tocsin.api.http.schemas import Instant
from tocsin.domain.access.permissions import Action
from tocsin.domain.duration import parse_duration
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import (
    DAY,
    MINUTE,
    Millis,
    format_instant,
    format_optional,
    parse_instant,
)
from tocsin.domain.jobs.model import Job
from tocsin.domain.period_report.model import Counts, Row
from tocsin.domain.period_report.summary import Event, EventKind, Report
from tocsin.domain.wording.period_report import (
    describe_counts,
    describe_trouble,
    describe_why,
    name_row,
    name_subjects,
)

MAX_AGE: Millis = 400 * DAY
MAX_EVENTS = 100

_Bound = Annotated[str, Field(max_length=64, examples=["63h"])]


class ReportParameters(BaseModel):
    """Query parameters of the period report."""

    since: Annotated[_Bound, Field(description="Included: an instant, or a duration ago.")] = "24h"
    until: Annotated[_Bound | None, Field(description="Excluded; by default now.")] = None
    tag: Tags = []
    text: SearchText = None
    job: Annotated[str | None, Field(max_length=200, description="Only this job.")] = None
    all: Annotated[bool, Field(description="Also list the rows that are folded.")] = False
    limit: Limit = 100
    cursor: CursorText = None


class CountsOut(TypedDict):
    """Periods by their present status."""

    due: int
    done: int
    late: Annotated[int, Field(description="Those of `done` that started late, or were repaired.")]
    not_done: int
    check: int
    no_record: Annotated[int, Field(description="Those of `check` whose history has expired.")]
    skipped: int
    in_progress: int


class WhyOut(TypedDict):
    """The most frequent reason in a row, with its first period."""

    reason: Annotated[
        str, Field(description="`outage`, `late`, `repaired`, `overdue`, or a period's `reason`.")
    ]
    text: str
    periods: int
    fire_time: Instant
    started_at: Annotated[Instant | None, Field(description="Set if its run started late.")]
    name: Annotated[str, Field(description="That period's job or monitor.")]
    timezone: str


class ReportRowOut(CountsOut):
    """The periods of a job or monitor, or of the one-off jobs that share their first tag."""

    kind: Literal["job", "monitor", "one_off_jobs"]
    id: str | None
    name: str
    listed: Annotated[int, Field(description="How many are on the list of undone work.")]
    down_ms: Annotated[int, Field(description="For how long a monitor was down.")]
    at_least: Annotated[bool, Field(description="Whether its older periods were not read.")]
    outgrows_interval: Annotated[
        bool, Field(description="It is a poll without `overlap` that skipped most of its times.")
    ]
    why: WhyOut | None
    position: Annotated[int, Field(description="Its place among all rows, from 0.")]


class ReportEventOut(CountsOut):
    """An outage or a pause, with the periods that it has affected."""

    kind: EventKind
    since: Instant
    until: Instant | None
    note: str | None
    by_rule: Annotated[bool, Field(description="Whether an alert rule began the pause.")]
    names: Annotated[str, Field(description="The first of the jobs and monitors, in words.")]
    effect: Annotated[str, Field(description="The counts in words.")]
    folded: Annotated[int, Field(description="The rows with only this cause that are left out.")]


class CleanOut(TypedDict):
    """The rows whose every period was done on time, or has only just become due."""

    rows: int
    done: int
    in_progress: int


class ReportHeadOut(TypedDict):
    """What the period report says about all its rows."""

    since: Instant
    until: Instant
    totals: CountsOut
    at_least: Annotated[bool, Field(description="Whether a limit has left periods uncounted.")]
    trouble: Annotated[str | None, Field(description="What went wrong, in one clause.")]
    events: Annotated[list[ReportEventOut], Field(description=f"The newest {MAX_EVENTS}.")]
    clean: CleanOut


class PeriodReportOut(ReportHeadOut):
    """A page of the period report: listed work first, then other failures and late runs."""

    items: list[ReportRowOut]
    next_cursor: str | None


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the route of the period report."""

    @app.get(
        "/api/v1/timeline/report",
        summary="Report what ran in a range, what did not, and why",
        description="It counts the periods that were due, in their present states. A large report "
        "can be up to 30 seconds old.",
        responses=response_docs(200, PeriodReportOut, "A page of rows, and the totals", 404),
    )
    @requires(Action.READ)
    async def get_period_report(
        query: Annotated[ReportParameters, Query()], request: Request
    ) -> Response:
        now, scope, services = context.now(), get_caller_scope(request), context.services
        since = _read_bound(query.since, "since", now)
        until = now + 1 if query.until is None else _read_bound(query.until, "until", now)
        if not now - MAX_AGE - MINUTE <= since <= now:
            raise InvalidInput.of(
                "since", "must be in the past, by at most 400 days", "out_of_range"
            )
        if until <= since:
            raise InvalidInput.of("until", "must be after since", "out_of_range")
        first, *_ = decode_cursor(query.cursor, "report") or (0,)
        if not isinstance(first, int) or first < 0:
            raise InvalidInput.of("cursor", "must be the next_cursor of an earlier page")
        job_id = query.job and await services.jobs.with_scope(scope).resolve_id(query.job)
        report = await services.period_report.with_scope(scope).get(
            since,
            until,
            tags=query.tag,
            text=query.text,
            job_id=job_id,
            asked=(query.since, query.until),
        )
        rows, end = report.rows if query.all else report.shown, first + query.limit
        page: PeriodReportOut = {
            **report_head_json(report),
            "items": [report_row_json(row, report) for row in rows[first:end]],
            "next_cursor": encode_cursor((end,) if end < len(rows) else None, "report"),
        }
        return json_response(page)


def _read_bound(text: str, field: str, now: Millis) -> Millis:
    with suppress(ValueError):
        return now - parse_duration(text)
    try:
        return parse_instant(text)
    except ValueError:
        message = "must be a duration such as 63h, or an instant such as 2026-12-24T18:00:00Z"
        raise InvalidInput.of(field, message) from None


def report_head_json(report: Report) -> ReportHeadOut:
    """Render a report without its rows."""
    clean: Sequence[Counts] = [row.counts for row in report.clean]
    return {
        "since": format_instant(report.since),
        "until": format_instant(report.until),
        "totals": _counts_json(report.totals),
        "at_least": report.is_partial,
        "trouble": describe_trouble(report),
        "events": [_event_json(event) for event in report.events[-MAX_EVENTS:]],
        "clean": {
            "rows": len(clean),
            "done": sum(counts.done for counts in clean),
            "in_progress": sum(counts.in_progress for counts in clean),
        },
    }


def report_row_json(row: Row, report: Report) -> ReportRowOut:
    """Render a row of a report."""
    subject, why, position = row.subject, None, report.position_of[id(row)]
    if found := row.main_reason:
        reason, tally = found
        schedule = tally.subject.spec.schedule
        why = WhyOut(
            reason=reason.kind.value,
            text=describe_why(reason, tally, report.event_of.get(id(tally))),
            periods=tally.counts.due,
            fire_time=format_instant(tally.time),
            started_at=format_optional(tally.example.started_at),
            name=tally.subject.name,
            timezone=schedule.timezone if schedule else "UTC",
        )
    return {
        "kind": "job" if isinstance(subject, Job) else "monitor" if subject else "one_off_jobs",
        "id": subject.id if subject else None,
        "name": name_row(row),
        **_counts_json(row.counts),
        "position": position,
        "listed": row.listed,
        "down_ms": sum(until - since for since, until in row.down),
        "at_least": row.is_partial,
        "outgrows_interval": row.outgrows_interval,
        "why": why,
    }


def _event_json(event: Event) -> ReportEventOut:
    return {
        "kind": event.kind,
        "since": format_instant(event.since),
        "until": format_optional(event.until),
        "note": event.note or None,
        "by_rule": event.by_rule,
        "names": name_subjects(event),
        "effect": describe_counts(event.counts),
        "folded": len(event.folded),
        **_counts_json(event.counts),
    }


def _counts_json(counts: Counts) -> CountsOut:
    fields = {name: value for name, value in asdict(counts).items() if name != "just_due"}
    return cast("CountsOut", {"due": counts.due, **fields})
