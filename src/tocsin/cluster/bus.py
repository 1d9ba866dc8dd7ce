"""An in-process bus for change events. Events only reduce latency: polling finds changes too."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TypeAlias

from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.value import Value


class JobsChanged(Value, frozen=True, kw_only=True):
    """Event: jobs were created, edited, paused, resumed, cancelled, completed or deleted."""

    change: str
    """``created``, ``updated``, ``paused``, ``resumed``, ``cancelled``, ``completed`` or
    ``deleted``."""
    jobs: Sequence[Job]
    due_at: Millis | None = None
    """The earliest instant at which one of the jobs is due."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ExecutionsChanged:
    """Event: executions were created, started or ended."""

    executions: Sequence[Execution]
    """Pending ones may be claimed from ``available_at`` on; ended ones carry their last owner."""
    deferred: bool = False
    """Whether this process ended a deferred attempt of each, which the engine logs and counts."""


class CallsStarted(Value, frozen=True, kw_only=True):
    """Event: the calls to these executions' targets have started."""

    executions: Sequence[Execution]


@dataclass(frozen=True, kw_only=True, slots=True)
class WorkDue:
    """Event: executions can be claimed at time ``at``."""

    at: Millis


@dataclass(frozen=True, kw_only=True, slots=True)
class CommandsWaiting:
    """Event: command jobs of a namespace are waiting for a runner to take them."""

    namespace: str


@dataclass(frozen=True, kw_only=True, slots=True)
class EventsLost:
    """Event: messages from other nodes were lost, so listeners must reload from the store."""

    count: int | None
    """The number lost, if known."""


ChangeEvent: TypeAlias = (
    JobsChanged | ExecutionsChanged | CallsStarted | WorkDue | CommandsWaiting | EventsLost
)
Listener: TypeAlias = Callable[[ChangeEvent], None]


class Bus:
    """Delivers events to local listeners, synchronously and in order.

    Listeners must be quick and must not raise.
    """

    def __init__(self) -> None:
        self._listeners: tuple[Listener, ...] = ()
        self.relaying = False
        """Whether the event being delivered comes from another node."""

    def listen(self, listener: Listener) -> Callable[[], None]:
        """Add a listener; the returned function removes it."""
        self._listeners += (listener,)

        def stop() -> None:
            self._listeners = tuple(other for other in self._listeners if other is not listener)

        return stop

    def publish(self, event: ChangeEvent) -> None:
        """Pass an event to every listener, synchronously."""
        for listener in self._listeners:
            listener(event)
