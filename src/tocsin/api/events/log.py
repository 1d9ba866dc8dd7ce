"""A ring buffer of recent events, which lets clients resume an event stream.

Events are serialized only when read, because each job run produces several and usually no client is
listening.
"""

import asyncio
import sys
from bisect import bisect_right
from collections import deque
from collections.abc import (
    AsyncGenerator,
    Awaitable,
    Callable,
    Collection,
    Iterator,
    Mapping,
    Sequence,
)
from contextlib import contextmanager
from dataclasses import dataclass
from operator import attrgetter
from typing import TypeAlias, assert_never

import orjson

from tocsin.api.events.render import (
    JOB_ROW,
    Event,
    Row,
    compact_execution,
    execution_event,
    job_event,
    reset_event,
)
from tocsin.cluster.bus import (
    Bus,
    CallsStarted,
    ChangeEvent,
    CommandsWaiting,
    EventsLost,
    ExecutionsChanged,
    JobsChanged,
    WorkDue,
)
from tocsin.domain.executions.model import State
from tocsin.listeners import Listeners
from tocsin.services.common.slots import SlotLimiter

HEARTBEAT = 15.0
"""Seconds of silence after which a comment is sent, so that proxies keep the connection."""

BATCH_DELAY = 0.02
"""Seconds to wait for more events, so that a burst is sent in one write."""

MAX_EVENTS_PER_WRITE = 500
"""The maximum number of events that are sent in one write."""

MAX_READERS = 256
MAX_READERS_PER_KEY = 64
"""Maximum readers per key."""

JOB_TYPES = tuple(
    f"job.{word}"
    for word in ("created", "updated", "paused", "resumed", "cancelled", "completed", "deleted")
)
EXECUTION_TYPES = (*(f"execution.{state.value}" for state in State), "execution.started")
TYPES = (*JOB_TYPES, *EXECUTION_TYPES)
"""Every type of event."""

VisibilityCheck: TypeAlias = Callable[[Sequence[str]], Awaitable[Collection[str]]]

MAX_CACHED_JOBS = 10_000
"""Size of the job visibility cache of a tag-restricted reader."""

_STARTED = "execution.started"
_RESET = "reset"
_MAX_MERGED_ROWS = 100


@dataclass(frozen=True, kw_only=True, slots=True)
class EventSubscription:
    """The filter that selects which events a client of the event stream receives."""

    types: frozenset[str] | None = None
    """The event types to send; ``None`` for all."""
    job: str | None = None
    """The id or name of the only job whose events are sent, if any."""
    namespace: str | None = None
    """The namespace whose events are sent; ``None`` for all."""
    visible: VisibilityCheck | None = None
    """Filters job ids to those the reader may see; ``None`` allows all."""
    reader: str | None = None
    """The id of the reader's API key."""
    max_rate: int | None = None
    """The most events to send in a second; ``None`` for no limit."""

    @property
    def skips_above(self) -> int | None:
        """Its ``max_rate``, if every start and success in its namespace counts towards that."""
        has_types = self.types is None or self.types >= {_STARTED, "execution.succeeded"}
        return self.max_rate if has_types and self.job is None and self.visible is None else None


class _Allowance:
    """How many more events a reader may get in the present second."""

    def __init__(self, per_second: int | None) -> None:
        self._per_second = per_second or sys.maxsize
        self._time = asyncio.get_running_loop().time
        self._renewed_at = self._time() + 1
        self._sent = 0

    @property
    def left(self) -> int:
        if (now := self._time()) >= self._renewed_at:
            self._renewed_at, self._sent = now + 1, 0
        return self._per_second - self._sent

    def spend(self, events: int) -> None:
        self._sent += events

    async def wait(self) -> None:
        await asyncio.sleep(self._renewed_at - self._time())
        self._renewed_at = self._time()


class _EventBatch:
    """Events that were published together."""

    __slots__ = ("_events", "_kind", "_rows", "first")

    def __init__(self, first: int, kind: str, rows: list[Row]) -> None:
        self.first = first
        self._kind = kind
        self._rows = rows
        self._events: dict[int, Event] = {}

    def __len__(self) -> int:
        return len(self._rows)

    def try_extend(self, kind: str, rows: list[Row]) -> bool:
        """Append events to this batch and return whether that was possible.

        It is possible if the batch has the same event type, enough space, and has not been read
        yet.
        """
        capacity = _MAX_MERGED_ROWS - len(self._rows)
        if self._kind != kind or self._events or len(rows) > capacity:
            return False
        self._rows += rows
        return True

    def event(self, position: int) -> Event:
        """Return the event with a sequence number, rendering and caching it on first use."""
        event = self._events.get(position)
        if event is None:
            if self._kind == _RESET:
                render = reset_event
            else:
                render = job_event if self._kind.startswith("job.") else execution_event
            event = self._events[position] = render(self._kind, self._rows[position - self.first])
        return event


