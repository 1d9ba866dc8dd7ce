"""Add and read the rows of an aged installation."""

from dataclasses import replace

from sqlalchemy import select

from tests.support import build
from tocsin.domain.executions.model import close_execution


async def insert(api, table, rows):
    def write(conn):
        conn.execute(table.insert(), rows)
        if conn.dialect.name == "postgresql":
            conn.exec_driver_sql(f"ANALYZE {table.name}")
            # A vacuum between two measurements would change the order of a plan's conditions.
            conn.exec_driver_sql(f"ALTER TABLE {table.name} SET (autovacuum_enabled = off)")

    await api.store._db.write(write)


async def first_row(api, table, **values):
    query = select(table).filter_by(**values)
    return await api.store._db.read(lambda conn: conn.execute(query).first()._asdict())


async def add_ended(api, job_id, times, state, reason=None, *, after=1, **fields):
    job = (await api.store.get_jobs([job_id]))[job_id]
    rows = [close_execution(build.execution(job, at), state, reason, at + after) for at in times]
    rows = [replace(row, **fields) for row in rows]
    await api.store._db.write(lambda conn: api.store._statements.insert_executions(conn, rows))
    return rows
