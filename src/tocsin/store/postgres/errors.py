"""Conversion of PostgreSQL errors to Tocsin errors that name the database and suggest a fix."""

import psycopg
from psycopg import errors as pg
from sqlalchemy.exc import DBAPIError

from tocsin.domain.errors import (
    InvalidInput,
    SchemaMismatch,
    StoreCorrupt,
    StoreError,
    StoreFull,
    StoreUnavailable,
    TocsinError,
)

# https://www.postgresql.org/docs/current/errcodes-appendix.html
_DISK_FULL = "53100"
_READ_ONLY = "25006"
_SESSION_TIMEOUTS = ("25P03", "25P04")
"""Sessions that the server has ended because a transaction took too long."""
_CORRUPT = ("XX001", "XX002")
_NO_TABLE = ("42P01", "42703", "3F000")
_NAME_TAKEN = "42P07"
_PREPARED_ELSEWHERE = ("42P05", "26000")
"""A prepared statement already exists, or does not exist."""
_ACCESS_DENIED = ("28", "42501", "3D000")
_CONFLICTS = (pg.DeadlockDetected, pg.SerializationFailure, pg.UniqueViolation)


def unwrap_driver_error(error: BaseException) -> BaseException:
    """Unwrap the driver's error from a SQLAlchemy error."""
    if isinstance(error, DBAPIError) and isinstance(error.orig, psycopg.Error):
        return error.orig
    return error


def is_conflict(error: BaseException) -> bool:
    """Return whether a transaction conflicted with another and can be retried.

    Unique violations count too, because a retry sees the row that was inserted concurrently.
    """
    return isinstance(unwrap_driver_error(error), _CONFLICTS)


def is_read_only(error: BaseException) -> bool:
    """Return whether the error comes from a read-only session, as on a standby."""
    return isinstance(unwrap_driver_error(error), pg.ReadOnlySqlTransaction)


def translate_error(error: Exception, name: str) -> TocsinError | None:
    """Convert a database error to a ``TocsinError``; return ``None`` for other errors."""
    found = unwrap_driver_error(error)
    if isinstance(found, UnicodeEncodeError):
        return InvalidInput.of("", "holds text that is not Unicode (a lone surrogate)")
    if not isinstance(found, psycopg.Error):
        return None
    if isinstance(found, psycopg.DataError) and not found.sqlstate:
        return InvalidInput.of("", f"holds what PostgreSQL cannot store: {found}")
    return _error_for_sqlstate(found.sqlstate or "", " ".join(str(found).split()), name, found)


def _error_for_sqlstate(state: str, message: str, name: str, error: psycopg.Error) -> StoreError:
    if state == _DISK_FULL:
        return StoreFull(
            f"no space is left for the database {name} ({message}); free some on its server, and "
            "Tocsin resumes automatically"
        )
    if state in _CORRUPT:
        return StoreCorrupt(
            f"the database {name} reports damaged data ({message}); restore it from a backup"
        )
    if state in _NO_TABLE:
        return SchemaMismatch(
            f"this program does not find its tables in {name} ({message}); if pg_dump went through "
            "a pooler, restart the pooler, and otherwise run: tocsin migrate"
        )
    if state == _NAME_TAKEN:
        return SchemaMismatch(
            f"another application in the database {name} uses a name that Tocsin needs "
            f"({message}); rename that table or index, then run: tocsin migrate"
        )
    if state in _PREPARED_ELSEWHERE:
        return StoreError(
            f"a pooler in front of the database {name} does not keep prepared statements "
            f"({message}); set TOCSIN_DATABASE_PREPARE=false"
        )
    if state == _READ_ONLY:
        return StoreUnavailable(
            f"the database {name} is read-only ({message}): it is a standby, or an administrator "
            "has made it so; name the primary, or several hosts with target_session_attrs="
            "read-write"
        )
    if state.startswith(_ACCESS_DENIED):
        return StoreUnavailable(
            f"the database {name} refuses this user ({message}); check the name and password in "
            "the URL, and that the user owns the database and Tocsin's tables"
        )
    if state in _SESSION_TIMEOUTS or isinstance(
        error, psycopg.OperationalError | psycopg.InterfaceError
    ):
        return StoreUnavailable(f"the database {name} cannot be reached or is busy: {message}")
    return StoreError(f"the database {name} refused a statement: {message}")
