"""The tables of dependencies. Those for parents are written only under ``lock_dependencies``."""

from sqlalchemy import BigInteger, Boolean, Column, Index, SmallInteger, Table, Text

from tocsin.store.sql.common.columns import Id, Name, metadata, partial_index

STALE = "stale_since IS NOT NULL"
UNREPORTED = "report_from IS NOT NULL"


job_parents = Table(
    "job_parents",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("parent_id", Id, primary_key=True),
    Column("kind", Text, nullable=False),
    # The parent's position in the job's `after`.
    Column("position", SmallInteger, nullable=False),
    # Set while the job's definition lacks the parent's present name or schedule.
    Column("stale_since", BigInteger),
    # When the parent's schedule last changed, and its last scheduled time before that.
    Column("rescheduled_at", BigInteger),
    Column("last_period", BigInteger),
    sqlite_with_rowid=False,
)
Index("job_parents_children", job_parents.c.parent_id, job_parents.c.job_id)
partial_index("job_parents_stale", job_parents.c.stale_since, where=STALE)

# A row for each job with `on_failure`. It always has the handler's present name.
failure_handlers = Table(
    "failure_handlers",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("namespace", Name, nullable=False),
    Column("handler_name", Name, nullable=False),
    # Set while the job's definition has a former name of the handler.
    Column("stale_since", BigInteger),
    sqlite_with_rowid=False,
)
_handled = failure_handlers.c
Index("failure_handlers_users", _handled.namespace, _handled.handler_name, _handled.job_id)
partial_index("failure_handlers_stale", _handled.namespace, _handled.stale_since, where=STALE)

# The newest results of parents. They have a table of their own, so that they are still known after
# retention has deleted the executions and reports.
parent_results = Table(
    "parent_results",
    metadata,
    Column("parent_id", Id, primary_key=True),
    Column("period", BigInteger, primary_key=True, autoincrement=False),
    # False if a monitor's run has only started, or has failed.
    Column("succeeded", Boolean, nullable=False),
    Column("at", BigInteger, nullable=False),
    sqlite_with_rowid=False,
)

# A row for each parent that an execution still waits for, which says when to check the wait again.
# The rows of a cancelled execution are deleted at that check, so the code that cancels runs need
# not know of this table.
parent_waits = Table(
    "parent_waits",
    metadata,
    Column("execution_id", Id, primary_key=True),
    Column("parent_id", Id, primary_key=True),
    Column("job_id", Id, nullable=False),
    # The parent's period that the run waits for; null if any of several periods would do.
    Column("period", BigInteger),
    Column("check_at", BigInteger, nullable=False),
    # If the parent has a problem from this time on, the waiting job is added to its incident. Null
    # once that has been tried.
    Column("report_from", BigInteger),
    sqlite_with_rowid=False,
)
Index("parent_waits_parent", parent_waits.c.parent_id, parent_waits.c.period)
Index("parent_waits_job", parent_waits.c.job_id, parent_waits.c.check_at)
Index("parent_waits_due", parent_waits.c.check_at)
partial_index(
    "parent_waits_unreported",
    parent_waits.c.parent_id,
    parent_waits.c.report_from,
    where=UNREPORTED,
)
