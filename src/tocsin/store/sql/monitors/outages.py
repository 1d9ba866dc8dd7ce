"""Finds recent outages of Tocsin by their primary key, the start."""

from sqlalchemy import ColumnElement, func, select

from tocsin.domain.instant import Millis
from tocsin.store.sql.monitors.tables import outages


def outage_ended_since(since: Millis) -> ColumnElement[bool]:
    """Match the outages that ended at or after an instant.

    Outages follow one another, so of those that began earlier, only the last can match.
    """
    start = outages.c.started_at
    previous = select(start).where(start < since).order_by(start.desc()).limit(1)
    first = func.coalesce(previous.correlate(None).scalar_subquery(), 0)
    return (start >= first) & (outages.c.ended_at >= since)
