"""Schema migration and checks for PostgreSQL."""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from threading import Timer

from psycopg.errors import DeadlockDetected, LockNotAvailable
from sqlalchemy import Connection

from tocsin.domain.doctor_findings import CheckResult, Finding, FindingReporter
from tocsin.domain.errors import SchemaMismatch, StoreUnavailable
from tocsin.store import migrations
from tocsin.store.postgres.autovacuum import suspend_autovacuum
from tocsin.store.postgres.blockers import find_blockers, find_lock_holders
from tocsin.store.postgres.checks import list_tables, run_checks
from tocsin.store.postgres.concurrent_indexes import build_next_index
from tocsin.store.postgres.connector import redact_dsn
from tocsin.store.postgres.database import begin_write_sql, make_engine, transaction
from tocsin.store.postgres.errors import translate_error, unwrap_driver_error
from tocsin.store.postgres.snapshots import check_oldest_snapshot
from tocsin.store.postgres.statements import raw_connection
from tocsin.store.sql.common.errors import translated_errors
from tocsin.store.sql.common.metadata_keys import write_and_undo

MIGRATION_LOCK = 8_389_209_319_006_466_419
"""The advisory lock that serializes migrations."""

LOCK_TIMEOUT = 200
"""Milliseconds that a migration waits for a lock. Running nodes queue behind it meanwhile."""

POLL_INTERVAL = 0.25
"""Seconds between two looks at the blockers."""

MAX_RETRY_DELAY = 30.0
"""Seconds after which a migration is tried again although its blockers remain."""

WRITE_TIMEOUT = 10.0
"""Seconds that a trial write may take."""

# The last two settings release the locks of a program that is frozen or killed. A server on Windows
# rejects the last one.
_BEGIN_MIGRATION = f"""BEGIN ISOLATION LEVEL READ COMMITTED;
    SET LOCAL statement_timeout = 0; SET LOCAL lock_timeout = {LOCK_TIMEOUT};
    SET LOCAL idle_in_transaction_session_timeout = 15000;
    DO $$ BEGIN SET LOCAL client_connection_check_interval = {LOCK_TIMEOUT};
    EXCEPTION WHEN invalid_parameter_value THEN NULL; END $$"""


def migrate(url: str, report: FindingReporter = lambda _: None) -> bool:
    """Migrate a database; return whether anything changed.

    Each revision has its own transaction. One that held a table while it waited for the next would
    deadlock with busy nodes at every attempt.

    Retries until it gets its locks. ``report`` receives the blockers, and what is unsuitable about
    an existing installation. Raises ``SchemaMismatch`` if a new database is unsuitable or the
    schema is newer than this program, and ``StoreUnavailable`` if the server cannot be reached.
    """
    with _open_connection(url) as conn:
        changed = False
        while (advanced := _try_to_migrate(conn, redact_dsn(url), report)) is not False:
            if advanced:
                changed = True
            else:
                _wait_for_blockers(conn, report)
        return changed


def check_schema(url: str) -> None:
    """Raise ``SchemaMismatch`` unless the database has the current schema."""
    # One transaction, so that a pooler sends all statements to the same session.
    with _open_connection(url) as conn, transaction(conn, "BEGIN"):
        migrations.require_current_schema(conn, redact_dsn(url))


def check_database(url: str) -> list[Finding]:
    """Return what is unsuitable about the database."""
    with _open_connection(url) as conn, transaction(conn, "BEGIN; SET LOCAL lock_timeout = 5000"):
        return run_checks(conn, redact_dsn(url))


def list_blockers(url: str) -> list[Finding]:
    """Return the long transactions that hold locks on Tocsin's tables, except autovacuum."""
    with _open_connection(url) as conn:
        return list(find_blockers(conn, with_autovacuum=False).values())


def check_snapshots(url: str) -> CheckResult:
    """Name the holder of the oldest snapshot."""
    with _open_connection(url) as conn:
        return check_oldest_snapshot(conn)


def try_write(url: str) -> None:
    """Commit a write that changes nothing; raises ``StoreError`` on failure."""
    with _open_connection(url) as conn:
        # No timeout of the server ends a commit's wait for a standby. Once cancelled, it succeeds.
        timer, began = Timer(WRITE_TIMEOUT, raw_connection(conn).cancel_safe), time.monotonic()
        timer.start()
        try:
            with transaction(conn, begin_write_sql()):
                write_and_undo(conn)
        finally:
            timer.cancel()
            timer.join()
    if time.monotonic() - began >= WRITE_TIMEOUT:
        raise StoreUnavailable(
            f"the database {redact_dsn(url)} did not commit within {WRITE_TIMEOUT:g} s; check its "
            "disk, and that the standbys in synchronous_standby_names are connected"
        )


def _try_to_migrate(conn: Connection, name: str, report: FindingReporter) -> bool | None:
    """Return whether a step was due, or ``None`` if a lock was not granted in time."""
    try:
        with transaction(conn, _BEGIN_MIGRATION):
            raw_connection(conn).execute("SELECT pg_advisory_xact_lock(%s)", (MIGRATION_LOCK,))
            findings = run_checks(conn, name)
            migrations.refuse_if_new(conn, findings)
            if revision := migrations.next_revision(conn):
                _require_ownership(findings)
                if build_next_index(conn, migrations.CONCURRENT_INDEXES.get(revision, ()), report):
                    return True
                suspend_autovacuum(conn, list_tables(conn))
            changed = migrations.upgrade(conn, name, one_step=True)
    except Exception as error:
        if isinstance(unwrap_driver_error(error), LockNotAvailable | DeadlockDetected):
            return None
        raise
    if not changed:
        for finding in findings:
            report(finding)
    return changed


def _require_ownership(findings: list[Finding]) -> None:
    for finding in findings:
        if finding.code == "ownership":
            raise SchemaMismatch(f"a migration is due, but {finding}")


def _wait_for_blockers(conn: Connection, report: FindingReporter) -> None:
    """Report the blockers, and wait until one has ended.

    Another attempt before that would only delay running nodes again. The delay is limited, because
    a listed transaction need not be the one that was in the way.
    """
    blockers = find_blockers(conn)
    for blocker in blockers.values():
        report(blocker)
    retry_at = time.monotonic() + MAX_RETRY_DELAY
    time.sleep(POLL_INTERVAL)
    while (
        blockers
        and time.monotonic() < retry_at
        and blockers.keys() <= find_lock_holders(conn).keys()
    ):
        time.sleep(POLL_INTERVAL)


@contextmanager
def _open_connection(url: str) -> Iterator[Connection]:
    engine = make_engine(url, prepare=False)
    try:
        with translated_errors(translate_error, redact_dsn(url)), engine.connect() as conn:
            yield conn
    finally:
        engine.dispose()
