"""Continue operations: stored changes that are too large for one transaction."""

from collections.abc import Callable, Collection, Mapping
from itertools import count

from tocsin.cluster.bus import Bus, ExecutionsChanged
from tocsin.domain.instant import SECOND, Millis
from tocsin.store.port.operations import Operation, OperationKind, OperationStore

DELAY: Millis = SECOND
"""How long to leave an operation alone after an error, or while an API request may be doing it."""

_DONE_BY_REQUESTS = (OperationKind.JOB_BATCH, OperationKind.JOB_CHANGE, OperationKind.CALENDAR_EDIT)
"""The operations that the API request performs itself, because its response gives their result."""


class OperationResumer:
    """Continues operations in rounds: one step of each namespace's longest-waiting operation."""

    def __init__(
        self,
        *,
        store: OperationStore,
        now: Callable[[], Millis],
        bus: Bus,
        wake: Callable[[], None],
    ) -> None:
        self._store = store
        self._now = now
        self._bus = bus
        self._wake = wake
        self._delayed_at: dict[Operation, Millis] = {}

    async def step(self, _now: Millis) -> None:
        """Continue operations until none is ready. If one fails, go on, and raise at the end."""
        rounds: dict[tuple[OperationKind, str], int] = {}
        numbers, failure = count(1), None
        while chosen := self._choose(await self._store.list_operations(), rounds):
            for operation in chosen:
                rounds[operation.kind, operation.subject] = next(numbers)
                try:
                    ended = await self._store.continue_operation(operation, now=self._now())
                except Exception as error:  # noqa: BLE001
                    # Remember the error and raise it at the end, so that the other operations still
                    # advance.
                    self._delayed_at[operation], failure = self._now(), error
                else:
                    if ended:
                        self._bus.publish(ExecutionsChanged(executions=ended))
            self._wake()
        if failure is not None:
            raise failure

    def _choose(
        self, operations: Collection[Operation], rounds: Mapping[tuple[OperationKind, str], int]
    ) -> Collection[Operation]:
        def last_round(operation: Operation) -> int:
            return rounds.get((operation.kind, operation.subject), 0)

        now = self._now()
        self._delayed_at = {
            operation: self._delayed_at.get(operation, now)
            for operation in operations
            if operation in self._delayed_at
            or (operation.kind in _DONE_BY_REQUESTS and not last_round(operation))
        }
        by_namespace: dict[str, Operation] = {}
        for operation in sorted(operations, key=last_round):
            if abs(now - self._delayed_at.get(operation, 0)) >= DELAY:
                by_namespace.setdefault(operation.namespace, operation)
        return by_namespace.values()
