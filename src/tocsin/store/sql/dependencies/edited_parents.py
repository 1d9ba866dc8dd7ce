"""Writing an edit of a parent to the links of its children, ``LINKS_PER_STEP`` at a time.

Until the last link is written, the new values are also stored in an operation, from which readers
take them.
"""

from collections.abc import Mapping
from typing import TypeAlias

from sqlalchemy import Connection, bindparam, select, update

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.store.port.operations import Operation, OperationKind
from tocsin.store.sql.common.ids import FIRST_ID, LAST_ID
from tocsin.store.sql.common.rows import dump_json, load_json
from tocsin.store.sql.dependencies.tables import job_parents
from tocsin.store.sql.dependencies.work import lock_dependencies
from tocsin.store.sql.operations.rows import (
    find_operation,
    find_operations,
    finish_operation,
    lock_operation,
    save_operation,
)

LINKS_PER_STEP = 500

STALE_SPACING: Millis = 10
"""The time added to ``stale_since`` for each link that is written.

Children are updated in order of ``stale_since``. Spreading out a large edit lets the children of a
later, smaller edit have their turn before it is finished.
"""

LinkValues: TypeAlias = Mapping[str, Millis | None]
"""The new values for all links to a parent, by column of ``job_parents``."""

_KIND = OperationKind.PARENT_EDIT

link = job_parents.c
_REST = link.parent_id == bindparam("of"), link.job_id > bindparam("after")
_NEXT = select(link.job_id).where(*_REST).order_by(link.job_id).offset(bindparam("skip")).limit(1)
_UPDATE = update(job_parents).where(*_REST, link.job_id <= bindparam("last"))


def load_unfinished_edits(conn: Connection) -> dict[str, LinkValues]:
    """Return the values that some links still lack, by parent id."""
    return {edit.subject: load_json(edit.state)[0] for edit in find_operations(conn, _KIND)}


def edit_links(conn: Connection, parent: Job | Monitor, values: LinkValues) -> None:
    """Set columns in all links to a parent; an operation writes those beyond the first step.

    This needs ``lock_dependencies``.
    """
    if earlier := find_operation(conn, _KIND, parent.id):
        values = load_json(earlier.state)[0] | values
    _take_step(conn, earlier or Operation(_KIND, parent.id, parent.namespace, ""), values, FIRST_ID)


def continue_parent_edit(conn: Connection, operation: Operation) -> None:
    """Write a stored edit of a parent to the next ``LINKS_PER_STEP`` links."""
    lock_dependencies(conn)
    if locked := lock_operation(conn, operation):
        _take_step(conn, locked, *load_json(locked.state))


def _take_step(conn: Connection, operation: Operation, values: LinkValues, after: str) -> None:
    rest = {"of": operation.subject, "after": after}
    last = conn.scalar(_NEXT, rest | {"skip": LINKS_PER_STEP - 1})
    conn.execute(_UPDATE, {**rest, "last": last or LAST_ID, **values})
    if last is None:
        finish_operation(conn, operation)
        return
    if (stale_since := values.get("stale_since")) is not None:
        values = {**values, "stale_since": stale_since + LINKS_PER_STEP * STALE_SPACING}
    save_operation(conn, operation._replace(state=dump_json([dict(values), last])))
