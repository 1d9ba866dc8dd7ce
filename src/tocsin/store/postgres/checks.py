"""Checks that a PostgreSQL database suits Tocsin: its encoding, ownership and foreign tables."""

from sqlalchemy import Connection

from tocsin.domain.doctor_findings import Finding
from tocsin.domain.errors import SchemaMismatch
from tocsin.store import migrations
from tocsin.store.migrations.foreign_tables import (
    OWN_NAMES,
    find_replaced_tables,
    find_taken_names,
    list_names,
)
from tocsin.store.postgres.statements import raw_connection
from tocsin.store.sql.all_tables import metadata

OWN_TABLES = """
    WITH named AS (SELECT to_regclass(one)::oid AS oid FROM unnest(%(tables)s::text[]) AS one),
    own AS (
        SELECT oid FROM named
        UNION SELECT inhrelid FROM pg_inherits WHERE inhparent IN (SELECT oid FROM named))"""
"""The tables in ``tables`` that the search path leads to, and their partitions."""

_SESSION = """
    SELECT current_setting('server_encoding'), quote_ident(current_user),
        quote_ident(current_schema()), has_schema_privilege(current_schema(), 'CREATE')"""
_NOT_OWNED = f"""{OWN_TABLES}
    SELECT relname, relowner::regrole::text FROM pg_class JOIN own USING (oid)
    WHERE NOT pg_has_role(relowner, 'USAGE')"""  # noqa: S608  # constants
_COLUMNS = f"""{OWN_TABLES}
    SELECT relname, attname FROM pg_class JOIN named USING (oid)
    JOIN pg_attribute ON attrelid = oid"""  # noqa: S608
_STORED = f"""{OWN_TABLES}
    SELECT oid::regclass::text FROM pg_class JOIN own USING (oid)
    WHERE relkind = 'r' ORDER BY 1"""  # noqa: S608
_TAKEN = """
    SELECT relname FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
    WHERE nspname = current_schema() AND relname = ANY(%s)"""

_OWN_SCHEMA = (
    "give Tocsin a database of its own, or a schema: run CREATE SCHEMA tocsin AUTHORIZATION {user} "
    "and add ?options=-csearch_path%3Dtocsin to the URL, or behind PgBouncer, with a role that "
    "only Tocsin uses, run ALTER ROLE {user} SET search_path = tocsin"
)


def table_parameters() -> dict[str, list[str]]:
    """Return the parameters of a query that begins with ``OWN_TABLES``."""
    return {"tables": [*metadata.tables, migrations.VERSION_TABLE]}


def list_tables(conn: Connection) -> list[str]:
    """Return the quoted names of Tocsin's tables and partitions that store rows."""
    return [row[0] for row in raw_connection(conn).execute(_STORED, table_parameters())]


def run_checks(conn: Connection, name: str) -> list[Finding]:
    """Return what makes a database unsuitable, whether or not it has Tocsin's tables yet."""
    driver = raw_connection(conn)
    ((encoding, user, schema, may_create),) = driver.execute(_SESSION).fetchall()
    revision = migrations.current_revision(conn)
    findings = []
    if encoding != "UTF8":
        findings.append(_wrong_encoding(name, encoding, user, is_new=revision is None))
    if not may_create:
        cleared = migrations.find_cleared_search_path(conn, name)
        findings.append(cleared or _no_schema(name, schema, user))
    if revision is None:
        taken = [row[0] for row in driver.execute(_TAKEN, (list(OWN_NAMES),))]
        return findings + find_taken_names(name, taken, _OWN_SCHEMA.format(user=user))
    if owners := dict(driver.execute(_NOT_OWNED, table_parameters()).fetchall()):
        findings.append(_not_owner(name, owners, user))
    if revision >= migrations.HEAD:
        findings += find_replaced_tables(name, driver.execute(_COLUMNS, table_parameters()))
    return findings


def require_encoding(conn: Connection, name: str) -> None:
    """Raise ``SchemaMismatch`` if one character of a command's output could fail a transaction."""
    ((encoding, user, *_),) = raw_connection(conn).execute(_SESSION).fetchall()
    if encoding not in {"UTF8", "SQL_ASCII"}:  # The latter stores any byte.
        raise SchemaMismatch(str(_wrong_encoding(name, encoding, user, is_new=False)))


def _wrong_encoding(name: str, encoding: str, user: str, *, is_new: bool) -> Finding:
    create = f"CREATE DATABASE NAME OWNER {user} ENCODING 'UTF8' LOCALE 'C' TEMPLATE template0"
    move = "" if is_new else ", then stop all nodes and move the data with `tocsin database copy`"
    return Finding(
        code="encoding",
        problem=f"the database {name} has the encoding {encoding}, but names, responses and "
        "output need UTF8",
        remedy=f"create another one with {create}{move}",
    )


def _no_schema(name: str, schema: str | None, user: str) -> Finding:
    if schema is None:
        return Finding(
            code="ownership",
            problem=f"in the database {name}, no schema of the search path exists or may be used "
            f"by {user}",
            remedy=f"as an administrator run CREATE SCHEMA NAME AUTHORIZATION {user}",
        )
    return Finding(
        code="ownership",
        problem=f"{user} may not create tables in the schema {schema} of the database {name}",
        remedy=f"as an administrator run GRANT CREATE ON SCHEMA {schema} TO {user}",
    )


def _not_owner(name: str, owners: dict[str, str], user: str) -> Finding:
    return Finding(
        code="ownership",
        problem=f"{user} does not own the tables {list_names(owners)} in the database {name}, and "
        "so cannot migrate them",
        remedy=f"connect as {list_names(set(owners.values()))}, or as an administrator run "
        f"ALTER TABLE NAME OWNER TO {user} for each",
    )
