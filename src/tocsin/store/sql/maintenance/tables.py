"""The table of retention's progress for single jobs."""

from sqlalchemy import (
    BigInteger,
    Column,
    Table,
)

from tocsin.store.sql.common.columns import Id, metadata

# Only for jobs whose history does not follow the server's retention. Written under its lock.
history_marks = Table(
    "history_marks",
    metadata,
    Column("job_id", Id, primary_key=True),
    # No success with this fire time or a later one was deleted.
    Column("successes_since", BigInteger, nullable=False),
    # The last execution that the retention of successes has examined.
    Column("examined_id", Id, nullable=False),
    sqlite_with_rowid=False,
)
