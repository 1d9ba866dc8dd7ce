"""The store's interface for work that takes several transactions.

The transaction of a change does as much as fits, and stores an ``Operation`` for the rest. Each
step stores its work and its progress together, so any node can take the next one.
"""

from collections.abc import Sequence
from enum import StrEnum
from typing import NamedTuple, Protocol

from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis


class OperationKind(StrEnum):
    """What an operation does, and to which subject."""

    JOB_BATCH = "job_batch"
    """Inserts the jobs of a namespace's committed batch."""
    JOB_CHANGE = "job_change"
    """Applies a job's pause, edit or deletion to its waiting runs."""
    CALENDAR_EDIT = "calendar_edit"
    """Gives the new days of the calendar ``namespace/name`` to its jobs and monitors."""
    PARENT_EDIT = "parent_edit"
    """Writes a parent's edit to the links of its children."""
    HANDLER_RENAME = "handler_rename"
    """Writes the new names of a namespace's failure handlers to the jobs that name them."""
    FOLLOWER_START = "follower_start"
    """Creates the runs of a parent's followers, after its success."""
    WAKEUP = "wakeup"
    """Has the waiting runs checked that one transaction has affected. Its subject is random."""
    AUDIT = "audit"
    """Inserts a page of a change's audit entries. Its subject is the id of the first."""


class Operation(NamedTuple):
    """Unfinished work."""

    kind: OperationKind
    subject: str
    namespace: str
    state: str
    """What is left to do, in a form that depends on the kind."""
    position: str = ""
    """Orders the operations of one kind and subject. Only the first is continued."""


class OperationStore(Protocol):
    """Store methods for unfinished operations."""

    async def list_operations(self) -> Sequence[Operation]:
        """Return the first operation of each kind and subject."""

    async def continue_operation(self, operation: Operation, *, now: Millis) -> Sequence[Execution]:
        """Take the next step, if another node has left one; return the runs that a change ended."""
