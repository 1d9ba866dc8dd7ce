"""Long transactions that hold locks on Tocsin's tables, and so hold up a migration.

A migration that did not get its locks watches these instead of queueing again, because every later
request for the table would wait behind it.
"""

import time
from collections.abc import Iterable

from sqlalchemy import Connection

from tocsin.domain.doctor_findings import Finding
from tocsin.domain.duration import format_duration
from tocsin.store.migrations.foreign_tables import list_names
from tocsin.store.postgres.checks import OWN_TABLES, table_parameters
from tocsin.store.postgres.statements import raw_connection

LONG_TRANSACTION = 1.0
"""Seconds from which a transaction is a blocker. Those of nodes are shorter."""

# The text of a query is left out, because it may hold secrets.
_HOLDERS = f"""{OWN_TABLES}
    SELECT virtualtransaction, l.pid, usename, application_name, host(client_addr), state,
        extract(epoch FROM clock_timestamp() - xact_start)::int,
        array_agg(DISTINCT coalesce(pg_partition_root(relation), relation)::regclass::text)
    FROM pg_locks l LEFT JOIN pg_stat_activity USING (pid)
    WHERE granted AND l.pid IS DISTINCT FROM pg_backend_pid() AND relation IN (SELECT oid FROM own)
        AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
    GROUP BY 1, 2, 3, 4, 5, 6, xact_start ORDER BY xact_start"""  # noqa: S608  # constants


def find_blockers(conn: Connection, *, with_autovacuum: bool = True) -> dict[str, Finding]:
    """Return the blockers by transaction id, oldest first; takes no lock on Tocsin's tables.

    Looks twice, because PostgreSQL hides the age of other roles' transactions.
    """
    if not (before := find_lock_holders(conn, with_autovacuum=with_autovacuum)):
        return {}
    time.sleep(LONG_TRANSACTION)
    return {key: holder for key, holder in find_lock_holders(conn).items() if key in before}


def find_lock_holders(conn: Connection, *, with_autovacuum: bool = True) -> dict[str, Finding]:
    """Return all other transactions that hold a lock on one of Tocsin's tables, by id."""
    holders = {}
    rows = raw_connection(conn).execute(_HOLDERS, table_parameters())
    for key, pid, user, program, host, state, seconds, tables in rows:
        if pid is None:
            who, remedy = "a prepared transaction", remedy_for("ROLLBACK PREPARED")
        elif user is None:  # Other roles cannot see a worker's backend_type.
            if not with_autovacuum:
                continue
            who = describe_holder("autovacuum", [f"process {pid}"], seconds)
            remedy = "wait: the next attempt interrupts it, unless it runs to prevent wraparound"
        else:
            who = describe_holder(f"session {pid}", (program, f"user {user}", host, state), seconds)
            remedy = remedy_for(f"SELECT pg_terminate_backend({pid})")
        problem = f"{who} holds locks on {list_names(tables)}"
        holders[key] = Finding(code="blocker", problem=problem, remedy=remedy)
    return holders


def describe_holder(name: str, details: Iterable[str | None], seconds: int | None) -> str:
    """Describe a transaction with the details that this role may see."""
    age = f"open for {format_duration(seconds * 1_000)}" if seconds else None
    return f"{name} ({', '.join(filter(None, (*details, age)))})"


def remedy_for(ending: str) -> str:
    """Return the remedy for a transaction that the statement ``ending`` would end."""
    return f"wait until it has finished, or as an administrator run {ending}"
