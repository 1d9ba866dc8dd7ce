"""The SQL implementation of ``OperationStore``."""

from collections.abc import Sequence
from typing import assert_never, override

from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.store.port.operations import Operation, OperationKind, OperationStore
from tocsin.store.sql.access.audit_steps import insert_audit_page
from tocsin.store.sql.calendars.store import SqlCalendarEdits
from tocsin.store.sql.common.base import read_method
from tocsin.store.sql.dependencies.edited_parents import continue_parent_edit
from tocsin.store.sql.dependencies.handler_links import continue_handler_rename
from tocsin.store.sql.dependencies.wakeups import continue_wakeup
from tocsin.store.sql.jobs.store import SqlJobs
from tocsin.store.sql.operations.rows import list_first_operations
from tocsin.store.sql.results.starts import continue_start


class SqlOperations(SqlJobs, SqlCalendarEdits, OperationStore):
    """The SQL implementation of ``OperationStore``."""

    list_operations = read_method(list_first_operations)

    @override
    async def continue_operation(self, operation: Operation, *, now: Millis) -> Sequence[Execution]:
        match operation.kind:
            case OperationKind.JOB_BATCH:
                await self._insert_section(operation.subject, None)
            case OperationKind.JOB_CHANGE:
                return await self.continue_change(operation.subject, now=now) or ()
            case OperationKind.CALENDAR_EDIT:
                await self._continue_calendar_edit(operation.subject, now)
            case OperationKind.PARENT_EDIT:
                await self._db.write(lambda conn: continue_parent_edit(conn, operation), "bulk")
            case OperationKind.HANDLER_RENAME:
                await self._write(lambda tx: continue_handler_rename(tx, operation, now), "bulk")
            case OperationKind.FOLLOWER_START:
                await self._write(lambda tx: continue_start(tx, operation, now), "bulk")
            case OperationKind.WAKEUP:
                await self._db.write(lambda conn: continue_wakeup(conn, operation, now), "bulk")
            case OperationKind.AUDIT:
                await self._write(lambda tx: insert_audit_page(tx, operation), "bulk")
            case _:
                assert_never(operation.kind)
        return ()
