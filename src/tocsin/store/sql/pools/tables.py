"""The tables of pools."""

from sqlalchemy import BigInteger, Boolean, Column, Index, SmallInteger, Table

from tocsin.store.sql.common.columns import Id, Name, metadata

# An entry only assigns an execution to a pool. It counts while its execution is claimed (if
# `admitted`) or pending (if not), so nothing has to release a slot. Others are deleted later.
pool_entries = Table(
    "pool_entries",
    metadata,
    Column("execution_id", Id, primary_key=True),
    Column("job_id", Id, nullable=False),
    Column("namespace", Name, nullable=False),
    Column("pool", Name, nullable=False),
    Column("admitted", Boolean, nullable=False),
    # When the attempt was due: the order of the queue.
    Column("due", BigInteger, nullable=False),
    # When it began to wait, or was admitted.
    Column("since", BigInteger, nullable=False),
    Column("lane", SmallInteger, nullable=False),
    sqlite_with_rowid=False,
)
Index(
    "pool_entries_queue",
    pool_entries.c.namespace,
    pool_entries.c.pool,
    pool_entries.c.admitted,
    pool_entries.c.due,
    pool_entries.c.execution_id,
)

pool_buckets = Table(
    "pool_buckets",
    metadata,
    Column("namespace", Name, primary_key=True),
    Column("pool", Name, primary_key=True),
    Column("level", BigInteger, nullable=False),
    Column("at", BigInteger, nullable=False),
    sqlite_with_rowid=False,
)

# Apart from the definition, so that saving that changes nothing here.
pool_states = Table(
    "pool_states",
    metadata,
    Column("namespace", Name, primary_key=True),
    Column("pool", Name, primary_key=True),
    Column("paused", Boolean, nullable=False),
    # The end of the last hold that a 429 response asked for.
    Column("held_until", BigInteger),
    sqlite_with_rowid=False,
)
