"""Relay of local change events to the other nodes that share a database.

``Relay`` sends bus events in batches over a ``Transport``, and publishes received events locally
without forwarding them. Messages may be lost, duplicated or late; polling catches anything missed.

A transport's ``send`` broadcasts up to ``MAX_MESSAGE`` bytes of UTF-8 without NUL, and may be slow.
If ``send`` raises, receivers see a sequence gap. The transport passes incoming messages to
``Relay.receive`` in the event loop (echoes are ignored), and calls ``Relay.report_lost_messages``
if messages may have been lost.

Priority goes to job changes, due times, and executions that this node ended while another node
owned them. Other execution events are sent only while some node subscribes, to save work. On
overflow the oldest events are dropped and counted.
"""

import asyncio
import time
import uuid
from collections import deque
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from itertools import groupby
from typing import Protocol, assert_never

import structlog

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
from tocsin.cluster.messages import (
    CommandsWaitingItem,
    DroppedItem,
    ExecutionItem,
    Item,
    JobChangedItem,
    SubscribeItem,
    WorkDueItem,
    build_message,
    decode_message,
    encode_item,
    encode_message_prefix,
    fits_in_message,
)
from tocsin.cluster.subscribers import SUBSCRIPTION_TTL, Subscribers
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job

log = structlog.stdlib.get_logger("tocsin.engine")

LINGER = 0.02
"""Seconds to wait for more events before sending a batch."""

MAX_PER_SECOND = 200
"""The maximum messages per second; a tenth of that may be sent in a burst."""

MAX_URGENT = 10_000
"""The queue limit for job changes and ended executions, when sending and when receiving."""

MAX_WAITING = 2_000
"""The queue limit for other events to send; the oldest are dropped on overflow."""

SEND_TIMEOUT = 5.0
"""The timeout in seconds for sending a message."""

LOSS_REPORT_INTERVAL = 1.0
"""Seconds between loss reports, each of which makes readers reload."""

FLUSH_TIMEOUT = 1.0
"""Seconds allowed for flushing at shutdown."""

SUBSCRIBE_INTERVAL = 1.0
"""Seconds between subscription renewals."""

SUBSCRIPTION_GRACE = 60.0
"""Seconds that a node stays subscribed after its last reader leaves."""

READ_BATCH = 500
"""The number of changed jobs to read from the store at once."""

READ_RETRY_DELAY = 0.1
"""Seconds before rereading a job whose change has not reached this node's store yet."""

MAX_READS = 20

MAX_SENDERS = 1_000


class Transport(Protocol):
    """Broadcasts messages to all other nodes that share the database."""

    async def send(self, message: bytes) -> None:
        """Broadcast a message; raises if sending fails, but loss may also go undetected."""


ReadJobs = Callable[[Sequence[str]], Awaitable[dict[str, Job]]]