class EventLog:
    """A buffer of the last ``capacity`` job and execution events from the event bus.

    Event ids are ``<incarnation>-<n>``. The incarnation identifies this process, so ids issued by
    other processes are recognized as unknown.
    """

    def __init__(self, bus: Bus, *, incarnation: str, capacity: int = 10_000) -> None:
        self._incarnation = incarnation
        self._capacity = capacity
        self._batches: deque[_EventBatch] = deque()
        self._next = 1
        self._wakers: dict[asyncio.Event, EventSubscription] = {}
        self._slots = SlotLimiter(total=MAX_READERS, per_key=MAX_READERS_PER_KEY)
        self._closed = False
        self._stop = bus.listen(self._on_change)
        self.reader_starts = Listeners[[]]()
        """Notified before a reader starts, to subscribe to other nodes' events."""

    def close(self) -> None:
        """End all streams so that shutdown does not wait for them."""
        self._stop()
        self._closed = True
        self._wake_readers()

    @property
    def reader_count(self) -> int:
        """The number of active readers."""
        return len(self._wakers)

    def find_rates(self) -> dict[str, int]:
        """Return, for the namespaces whose readers all skip events, how many they take a second."""
        readers, found = self._wakers.values(), {}
        for namespace in {reader.namespace for reader in readers if reader.namespace}:
            rates = [own.skips_above for own in readers if own.namespace in {namespace, None}]
            if all(rates):
                found[namespace] = max(filter(None, rates))
        return found

    def rejection_reason(self, reader: str | None) -> str | None:
        """Return why a new event stream must be refused (too many are open), or ``None``."""
        return self._slots.limit_reached(reader)

    @property
    def last_id(self) -> str:
        """The id of the newest event."""
        return f"{self._incarnation}-{self._next - 1}"

    @property
    def _oldest_position(self) -> int:
        """The sequence number of the oldest event that is still in the buffer."""
        return self._batches[0].first if self._batches else self._next

    def _on_change(self, event: ChangeEvent) -> None:
        if isinstance(event, CallsStarted):  # for each call, and ``match`` is slow
            self._add_start_events(list(map(compact_execution, event.executions)))
            return
        match event:
            case ExecutionsChanged(executions=executions):
                if executions:
                    self._append_batch(
                        "execution", [compact_execution(execution) for execution in executions]
                    )
            case JobsChanged(change=change, jobs=jobs):
                if jobs:
                    self._append_batch(f"job.{change}", [JOB_ROW(job) for job in jobs])
            case EventsLost():
                self._append_batch(_RESET, [(f"{self._incarnation}-{self._next}",)])
            case WorkDue() | CommandsWaiting():
                pass
            case _:
                assert_never(event)

    def _append_batch(self, kind: str, rows: list[Row]) -> None:
        dropped = max(0, len(rows) - self._capacity)
        if dropped:
            rows = rows[dropped:]
        batches = self._batches
        batches.append(_EventBatch(self._next + dropped, kind, rows))
        self._next += dropped + len(rows)
        # Drop a batch once the later batches fill the buffer.
        oldest = self._next - self._capacity
        while len(batches) > 1 and batches[1].first <= oldest:
            batches.popleft()
        if self._wakers:
            self._wake_readers()

    def _add_start_events(self, rows: list[Row]) -> None:
        """Buffer ``execution.started`` events, appending them to the newest batch if possible."""
        last = self._batches[-1] if self._batches else None
        if last is None or not last.try_extend(_STARTED, rows):
            self._append_batch(_STARTED, rows)
            return
        self._next += len(rows)
        if self._wakers:
            self._wake_readers()

    def _wake_readers(self) -> None:
        for waker in self._wakers:
            waker.set()

    def _position_after(self, last_event_id: str | None) -> int | None:
        """Return the number of the event after the given id, or ``None`` if the id is unknown."""
        if last_event_id is None:
            return self._next
        incarnation, _, number = last_event_id.rpartition("-")
        if incarnation != self._incarnation or not number.isdecimal() or len(number) > 18:
            return None
        position = int(number) + 1
        return position if self._oldest_position <= position <= self._next else None

    async def read(
        self, last_event_id: str | None, subscription: EventSubscription
    ) -> AsyncGenerator[bytes]:
        """Yield the server-sent events that follow ``last_event_id``, or only new ones without it.

        A ``reset`` event tells the client that it missed events: the id is unknown, events from
        other nodes were lost, there were more than ``max_rate``, or the client read too slowly. In
        the last case the stream also ends.
        """
        allowance = _Allowance(subscription.max_rate)
        visibility: dict[str, bool] = {}
        with self._register_reader(subscription) as waker:
            position = self._position_after(last_event_id)
            yield b"retry: 2000\n\n"
            if position is None:
                position = self._next
                yield self._encode_reset_event("unknown_id")
            while not self._closed:
                waker.clear()
                if position < self._oldest_position:
                    yield self._encode_reset_event("too_slow")
                    return
                left = allowance.left
                if not left and position < self._next:
                    # Skipped events are never rendered, which is most of what a reader costs.
                    await allowance.wait()
                    position = self._next
                    yield self._encode_reset_event("too_many")
                    continue
                end = min(self._next, position + min(left, MAX_EVENTS_PER_WRITE))
                if subscription.visible is not None:
                    await self._load_visibility(
                        position, end, subscription, subscription.visible, visibility
                    )
                    if position < self._oldest_position:
                        continue  # evicted during the lookup
                text, position = self._encode_matching_events(
                    position, end, subscription, visibility
                )
                if text:
                    allowance.spend(text.count(b"\n\n"))
                    yield text
                elif position == self._next and not await _wait_for_event(waker, HEARTBEAT):
                    yield b": heartbeat\n\n"
                else:
                    await asyncio.sleep(BATCH_DELAY)

    @contextmanager
    def _register_reader(self, subscription: EventSubscription) -> Iterator[asyncio.Event]:
        waker = asyncio.Event()
        with self._slots.reserve(subscription.reader):
            self._wakers[waker] = subscription
            try:
                self.reader_starts.notify()
                yield waker
            finally:
                del self._wakers[waker]

    async def _load_visibility(
        self,
        position: int,
        end: int,
        subscription: EventSubscription,
        visible: VisibilityCheck,
        visibility: dict[str, bool],
    ) -> None:
        """Record in ``visibility`` which jobs in a range of events the client may see."""
        ids: set[str] = set()
        for _, event in self._events(position, end):
            if event.job_id and event.namespace == subscription.namespace:
                if event.kind.startswith("job."):
                    visibility.pop(event.job_id, None)  # it may have other tags now
                ids.add(event.job_id)
        if len(visibility) > MAX_CACHED_JOBS:
            visibility.clear()
        unknown = sorted(ids - visibility.keys())
        if unknown:
            seen = await visible(unknown)
            visibility.update((event_id, event_id in seen) for event_id in unknown)

    def _events(self, position: int, end: int) -> Iterator[tuple[int, Event]]:
        """Yield the number and content of each buffered event from ``position`` up to ``end``."""
        index = bisect_right(self._batches, position, key=attrgetter("first")) - 1
        while position < end:
            batch = self._batches[index]
            stop = min(end, batch.first + len(batch))
            yield from enumerate(map(batch.event, range(position, stop)), position)
            position = stop
            index += 1

    def _encode_matching_events(
        self,
        position: int,
        end: int,
        subscription: EventSubscription,
        visibility: Mapping[str, bool],
    ) -> tuple[bytes, int]:
        """Return the subscribed events in a range as SSE bytes, and the next read position."""
        parts = [
            b"id: %b-%d\nevent: %b\ndata: %b\n\n"
            % (self._incarnation.encode(), number, event.kind.encode(), event.data)
            for number, event in self._events(position, end)
            if _matches_subscription(event, subscription, visibility)
        ]
        return b"".join(parts), max(position, end)

    def _encode_reset_event(self, reason: str) -> bytes:
        data = orjson.dumps({"reason": reason, "last_event_id": self.last_id})
        return b"id: %b\nevent: reset\ndata: %b\n\n" % (self.last_id.encode(), data)


async def _wait_for_event(waker: asyncio.Event, seconds: float) -> bool:
    try:
        async with asyncio.timeout(seconds):
            await waker.wait()
    except TimeoutError:
        return False
    return True


def _matches_subscription(
    event: Event, subscription: EventSubscription, visibility: Mapping[str, bool]
) -> bool:
    if event.kind == _RESET:
        return True
    if subscription.namespace is not None and subscription.namespace != event.namespace:
        return False
    if subscription.visible is not None and not visibility.get(event.job_id, False):
        return False
    if subscription.job is not None and subscription.job not in {event.job_id, event.job_name}:
        return False
    return subscription.types is None or event.kind in subscription.types


def parse_event_types(names: Sequence[str]) -> frozenset[str]:
    """Expand event type names; ``job`` and ``execution`` select a whole group.

    Raises ``ValueError`` with the unknown name.
    """
    types: set[str] = set()
    for name in names:
        if name == "job":
            types.update(JOB_TYPES)
        elif name == "execution":
            types.update(EXECUTION_TYPES)
        elif name in TYPES:
            types.add(name)
        else:
            raise ValueError(name)
    return frozenset(types)
