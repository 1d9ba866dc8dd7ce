"""Correction of the daily reliability counts after the clock was set back."""

from msgspec.structs import replace
from sqlalchemy import Connection, delete

from tocsin.domain.instant import DAY, SECOND, Millis
from tocsin.store.sql.reliability.progress import lock_progress, save_progress
from tocsin.store.sql.reliability.tables import reliability_days, reliability_journal


def delete_future_rollups(conn: Connection, now: Millis) -> None:
    """Delete the counts of days that have not begun, and resume counting from ``now``."""
    before = lock_progress(conn)
    conn.execute(delete(reliability_days).where(reliability_days.c.day > now // DAY))
    conn.execute(delete(reliability_journal).where(reliability_journal.c.fired_at > now))
    since = before.journal_since and min(before.journal_since, now - now % SECOND)
    after = replace(before, journal_since=since, uptime_until=min(before.uptime_until, now))
    save_progress(conn, before, after)