class Relay:
    """Exchanges change events with other nodes.

    ``own()`` returns this node's id. ``has_readers()`` returns whether clients are reading this
    node's event stream, ``read_rates()`` how many events of a namespace they take in a second, and
    ``claims_alone()`` whether no other node claims executions.
    """

    def __init__(
        self,
        *,
        bus: Bus,
        transport: Transport,
        read_jobs: ReadJobs,
        own: Callable[[], str],
        has_readers: Callable[[], bool] = lambda: False,
        read_rates: Callable[[], Mapping[str, int]] = dict,
        claims_alone: Callable[[], bool] = lambda: False,
        max_per_second: float = MAX_PER_SECOND,
        monotonic: Callable[[], float] = time.monotonic,
    ) -> None:
        self._bus = bus
        self._transport = transport
        self._read_jobs = read_jobs
        self._own = own
        self._has_readers = has_readers
        self._read_rates = read_rates
        self._claims_alone = claims_alone
        self._monotonic = monotonic
        self._sender = uuid.uuid4().hex[:12]
        self._number = 1
        self._urgent: deque[Item] = deque()
        self._waiting: deque[Item] = deque()
        self._dropped = 0
        self._loss_reported_at = float("-inf")
        self._due: Millis | None = None
        self._commands: set[str] = set()
        self._subscribe_pending = False
        self._carry: bytes | None = None
        self._has_items = asyncio.Event()
        self._rate = max_per_second
        self._burst = max(1.0, max_per_second / 10)
        self._credit = self._burst
        self._credit_at = monotonic()
        self._subscribers = Subscribers(monotonic)
        self._subscribed_until = float("-inf")
        self._subscribed_at = float("-inf")
        self._numbers: dict[str, int] = {}
        self._to_read: deque[tuple[JobChangedItem, int]] = deque()
        self._some_to_read = asyncio.Event()
        self._at_transport = asyncio.Lock()
        self._failed = False
        self._tasks: list[asyncio.Task[None]] = []
        self._listening = ExitStack()

    async def start(self) -> None:
        """Start forwarding local events and processing events from other nodes."""
        self._listening.callback(self._bus.listen(self._on_event))
        self._tasks = [
            asyncio.create_task(self._run_send_loop(), name="relay-send"),
            asyncio.create_task(self._run_job_read_loop(), name="relay-read"),
        ]

    async def stop(self) -> None:
        """Send queued messages for up to ``FLUSH_TIMEOUT`` seconds, then stop the relay."""
        self._listening.close()
        with suppress(TimeoutError):
            async with asyncio.timeout(FLUSH_TIMEOUT):
                while (message := self.next_message()) is not None:
                    await self._send(message)
                async with self._at_transport:
                    pass  # The last send is done.
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def subscribe(self) -> None:
        """Ask the other nodes to send all their execution events to this node."""
        now = self._monotonic()
        if self._subscribed_until < now:
            # Earlier events were not sent here.
            self._publish_locally(EventsLost(count=None))
        self._subscribed_until = now + SUBSCRIPTION_GRACE
        self._subscribe_pending = True
        self._has_items.set()

    def report_lost_messages(self) -> None:
        """Notify local listeners that messages from other nodes may have been lost."""
        self._publish_locally(EventsLost(count=None))

    # --- sending

    def _on_event(self, event: ChangeEvent) -> None:
        if self._bus.relaying:
            return
        match event:
            case JobsChanged(change=change, jobs=jobs, due_at=due_at):
                if due_at is not None:
                    self._enqueue_work_due(due_at)
                urgent = change not in {"created", "completed"}
                if urgent or self._subscribers.exist:
                    items = [JobChangedItem(change, job.id, job.version) for job in jobs]
                    self._enqueue(items, urgent=urgent)
            case ExecutionsChanged(executions=executions):
                self._on_executions(executions)
            case CallsStarted(executions=executions):
                if self._subscribers.exist:
                    wanted = filter(self._is_wanted, executions)
                    self._enqueue([ExecutionItem(execution, started=True) for execution in wanted])
            case WorkDue(at=at):
                self._enqueue_work_due(at)
            case CommandsWaiting(namespace=namespace):
                self._commands.add(namespace)
                self._has_items.set()
            case EventsLost():
                pass
            case _:
                assert_never(event)

    def _on_executions(self, executions: Sequence[Execution]) -> None:
        own, subscribed = self._own(), self._subscribers.exist
        urgent: list[Item] = []
        rest: list[Item] = []
        for execution in executions:
            if execution.state.final:
                # Another node may be running it.
                if execution.owner is not None and execution.owner != own:
                    urgent.append(ExecutionItem(execution, started=False))
                    continue
            elif execution.state is State.PENDING:
                self._enqueue_work_due(execution.available_at or execution.due)
            if subscribed and (
                execution.state is not State.SUCCEEDED or self._is_wanted(execution)
            ):
                rest.append(ExecutionItem(execution, started=False))
        if urgent:
            self._enqueue(urgent, urgent=True)
        if rest:
            self._enqueue(rest)

    @property
    def _is_subscribed(self) -> bool:
        return self._monotonic() < self._subscribed_until

    def _is_wanted(self, execution: Execution) -> bool:
        """Whether to send a start or a success. Readers learn of one that is dropped."""
        is_wanted = self._subscribers.take(execution.namespace)
        if not is_wanted:
            self._dropped += 1
        return is_wanted

    def _enqueue_work_due(self, at: Millis) -> None:
        if self._claims_alone():
            return
        self._due = at if self._due is None else min(self._due, at)
        self._has_items.set()

    def _enqueue(self, items: Sequence[Item], *, urgent: bool = False) -> None:
        """Queue items for sending, and drop the oldest ones if the queue overflows."""
        queue, limit = (self._urgent, MAX_URGENT) if urgent else (self._waiting, MAX_WAITING)
        queue.extend(items)
        while len(queue) > limit:
            queue.popleft()
            self._dropped += 1
        self._has_items.set()

    def next_message(self) -> bytes | None:
        """Build the next message from the queued items, urgent ones first; ``None`` if none."""
        head = encode_message_prefix(self._sender, self._number)
        parts: list[bytes] = []
        size = 0
        while (part := self._next_encoded_item()) is not None:
            if fits_in_message(head, size, part):
                parts.append(part)
                size += len(part) + 1
            elif parts:
                self._carry = part
                break
            else:
                self._dropped += 1  # too large for any message
        if not parts:
            return None
        self._number += 1
        return build_message(head, parts)

    def _next_encoded_item(self) -> bytes | None:
        if self._subscribe_pending:
            self._subscribe_pending, self._subscribed_at = False, self._monotonic()
            return encode_item(SubscribeItem(self._read_rates()))
        if self._due is not None:
            due, self._due = self._due, None
            return encode_item(WorkDueItem(due))
        if self._carry is not None:
            part, self._carry = self._carry, None
            return part
        if self._commands:
            return encode_item(CommandsWaitingItem(self._commands.pop()))
        now = self._monotonic()
        if self._dropped and now - self._loss_reported_at >= LOSS_REPORT_INTERVAL:
            count, self._dropped, self._loss_reported_at = self._dropped, 0, now
            return encode_item(DroppedItem(count))
        if self._urgent:
            return encode_item(self._urgent.popleft())
        if self._waiting:
            return encode_item(self._waiting.popleft())
        return None

    async def _run_send_loop(self) -> None:
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(SUBSCRIBE_INTERVAL):
                    await self._has_items.wait()
            if not (self._subscribe_pending or self._commands):
                await asyncio.sleep(LINGER)
            self._has_items.clear()
            self._renew_subscription()
            while (message := self.next_message()) is not None:
                await self._send(message)
                await asyncio.sleep(self._rate_limit_delay())

    def _renew_subscription(self) -> None:
        now = self._monotonic()
        if self._has_readers():
            self._subscribed_until = now + SUBSCRIPTION_GRACE
        if now < self._subscribed_until and now - self._subscribed_at >= SUBSCRIBE_INTERVAL:
            if not self._subscribe_pending and now - self._subscribed_at >= SUBSCRIPTION_TTL:
                # The subscription expired while this node was stalled.
                self._publish_locally(EventsLost(count=None))
            self._subscribe_pending = True

    def _rate_limit_delay(self) -> float:
        """Charge one message to the rate limit; return the seconds to wait before the next."""
        now = self._monotonic()
        refilled = self._credit + (now - self._credit_at) * self._rate
        self._credit, self._credit_at = min(self._burst, refilled) - 1, now
        return max(0.0, -self._credit / self._rate)

    async def _send(self, message: bytes) -> None:
        try:
            async with self._at_transport, asyncio.timeout(SEND_TIMEOUT):
                await self._transport.send(message)
        except Exception as error:  # noqa: BLE001  # delivery is best effort
            if not self._failed:
                log.warning("relay.failed", error=str(error) or type(error).__name__)
            self._failed = True
        else:
            self._failed = False

    # --- receiving

    def receive(self, message: bytes) -> None:
        """Decode another node's message and publish its events locally; never raises."""
        try:
            decoded = decode_message(message, only_of=None if self._is_subscribed else self._own())
        except ValueError as error:
            log.debug("relay.not_understood", error=str(error))
            return
        if decoded.sender == self._sender:
            return
        expected = self._numbers.pop(decoded.sender, decoded.number)
        self._numbers[decoded.sender] = decoded.number + 1
        if len(self._numbers) > MAX_SENDERS:
            del self._numbers[next(iter(self._numbers))]
        if decoded.number > expected:
            self._publish_locally(EventsLost(count=None))
        # Merge consecutive items of one kind into one event.
        for kind, items in groupby(decoded.items, key=_item_group_key):
            self._handle_items(decoded.sender, kind, list(items))

    def _handle_items(self, sender: str, kind: object, items: list[Item]) -> None:
        if kind == (ExecutionItem, False):
            executions = [item.execution for item in items if isinstance(item, ExecutionItem)]
            self._publish_locally(ExecutionsChanged(executions=executions))
            return
        for item in items:
            match item:
                case ExecutionItem(execution):
                    self._publish_locally(CallsStarted(executions=(execution,)))
                case JobChangedItem():
                    self._queue_job_read(item, 0)
                case WorkDueItem(at):
                    self._publish_locally(WorkDue(at=at))
                case CommandsWaitingItem(namespace):
                    self._publish_locally(CommandsWaiting(namespace=namespace))
                case DroppedItem(count):
                    self._publish_locally(EventsLost(count=count))
                case SubscribeItem(rates):
                    self._subscribers.add(sender, rates)
                case _:
                    assert_never(item)

    def _publish_locally(self, event: ChangeEvent) -> None:
        self._bus.relaying = True
        try:
            self._bus.publish(event)
        finally:
            self._bus.relaying = False

    def _queue_job_read(self, items: JobChangedItem, reads: int) -> None:
        if len(self._to_read) >= MAX_URGENT:
            self._publish_locally(EventsLost(count=1))
            return
        self._to_read.append((items, reads))
        self._some_to_read.set()

    async def _run_job_read_loop(self) -> None:
        while True:
            await self._some_to_read.wait()
            self._some_to_read.clear()
            while self._to_read:
                count = min(READ_BATCH, len(self._to_read))
                await self._publish_changed_jobs([self._to_read.popleft() for _ in range(count)])

    async def _publish_changed_jobs(self, batch: Sequence[tuple[JobChangedItem, int]]) -> None:
        try:
            jobs = await self._read_jobs([items.job_id for items, _ in batch])
        except Exception as error:  # noqa: BLE001  # store errors are reported elsewhere
            log.debug("relay.not_read", error=str(error))
            self._publish_locally(EventsLost(count=len(batch)))
            return
        for change, group in groupby(batch, key=lambda item: item[0].change):
            found = []
            for items, reads in group:
                job = jobs.get(items.job_id)
                if job is not None and job.version >= items.version:
                    found.append(job)
                elif reads < MAX_READS:
                    # The local replica may not have applied the change yet.
                    loop = asyncio.get_running_loop()
                    loop.call_later(READ_RETRY_DELAY, self._queue_job_read, items, reads + 1)
            if found:
                self._publish_locally(JobsChanged(change=change, jobs=found))


def _item_group_key(item: Item) -> object:
    return (type(item), item.started) if isinstance(item, ExecutionItem) else type(item)
