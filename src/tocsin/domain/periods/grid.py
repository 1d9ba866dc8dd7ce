"""The grid of a chain: a row for each job or monitor, and a column for each period of one job."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple, TypeAlias

from msgspec.structs import replace

from tocsin.domain.dependencies.pairing import LinkedParent, period_schedule
from tocsin.domain.executions.model import Reason
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.periods.chain_graph import Visibility, sort_parents_first, walk_chain
from tocsin.domain.periods.chains import list_spans
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import BATCH, list_periods
from tocsin.domain.periods.monitors import load_monitor_periods
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Cause, Period, Status
from tocsin.domain.schedule.nominal_times import paired_time
from tocsin.domain.schedule.previous_time import newest_at_or_before

MAX_ROWS = 50

_MOST_URGENT_FIRST = (Status.CHECK, Status.NOT_DONE, Status.IN_PROGRESS)


class Cell(NamedTuple):
    """A row's period in one column.

    If the row has several ``periods`` there, ``period`` is the one that most needs attention.
    """

    period: Period
    periods: int = 1


_Cells: TypeAlias = Sequence[Cell | None]


@dataclass(frozen=True, kw_only=True, slots=True)
class Row:
    """A job or monitor with a cell for each column; ``None`` where it has no period."""

    subject: Job | Monitor
    parent_ids: Sequence[str]
    cells: _Cells


@dataclass(frozen=True, kw_only=True, slots=True)
class Grid:
    """The columns, oldest first, and the rows, parents first."""

    job: Job
    columns: Sequence[PeriodKey]
    rows: Sequence[Row]
    more_rows: bool
    next: PeriodKey | None
    """The ``before`` that gives the next page of older columns, if there is one."""


def build_grid(
    reader: PeriodReader,
    job: Job,
    before: PeriodKey,
    limit: int,
    is_visible: Visibility,
) -> Grid:
    """Build the grid of the visible jobs and monitors that are linked to a job, nearest first."""
    page = list_periods(reader, job, 0, before, limit=limit)
    own = [Cell(period) for period in reversed(page.items)]
    columns = [cell.period.key for cell in own]
    subjects: dict[str, Job | Monitor] = {job.id: job}
    cells: dict[str, _Cells] = {job.id: own}
    more = False
    for known, subject, link in walk_chain(reader, job, is_visible, max_children=MAX_ROWS):
        if more := len(subjects) == MAX_ROWS:
            break
        subjects[subject.id] = subject
        if link is not None and isinstance(known, Job):
            cells[subject.id] = _pair_parent(reader, known, cells[known.id], link)
        elif isinstance(subject, Job):
            # If the parent has no period in a column yet, pair the child with the trigger that
            # began the column, whose period it will inherit.
            keys = [
                cell.period.key if cell else column if column.trigger_id else None
                for cell, column in zip(cells[known.id], columns, strict=True)
            ]
            cells[subject.id] = _pair_child(reader, known, keys, subject)
    rows = [
        Row(subject=subject, parent_ids=parent_ids, cells=cells[subject.id])
        for subject, parent_ids in sort_parents_first(reader, subjects)
    ]
    return Grid(job=job, columns=columns, rows=rows, more_rows=more, next=page.next)


def _pair_parent(reader: PeriodReader, child: Job, cells: _Cells, parent: LinkedParent) -> _Cells:
    """Return the parent's periods that a child's cells need."""
    subject = parent.subject
    # `walk_chain` yields only the parents that this node can read.
    assert subject is not None  # noqa: S101
    schedule = period_schedule(subject)

    def find_key(period: Period) -> PeriodKey | None:
        need = next((need for need in period.needs if need.id == parent.id), None)
        if need is not None and need.period is not None and need.since is None:
            return PeriodKey(need.period, need.trigger_id)
        if schedule is None or period.key.trigger_id:
            return None
        time = paired_time(child.spec.schedule, schedule, period.key.time)
        return None if time is None else PeriodKey(time)

    keys = [cell and find_key(cell.period) for cell in cells]
    if isinstance(subject, Job):
        periods = reader.load_periods(subject, set(filter(None, keys)), for_children=True)
        # `_fill` hides a period that has not started or is from before the parent's creation. Show
        # it anyway if the child's period is blocked by its parents.
        return [
            Cell(periods[key]) if key and _is_blocked(cell) else shown
            for key, cell, shown in zip(keys, cells, _fill(keys, periods), strict=True)
        ]
    found = load_monitor_periods(reader, parent, sorted({key.time for key in keys if key}))
    return _fill(keys, {period.key: period for period in found.values()})


def _pair_child(
    reader: PeriodReader, parent: Job | Monitor, keys: Sequence[PeriodKey | None], child: Job
) -> _Cells:
    """Return a child's periods that need some of its parent's."""
    keys = [key and key._replace(variant="") for key in keys]
    own, schedule = child.spec.schedule, period_schedule(parent)
    if schedule is not None:
        keys = [key if key and key.is_regular else None for key in keys]
    if own.is_on_demand or (schedule is not None and own == replace(schedule, jitter=own.jitter)):
        found = reader.load_periods(child, set(filter(None, keys)))
        # Before format 5, a child's run inherited only the time of its parent's trigger.
        old = {key: PeriodKey(key.time) for key in found if key.trigger_id and not found[key].runs}
        by_time = reader.load_periods(child, set(old.values()))
        return _fill(
            keys, found | {key: by_time[at] for key, at in old.items() if by_time[at].runs}
        )
    times = sorted({key.time for key in keys if key})
    if schedule is None or not times:
        return [None] * len(keys)
    spans = {
        time: (start, min(end, reader.now + 1))
        for time, (start, end) in zip(times, list_spans(own, schedule, times), strict=True)
    }
    # A child that runs more often than its parent has several periods in one column, whose times
    # form a span. Read only the newest period of each span, and the periods that are unsettled (in
    # progress, open or uncertain).
    newest = {time: newest_at_or_before(own, end - 1) or 0 for time, (_, end) in spans.items()}
    first, last = spans[times[0]][0], spans[times[-1]][1] - 1
    troubled = reader.find_keys(child, first, last, limit=BATCH, unsettled=True).keys
    wanted = {key for key in (*troubled, *map(PeriodKey, newest.values())) if key.is_regular}
    periods = sorted(reader.load_periods(child, wanted).values(), key=_urgency)

    def find_cell(time: Millis) -> Cell | None:
        start, end = spans[time]
        period = next((period for period in periods if start <= period.key.time < end), None)
        return Cell(period, max(1, own.count(start, end))) if period and _is_shown(period) else None

    return [key and find_cell(key.time) for key in keys]


def _urgency(period: Period) -> tuple[int, Millis]:
    states = _MOST_URGENT_FIRST
    return states.index(period.status) if period.status in states else len(states), -period.key.time


def _fill(keys: Sequence[PeriodKey | None], periods: Mapping[PeriodKey, Period]) -> _Cells:
    return [Cell(periods[key]) if key and _is_shown(periods[key]) else None for key in keys]


def _is_blocked(cell: Cell | None) -> bool:
    return cell is not None and cell.period.reason in {Cause.BLOCKED, Reason.UPSTREAM}


def _is_shown(period: Period) -> bool:
    return period.reason not in {Cause.NOT_STARTED, Cause.BEFORE_CREATION}
