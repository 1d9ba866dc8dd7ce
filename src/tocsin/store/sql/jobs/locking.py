"""Locking jobs, so that claims, retries and backfills add no run to them."""

from collections.abc import Sequence

from sqlalchemy import select

from tocsin.domain.jobs.model import Job
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.jobs.tables import jobs, timers


def lock_jobs_and_runs(tx: Transaction, ids: Sequence[str]) -> list[Job]:
    """Lock jobs with their timers and unfinished runs, and return those that can be read."""
    for column in (timers.c.job_id, jobs.c.id):
        tx.conn.execute(select(column).where(column.in_(ids)).order_by(column).with_for_update())
    tx.statements.lock_unfinished(tx.conn, ids)
    return list(load_jobs(tx.conn, tx.cache, ids).values())
