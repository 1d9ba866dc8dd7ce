"""The tables of deferred attempts and of the output of executions."""

from sqlalchemy import BigInteger, Column, Integer, LargeBinary, Table, Text

from tocsin.store.sql.common.columns import Id, Name, metadata, partial_index

OPEN_ATTEMPT = "check_at IS NOT NULL"

# Except for a clock correction, a row changes only while its execution's row is locked.
deferred_attempts = Table(
    "deferred_attempts",
    metadata,
    Column("execution_id", Id, primary_key=True),
    Column("number", Integer, primary_key=True, autoincrement=False),
    Column("namespace", Name, nullable=False),
    Column("phase", Text, nullable=False),
    Column("worker", Name),
    # When a timeout may pass; null once the attempt has ended.
    Column("check_at", BigInteger),
    Column("data", Text, nullable=False),
)
partial_index("deferred_attempts_due", deferred_attempts.c.check_at, where=OPEN_ATTEMPT)
partial_index(
    "deferred_attempts_open",
    deferred_attempts.c.namespace,
    deferred_attempts.c.phase,
    deferred_attempts.c.worker,
    where=OPEN_ATTEMPT,
)

output_chunks = Table(
    "output_chunks",
    metadata,
    Column("execution_id", Id, primary_key=True),
    Column("start_offset", BigInteger, primary_key=True, autoincrement=False),
    Column("end_offset", BigInteger, nullable=False),
    Column("attempt", Integer, nullable=False),
    Column("data", LargeBinary, nullable=False),
)

# The unsent messages of jobs with `notify_output`. A row changes only under the incident lock.
output_messages = Table(
    "output_messages",
    metadata,
    Column("namespace", Name, primary_key=True),
    Column("channel", Name, primary_key=True),
    Column("execution_id", Id, primary_key=True),
    Column("job_id", Id, nullable=False),
    Column("due_at", BigInteger, nullable=False),
    Column("tries", Integer, nullable=False),
    Column("data", Text, nullable=False),
)
