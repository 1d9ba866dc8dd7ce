"""The successes of parents without a schedule for which some children have no run yet.

Each is stored as an operation. A parent's operations are numbered, so that a child gets its runs in
the order of the successes.
"""

from typing import NamedTuple, Self

from sqlalchemy import Connection

from tocsin.domain.periods.identity import PeriodKey
from tocsin.store.port.operations import Operation, OperationKind
from tocsin.store.sql.common.ids import FIRST_ID, LAST_ID
from tocsin.store.sql.common.rows import dump_json, load_json
from tocsin.store.sql.common.transaction import Inheritance
from tocsin.store.sql.operations.rows import find_operation, find_operations, save_operation

_KIND = OperationKind.FOLLOWER_START


class Start(NamedTuple):
    """A parent's success, and the children without a run for it: the ids in ``(after, last]``."""

    success: Inheritance
    after: str = FIRST_ID
    last: str = LAST_ID
    """The newest child at the time of the success."""

    @classmethod
    def decode(cls, state: str) -> Self:
        """Read the state of an operation."""
        (parent_id, key, *others), after, last, *_ = load_json(state)
        return cls(Inheritance(parent_id, PeriodKey(*key), *others), after, last)

    def encode(self) -> str:
        """Return the JSON that is stored as the state of its operation."""
        parent_id, key, *others = self.success
        return dump_json([[parent_id, list(key), *others], self.after, self.last])

    def will_start(self, job_id: str) -> bool:
        """Whether a follower of the parent has yet to get its run."""
        return not self.success.audit_only and self.after < job_id <= self.last


def queue_start(conn: Connection, start: Start) -> None:
    """Store a start as its parent's last operation. No other row changes, so this needs no lock."""
    success = start.success
    last = find_operations(conn, _KIND, success.parent_id, "last")
    number = int(last[0].position.partition("/")[0]) + 1 if last else 0
    # Two concurrent transactions may take the same number, so the position also has the period,
    # which keeps it unique.
    position = f"{number:012}/{success.key.time}/{success.key.trigger_id}/{success.audit_only:d}"
    save_operation(
        conn, Operation(_KIND, success.parent_id, success.namespace, start.encode(), position)
    )


def has_unfinished_start(conn: Connection, parent_id: str | None = None) -> bool:
    """Whether a parent (by default, any) has a success for which some children have no run yet."""
    return find_operation(conn, _KIND, parent_id) is not None


def list_unfinished_starts(conn: Connection, parent_id: str) -> list[Start]:
    """Return a parent's successes for which some children have no run yet."""
    return [Start.decode(start.state) for start in find_operations(conn, _KIND, parent_id)]
