"""Selection of the store by database URL. The PostgreSQL driver is imported lazily."""

from contextlib import nullcontext
from importlib.metadata import version
from pathlib import Path
from typing import TYPE_CHECKING, Literal

import structlog

from tocsin.domain.doctor_findings import CheckResult, Finding, FindingReporter
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis
from tocsin.store import sqlite
from tocsin.store.port import Store  # noqa: TID251
from tocsin.store.sqlite.automatic_backups import backup_before_migration

if TYPE_CHECKING:
    from tocsin.store.postgres import PostgresNotifications

log = structlog.stdlib.get_logger("tocsin.store")

_FILE = "sqlite:///"
_SERVER = ("postgresql://", "postgres://")


def database_kind(database: str) -> Literal["sqlite", "postgresql"]:
    """Return the database type of a URL; raises ``InvalidInput`` if it is unsupported."""
    if database.startswith(_SERVER):
        return "postgresql"
    if not database.startswith(_FILE) or database == _FILE:
        secret = "@" in database or "password" in database.lower()
        scheme, colon, _ = database.partition(":")
        redacted = database if not secret else f"{scheme}://…" if colon else "…"
        raise _database_setting_error(
            f"{redacted!r} is not a database; write sqlite:///FILE or "
            "postgresql://USER:PASSWORD@HOST:5432/NAME"
        )
    if database == f"{_FILE}:memory:":
        raise _database_setting_error(
            "a database in memory would forget everything at the end; write sqlite:///FILE"
        )
    return "sqlite"


def sqlite_path(database: str) -> str | None:
    """Return the SQLite file's path, or ``None`` for PostgreSQL."""
    return database.removeprefix(_FILE) if database_kind(database) == "sqlite" else None


def cluster_folder(file: Path) -> Path:
    """Return a replicated node's state directory."""
    return Path(f"{file.resolve()}.cluster")


def is_replica(database: str) -> bool:
    """Whether the database belongs to a replicated cluster."""
    file = sqlite_path(database)
    return file is not None and (cluster_folder(Path(file)) / "node.json").exists()


def _non_replica_path(database: str) -> str:
    """Return the SQLite file's path; raise ``InvalidInput`` if it belongs to a cluster."""
    file = database.removeprefix(_FILE)
    if is_replica(database):
        raise InvalidInput.of(
            "database",
            f"{file} is a copy in a replicated cluster, which migrates by itself; start the node "
            f"with --cluster or --etcd, or remove {cluster_folder(Path(file))} to use it alone "
            "once the other nodes have stopped for good",
            "replicated",
        )
    return file


def make_store(database: str, *, prepare: bool | None, lease_ttl: Millis) -> Store:
    """Create an unopened store; run ``migrate`` before opening it."""
    if database_kind(database) == "sqlite":
        return sqlite.SqliteStore(_non_replica_path(database))
    from tocsin.store import postgres

    return postgres.PostgresStore(database, prepare=prepare, stall=lease_ttl)


def make_event_transport(database: str) -> PostgresNotifications | None:
    """Create the PostgreSQL event transport; ``None`` for SQLite."""
    if database_kind(database) != "postgresql":
        return None
    from tocsin.store import postgres

    return postgres.PostgresNotifications(database)


def _log_finding(finding: Finding) -> None:
    if finding.code == "backup":
        log.info("backup.made", result=finding.problem, remedy=finding.remedy)
        return
    events = {"blocker": "database.blocker", "no_backup": "backup.skipped"}
    event = events.get(finding.code, "database.unsuitable")
    log.warning(event, problem=finding.problem, remedy=finding.remedy)


def migrate(database: str, report: FindingReporter = _log_finding, *, back_up: bool = True) -> bool:
    """Check the database, migrate it, and return whether it changed.

    ``report`` receives whoever blocks the migration, and what is unsuitable about an existing
    installation. Raises ``StoreError`` on failure, and for an unsuitable new database.

    With ``back_up``, an outdated SQLite file is backed up first, which is reported too.
    """
    if database_kind(database) == "sqlite":
        path = _non_replica_path(database)
        with backup_before_migration(path, version("tocsin"), report) if back_up else nullcontext():
            return sqlite.migrate(path, report)
    from tocsin.store import postgres

    return postgres.migrate(database, report)


def check_database(database: str) -> list[Finding]:
    """Check the encoding, ownership and foreign tables; raises ``StoreError`` on failure."""
    if (path := sqlite_path(database)) is not None:
        return sqlite.check_database(path)
    from tocsin.store import postgres

    return postgres.check_database(database)


def list_blockers(database: str) -> list[Finding]:
    """List the transactions that hold their locks for a second; takes as long."""
    if (path := sqlite_path(database)) is not None:
        return sqlite.list_blockers(path)
    from tocsin.store import postgres

    return postgres.list_blockers(database)


def check_snapshots(database: str) -> CheckResult:
    """Name the holder of the oldest snapshot, which only PostgreSQL reveals."""
    if database_kind(database) == "sqlite":
        return CheckResult()
    from tocsin.store import postgres

    return postgres.check_snapshots(database)


def try_write(database: str) -> None:
    """Commit a write that changes nothing; raises ``StoreError`` on failure."""
    if database_kind(database) == "sqlite":
        sqlite.try_write(_non_replica_path(database))
    else:
        from tocsin.store import postgres

        postgres.try_write(database)


def check_schema(database: str) -> None:
    """Raise ``SchemaMismatch`` if a migration is pending."""
    if database_kind(database) == "sqlite":
        sqlite.check_schema(database.removeprefix(_FILE))
    else:
        from tocsin.store import postgres

        postgres.check_schema(database)


def _database_setting_error(message: str) -> InvalidInput:
    return InvalidInput.of("database", message, "unknown_database")
