"""Detection of other applications' tables that have the names of Tocsin's."""

from collections.abc import Collection, Iterable

from tocsin.domain.doctor_findings import Finding
from tocsin.store.sql.all_tables import metadata

OWN_NAMES = frozenset(metadata.tables) | {
    str(index.name) for table in metadata.tables.values() for index in table.indexes
}
"""The names of all tables and indexes, which share one namespace in both dialects."""


def find_taken_names(name: str, taken: Collection[str], remedy: str) -> list[Finding]:
    """Report the names that a new installation needs, and that a database already uses."""
    if not taken:
        return []
    problem = (
        f"the database {name} has tables or indexes of another application, or of a Tocsin that "
        f"has lost its schema revision, under names that Tocsin needs: {list_names(taken)}"
    )
    return [Finding(code="foreign_tables", problem=problem, remedy=remedy)]


def find_replaced_tables(name: str, columns: Iterable[tuple[str, str]]) -> list[Finding]:
    """Report the tables that lack a current column, given all (table, column) pairs."""
    found = set(columns)
    replaced = [
        table.name
        for table in metadata.tables.values()
        if any((table.name, column.name) not in found for column in table.columns)
    ]
    if not replaced:
        return []
    return [
        Finding(
            code="foreign_tables",
            problem=f"in the database {name}, another application or an older backup has dropped, "
            f"changed or hidden these tables of Tocsin: {list_names(replaced)}",
            remedy="restore a backup into an empty database that only Tocsin uses",
        )
    ]


def list_names(names: Collection[str], limit: int = 5) -> str:
    """Join the first names for a message."""
    more = f" and {len(names) - limit} more" if len(names) > limit else ""
    return ", ".join(sorted(names)[:limit]) + more
