"""Schema migration and checks for PostgreSQL."""

from collections.abc import Iterator
from contextlib import contextmanager

from sqlalchemy import Connection

from tocsin.store import migrations
from tocsin.store.postgres import partitions
from tocsin.store.postgres.database import make_engine, redact_dsn, transaction
from tocsin.store.postgres.errors import translate_error
from tocsin.store.postgres.statements import raw_connection
from tocsin.store.sql.errors import translated_errors

MIGRATION_LOCK = 8_389_209_319_006_466_419
"""The advisory lock that serializes migrations."""


def migrate(url: str) -> bool:
    """Migrate an existing database in one transaction; return whether anything changed.

    Raises ``SchemaMismatch`` if the schema is newer than this program, and ``StoreUnavailable`` if
    the server cannot be reached.
    """
    with _open_connection(url) as conn:
        with transaction(conn, "BEGIN"):
            raw_connection(conn).execute("SELECT pg_advisory_xact_lock(%s)", (MIGRATION_LOCK,))
            changed = migrations.upgrade(conn, redact_dsn(url))
        for day in partitions.missing_partition_days(conn):
            try:
                with transaction(conn, "BEGIN"):
                    partitions.create_partition(conn, day)
            except Exception as error:
                if not partitions.is_transient_error(error):
                    raise
        return changed


def check_schema(url: str) -> None:
    """Raise ``SchemaMismatch`` unless the database has the current schema."""
    with _open_connection(url) as conn:
        migrations.require_current_schema(conn, redact_dsn(url))


@contextmanager
def _open_connection(url: str) -> Iterator[Connection]:
    engine = make_engine(url)
    try:
        with translated_errors(translate_error, redact_dsn(url)), engine.connect() as conn:
            yield conn
    finally:
        engine.dispose()
