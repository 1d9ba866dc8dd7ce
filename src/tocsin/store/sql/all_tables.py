"""The metadata of all tables, for schema creation and migration tests."""

from tocsin.store.sql import monitoring_tables, tables, trigger_tables
from tocsin.store.sql.backfills import tables as backfill_tables
from tocsin.store.sql.common.columns import metadata
from tocsin.store.sql.deferred import tables as deferred_tables
from tocsin.store.sql.dependencies import tables as dependency_tables
from tocsin.store.sql.maintenance import tables as history_tables
from tocsin.store.sql.pools import tables as pool_tables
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
