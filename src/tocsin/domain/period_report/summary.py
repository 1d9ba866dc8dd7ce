"""The whole report: its rows in order, the outages and pauses above them, and what is folded."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import StrEnum

from tocsin.domain.components.outages import SHORT_OUTAGE
from tocsin.domain.instant import MAX_INSTANT, MINUTE, Millis
from tocsin.domain.monitors.state import Outage
from tocsin.domain.period_report.model import Counts, Note, Row, Rows, Tally
from tocsin.domain.periods.marks import Pause

MAX_ROWS_OF_EVENT = 10
"""If more rows than this have one outage or pause as their only cause, they fold under its line."""

_SAME_PAUSE: Millis = MINUTE
"""Pauses with one note that began and ended this close together count as one bulk pause."""

_MAX_COMPARED = 100


class EventKind(StrEnum):
    """What has kept periods from running."""

    OUTAGE = "outage"
    RESTORE = "restore"
    """An outage that ended with a restore, so that there is no record of its time."""
    PAUSE = "pause"


@dataclass(slots=True, kw_only=True)
class Event:
    """An outage, or pauses that began together, with the periods that they have affected."""

    kind: EventKind
    since: Millis
    until: Millis | None
    note: str = ""
    by_rule: bool = False
    counts: Counts = field(default_factory=Counts)
    tallies: list[Tally] = field(default_factory=list)
    """One or more for each row that it has affected."""
    folded: list[Row] = field(default_factory=list)


@dataclass(frozen=True, slots=True, kw_only=True)
class Report:
    """What became of the periods in ``[since, until)``."""

    since: Millis
    until: Millis
    rows: Sequence[Row]
    """All rows, those that most need attention first."""
    shown: Sequence[Row]
    """Those that are neither ``clean`` nor folded under an event."""
    clean: Sequence[Row]
    events: Sequence[Event]
    position_of: dict[int, int]
    """By the identity of a row."""
    event_of: dict[int, Event]
    """By the identity of a tally."""
    totals: Counts
    is_partial: bool


def summarize(found: Rows, since: Millis, until: Millis, restored_at: Millis | None) -> Report:
    """Put the rows that the store has found in order, and name their common causes."""
    rows = sorted((row for row in found.rows if row.counts.due or row.down), key=_order)
    events = [*_list_outages(found, restored_at), *_group_pauses(found)]
    event_of = {id(tally): event for event in events for tally in event.tallies}
    is_partial = found.is_partial or any(row.is_partial for row in rows)
    totals, clean, others = Counts(), [], []
    for row in rows:
        totals.add(row.counts)
        if row.is_clean and not found.is_partial:
            clean.append(row)
            continue
        others.append(row)
        causes = [event_of.get(id(tally)) for tally in row.tallies.values()]
        if causes and causes[0] and not row.down and all(own is causes[0] for own in causes):
            causes[0].folded.append(row)
    for event in events:
        for tally in event.tallies:
            event.counts.add(tally.counts)
        if len(event.folded) <= MAX_ROWS_OF_EVENT:
            event.folded.clear()
    folded = {id(row) for event in events for row in event.folded}
    return Report(
        since=since,
        until=until,
        rows=rows,
        shown=[row for row in others if id(row) not in folded],
        clean=clean,
        events=sorted(events, key=lambda event: event.since),
        position_of={id(row): position for position, row in enumerate(rows)},
        event_of=event_of,
        totals=totals,
        is_partial=is_partial,
    )


def _order(row: Row) -> tuple[int, bool, str]:
    """Put listed work first, then other failures, late runs, what else is unusual, and the rest."""
    counts = row.counts
    is_overdue = any(why.kind is Note.OVERDUE for why in row.tallies)
    has_failed = counts.not_done or counts.check > counts.no_record or row.down or is_overdue
    facts = row.listed, has_failed, counts.late, not row.is_clean, True
    return next(rank for rank, fact in enumerate(facts) if fact), row.subject is None, row.name


def _list_outages(found: Rows, restored_at: Millis | None) -> list[Event]:
    """List the outages that were long, or that have affected a period."""
    tallies = defaultdict(list)
    for row in found.rows:
        for why, tally in row.tallies.items():
            if isinstance(why.stop, Outage):
                tallies[why.stop].append(tally)
    return [
        Event(
            kind=EventKind.RESTORE if is_restore else EventKind.OUTAGE,
            since=outage.start,
            until=outage.end,
            tallies=tallies[outage],
        )
        for outage in found.outages
        for is_restore in [outage.start <= (restored_at or 0) <= outage.end]
        if tallies[outage] or is_restore or outage.end - outage.start >= SHORT_OUTAGE
    ]


def _group_pauses(found: Rows) -> list[Event]:
    paused = [
        (why.stop, tally)
        for row in found.rows
        for why, tally in row.tallies.items()
        if isinstance(why.stop, Pause)
    ]
    events: list[Event] = []
    for pause, tally in sorted(paused, key=lambda pair: pair[0].began_at):
        note = "" if pause.by_rule else found.notes.get((tally.subject.id, pause.began_at), "")
        first = bisect_left(events, pause.began_at - _SAME_PAUSE, key=lambda own: own.since)
        recent = events[max(first, len(events) - _MAX_COMPARED) :]
        event = next((own for own in recent if _is_same_pause(own, pause, note)), None)
        if event is None:
            since, until, by_rule = pause.began_at, pause.ended_at, pause.by_rule
            event = Event(
                kind=EventKind.PAUSE, since=since, until=until, note=note, by_rule=by_rule
            )
            events.append(event)
        event.tallies.append(tally)
    return events


def _is_same_pause(event: Event, pause: Pause, note: str) -> bool:
    apart = abs((event.until or MAX_INSTANT) - (pause.ended_at or MAX_INSTANT))
    return (event.note, event.by_rule) == (note, pause.by_rule) and apart <= _SAME_PAUSE
