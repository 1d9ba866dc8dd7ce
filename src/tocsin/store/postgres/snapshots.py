"""The oldest snapshot. Vacuum keeps all rows that it may see, and each claim reads past them."""

from sqlalchemy import Connection

from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.store.postgres.blockers import describe_holder, remedy_for
from tocsin.store.postgres.statements import raw_connection

OLD_SECONDS = 60
"""The age from which a snapshot needs attention. Those of nodes time out earlier."""

OLD_TRANSACTIONS = 10_000
"""The same in transactions, for slots and other roles' sessions, whose start time is unknown."""

# A session of another database matters only once it has written, and a vacuum never does.
# Each new snapshot is as old as the oldest open write, so that write is listed first.
_HOLDERS = """
    SELECT name, details, extract(epoch FROM clock_timestamp() - since)::int,
        greatest(age(written), age(seen)) AS transactions, ending
    FROM (
        SELECT 'session ' || pid,
            ARRAY[application_name, 'user ' || usename, host(client_addr), state], xact_start,
            backend_xid,
            CASE WHEN datname IS NULL OR datname = current_database() THEN backend_xmin END,
            format('SELECT pg_terminate_backend(%s)', pid)
        FROM pg_stat_activity
        WHERE pid <> pg_backend_pid() AND usesysid IS NOT NULL
            AND pid NOT IN (SELECT pid FROM pg_stat_progress_vacuum)
        UNION ALL
        SELECT 'a prepared transaction', ARRAY['user ' || owner, 'database ' || database], prepared,
            transaction, NULL, format('ROLLBACK PREPARED %L', gid)
        FROM pg_prepared_xacts
        UNION ALL
        SELECT 'the replication slot ' || slot_name,
            ARRAY[CASE WHEN active THEN 'in use by a standby' ELSE 'unused' END], NULL, NULL, xmin,
            CASE WHEN active THEN 'pg_terminate_backend for the oldest session on that standby'
                ELSE format('SELECT pg_drop_replication_slot(%L)', slot_name) END
        FROM pg_replication_slots
    ) AS holders (name, details, since, written, seen, ending)
    WHERE written IS NOT NULL OR seen IS NOT NULL
    ORDER BY transactions DESC, age(written) DESC NULLS LAST, since NULLS FIRST"""


def check_oldest_snapshot(conn: Connection) -> CheckResult:
    """Name its holder, in a finding if it is old. Takes no lock on Tocsin's tables."""
    results = [_assess(*row) for row in raw_connection(conn).execute(_HOLDERS)]
    old = [result for result in results if result.findings]
    return next(iter(old or results), CheckResult(detail="no snapshot is open"))


def _assess(
    name: str, details: list[str | None], seconds: int | None, transactions: int, ending: str
) -> CheckResult:
    holder = describe_holder(name, details, seconds)
    detail = f"{holder} holds the oldest snapshot, {transactions:,} transactions old"
    is_old = transactions >= OLD_TRANSACTIONS if seconds is None else seconds >= OLD_SECONDS
    problem = f"{detail}, so vacuum cannot remove dead rows and the database slows down"
    finding = Finding(code="snapshot", problem=problem, remedy=remedy_for(ending))
    return CheckResult(findings=[finding] if is_old else [], detail=detail)
