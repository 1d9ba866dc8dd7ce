"""The metadata of all tables, for schema creation and migration tests."""

from tocsin.store.sql import (
    backfill_tables,
    deferred_tables,
    dependency_tables,
    history_tables,
    monitoring_tables,
    pool_tables,
    tables,
    trigger_tables,
)
from tocsin.store.sql.columns import metadata
from tocsin.store.sql.reliability import tables as reliability_tables

__all__ = [
    "backfill_tables",
    "deferred_tables",
    "dependency_tables",
    "history_tables",
    "metadata",
    "monitoring_tables",
    "pool_tables",
    "reliability_tables",
    "tables",
    "trigger_tables",
]
