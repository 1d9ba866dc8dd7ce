"""The metadata of all tables, which SQLite and PostgreSQL share.

Instants are milliseconds in 64-bit integers. Job and execution ids are canonical UUID text (native
UUIDs on PostgreSQL), so both dialects sort them alike. Definitions, attempts and other JSON are
stored as text, and always read and written whole.

Partial index conditions are constants, because SQLite uses such an index only if a query repeats
the condition verbatim. The conditions avoid ``IN`` with more than two values, which costs 5 µs per
written row.
"""

import tocsin.store.sql.access.tables
import tocsin.store.sql.alerts.tables
import tocsin.store.sql.attention.tables
import tocsin.store.sql.backfills.tables
import tocsin.store.sql.common.tables
import tocsin.store.sql.components.tables
import tocsin.store.sql.deferred.tables
import tocsin.store.sql.dependencies.tables
import tocsin.store.sql.executions.tables
import tocsin.store.sql.hooks.tables
import tocsin.store.sql.jobs.tables
import tocsin.store.sql.maintenance.tables
import tocsin.store.sql.monitors.tables
import tocsin.store.sql.nodes.tables
import tocsin.store.sql.numbers.tables
import tocsin.store.sql.operations.tables
import tocsin.store.sql.periods.tables
import tocsin.store.sql.pools.tables
import tocsin.store.sql.reliability.tables
import tocsin.store.sql.resources.tables
import tocsin.store.sql.runners.tables
import tocsin.store.sql.secrets.tables
import tocsin.store.sql.stats.tables  # noqa: F401  # each import registers its tables
from tocsin.store.sql.common.columns import metadata

__all__ = ["metadata"]
