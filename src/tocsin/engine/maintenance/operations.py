"""Continue unfinished operations, with the namespaces in turn."""

from collections.abc import Callable, Collection, Mapping
from itertools import count

from tocsin.cluster.bus import Bus, ExecutionsChanged
from tocsin.domain.instant import SECOND, Millis
from tocsin.store.port.operations import Operation, OperationKind, OperationStore

DELAY: Millis = SECOND
"""For how long an operation is left to its request, or left alone after an error."""

_DONE_BY_REQUESTS = (OperationKind.JOB_BATCH, OperationKind.JOB_CHANGE, OperationKind.CALENDAR_EDIT)
"""A request takes these steps itself, because its response describes their result."""


class OperationResumer:
    """Takes one step for each namespace in a round, in the operation that has waited longest."""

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
        """Finish the operations. One that fails holds up no other, and raises after them."""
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
