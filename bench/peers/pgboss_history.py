"""As many completed jobs for pg-boss as Tocsin has executions, which expire at the same pace."""

from bench.aged import DAYS, EXPIRING, EXPIRING_FOR
from bench.context import Bench
from tocsin.domain.instant import DAY, MINUTE, SECOND

RETENTION = (DAYS + 1) * DAY


def add_history(bench: Bench, database: str) -> None:
    """Insert the jobs that stay."""
    _insert(bench, database, bench.executions, age=DAYS * DAY, span=DAYS * DAY)
    bench.server.execute("VACUUM (FREEZE, ANALYZE)", database)


def add_expiring(bench: Bench, database: str) -> None:
    """Insert the jobs that expire from now on."""
    count = round(bench.executions * EXPIRING)
    _insert(bench, database, count, age=RETENTION + MINUTE, span=EXPIRING_FOR)


def count_expiring(bench: Bench, database: str) -> int:
    """How many of those are left."""
    query = f"""SELECT count(*) FROM pgboss.job
        WHERE name = 'calls' AND completed_on < now() - interval '{DAYS} days 12 hours'"""
    return bench.server.execute(query, database)[0][0]


def _insert(bench: Bench, database: str, count: int, *, age: int, span: int) -> None:
    bench.server.execute(
        f"""INSERT INTO pgboss.job (name, state, policy, deletion_seconds, data,
            created_on, start_after, started_on, completed_on)
        SELECT 'calls', 'completed', 'standard', {RETENTION // SECOND}, jsonb_build_object(
            'path', '/invoices/' || md5(n::text),
            'body', jsonb_build_object('to', n || '@example.com', 'cents', n)), at, at, at, at
        FROM generate_series(1::bigint, {count}) AS n,
            LATERAL (SELECT now() - ({age} - n * {span} / {count}) * interval '1 ms') AS t (at)""",
        database,
    )
