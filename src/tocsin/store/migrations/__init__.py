"""Schema migrations.

``versions/`` holds one file per migration, for both SQLite and PostgreSQL. ``REVISIONS`` lists the
revision ids, so that startup can detect an up-to-date schema without loading Alembic. Tests check
that the list matches the files, and that the migrations produce ``sql.all_tables``. A new SQLite
file is created from that metadata, so a migration must not add rows to an empty database.
"""

from collections.abc import Sequence
from pathlib import Path

from sqlalchemy import Connection, inspect, text

from tocsin.domain.doctor_findings import Finding
from tocsin.domain.errors import SchemaMismatch
from tocsin.domain.formats import current_format
from tocsin.store.migrations import legacy
from tocsin.store.sql.nodes.formats import has_node_before

REVISIONS = (
    "0001",
    "0003",
    "0004",
    "0005",
    "0006",
    "0007",
    "0008",
    "0009",
    "0010",
    "0011",
    "0012",
    "0013",
    "0014",
    "0015",
    "0016",
    "0017",
    "0018",
    "0019",
    "0020",
    "0021",
    "0022",
    "0023",
    "0024",
    "0025",
    "0026",
    "0027",
    "0028",
    "0029",
    "0030",
    "0031",
    "0032",
)
"""All revision ids, oldest first."""

HEAD = REVISIONS[-1]

_SAME_TABLES = frozenset({"0030", "0031", "0032"})
"""Revisions that have the same tables. As the last steps, the later ones wait until no node has an
older format, because such a node could not restart after them."""

NO_TABLES = "has no tables yet"
"""Part of the error about a database that is new, not outdated."""

VERSION_TABLE = "tocsin_version"

_FIRST_TABLES = ("jobs", "timers", "executions", "tallies")
"""Tables that every revision has, and no other application has together."""


def current_revision(conn: Connection) -> str | None:
    """Return the schema revision, or ``None`` if the database has no Tocsin tables."""
    inspector = inspect(conn)
    if not inspector.has_table(VERSION_TABLE):
        found = legacy.read_revision(conn) if all(map(inspector.has_table, _FIRST_TABLES)) else None
        return found if found in REVISIONS else None
    revision = conn.execute(
        text(f"SELECT version_num FROM {VERSION_TABLE}")  # noqa: S608  # a constant
    ).scalar()
    return None if revision is None else str(revision)


def is_due(conn: Connection) -> bool:
    """Return whether the database has an older schema of Tocsin."""
    revision = current_revision(conn)
    return revision in REVISIONS and not has_newest_tables(revision)


def has_newest_tables(revision: str | None) -> bool:
    """Return whether a revision has the same tables as the newest."""
    return revision == HEAD or {revision, HEAD} <= _SAME_TABLES


def refuse_if_new(conn: Connection, findings: Sequence[Finding]) -> None:
    """Raise ``SchemaMismatch`` if there are findings, unless Tocsin is already installed."""
    if findings and current_revision(conn) is None:
        raise SchemaMismatch("; also, ".join(map(str, findings)))


def require_current_schema(conn: Connection, name: str) -> None:
    """Raise ``SchemaMismatch`` unless a database has the newest tables."""
    revision = current_revision(conn)
    if revision is None:
        raise SchemaMismatch(f"the database {name} {NO_TABLES}; run: tocsin migrate")
    _reject_newer_schema(revision, name)
    if is_due(conn):
        raise SchemaMismatch(
            f"the database {name} is at schema {revision}, this program needs {HEAD}; "
            "back it up, then run: tocsin migrate"
        )


def upgrade(
    conn: Connection, name: str, *, one_step: bool = False, replicated: bool = False
) -> bool:
    """Migrate in the caller's transaction, and return whether anything changed.

    With ``one_step``, an existing installation only advances to its next revision. A ``replicated``
    one does not wait for older nodes, which accept any revision from their log.
    Raises ``SchemaMismatch`` if the database is newer than this program.
    """
    revision = current_revision(conn)
    if revision is not None:
        _reject_newer_schema(revision, name)
    is_last_steps = revision != HEAD and has_newest_tables(revision)
    if is_last_steps and not replicated and has_node_before(conn, current_format()):
        return False
    if revision not in {None, HEAD} and one_step:
        _run_migrations(conn, revision, "+1")
        return True
    if revision != HEAD:
        _run_migrations(conn, revision, "head")
    # Older nodes may restart during a rolling upgrade, but not after it, when data may be newer.
    if legacy.is_behind(conn, HEAD) and not legacy.has_readers(conn):
        legacy.write_revision(conn, HEAD)
    return revision != HEAD


def stamp_head(conn: Connection) -> None:
    """Record that newly created tables are at the newest revision, as Alembic would."""
    conn.exec_driver_sql(
        f"CREATE TABLE IF NOT EXISTS {VERSION_TABLE} ( version_num VARCHAR(32) NOT NULL, "
        f"CONSTRAINT {VERSION_TABLE}_pkc PRIMARY KEY (version_num) )"
    )
    conn.exec_driver_sql(f"INSERT INTO {VERSION_TABLE} VALUES ('{HEAD}')")  # noqa: S608  # constants


def _run_migrations(conn: Connection, revision: str | None, target: str) -> None:
    # Imported lazily: Alembic takes longer to load than the rest of startup.
    from alembic import command
    from alembic.config import Config

    config = Config()
    config.set_main_option("script_location", str(Path(__file__).parent).replace("%", "%%"))
    config.attributes["connection"] = conn
    if revision is not None and not inspect(conn).has_table(VERSION_TABLE):
        legacy.mark_as_own(conn)
        command.stamp(config, revision)
    command.upgrade(config, target)


def _reject_newer_schema(revision: str, name: str) -> None:
    if revision not in REVISIONS:
        raise SchemaMismatch(
            f"the database {name} is at schema {revision}, which this program does not know: a "
            "newer Tocsin has written it; update this program, or restore a backup"
        )
