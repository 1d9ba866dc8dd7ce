"""Queries for the recorded outages of Tocsin: times in which no node could receive reports."""

from sqlalchemy import ColumnElement, Connection, Executable, func, select

from tocsin.domain.alerts.detection.job_deadlines import grace_after_outage
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import SHORTEST_OUTAGE
from tocsin.domain.monitors.state import Outage
from tocsin.store.port.monitors import LAST_AVAILABLE_AT
from tocsin.store.sql.common.metadata_keys import get_metadata
from tocsin.store.sql.monitors.tables import outages

_LAST_OUTAGES = select(outages).order_by(outages.c.started_at.desc()).limit(2)


_OUTAGES = select(outages).order_by(outages.c.started_at.desc()).limit(100)


def outage_ended_since(since: Millis) -> ColumnElement[bool]:
    """Match the outages that ended at or after an instant.

    Outages follow one another, so of those that began earlier, only the last can match.
    """
    start = outages.c.started_at
    previous = select(start).where(start < since).order_by(start.desc()).limit(1)
    first = func.coalesce(previous.correlate(None).scalar_subquery(), 0)
    return (start >= first) & (outages.c.ended_at >= since)


def has_caught_up_after_outage(conn: Connection, now: Millis) -> bool:
    """Return whether the nodes have had time to start the runs that an outage delayed."""
    running_at = get_metadata(conn, LAST_AVAILABLE_AT)
    if running_at is None or now - int(running_at) > SHORTEST_OUTAGE:
        # No node has recorded lately that it is running, so an outage has just ended and has no row
        # yet.
        return False
    recent = [Outage(start=start, end=end) for start, end in conn.execute(_LAST_OUTAGES)]
    return not recent or abs(now - recent[0].end) >= grace_after_outage(*recent)


def load_outages_since(
    conn: Connection, since: Millis, until: Millis | None = None
) -> list[Outage]:
    """Load the outages that ended since an instant, and began by ``until``, oldest first."""
    began = () if until is None else (outages.c.started_at <= until,)
    return load_outages(conn, _OUTAGES.where(outage_ended_since(since), *began).limit(10_000))[::-1]


def load_outages(conn: Connection, which: Executable = _OUTAGES) -> list[Outage]:
    """Load outages of Tocsin; by default the last 100."""
    return [Outage(start=row.started_at, end=row.ended_at) for row in conn.execute(which)]
