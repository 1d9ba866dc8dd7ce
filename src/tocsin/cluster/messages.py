"""The wire format between nodes: small items, packed into messages of bounded size.

A message is a JSON object ``{"from": …, "n": …, "news": [item, …]}`` with the sender, a per-sender
sequence number, and the items. An item is a list that begins with its kind:

- ``["job", change, id, version]``: a job changed; the receiver loads it from the store.
- ``["run", started, …]``: an execution's event fields; ``started`` is true if its call has just
  started, and false for any other change.
- ``["due", instant]``: work can be claimed at that time.
- ``["commands", namespace]``: commands wait for a runner.
- ``["lost", count]``: the sender dropped ``count`` items because its queue overflowed.
- ``["want"]``: the sender subscribes to all execution events. ``["rates", {namespace: count}]`` may
  follow, with the most starts and successes a second that its readers take.

Unknown kinds are ignored, so that nodes of different versions can interoperate.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice, pairwise, repeat
from operator import attrgetter
from typing import Any, TypeAlias

import orjson
from msgspec import Struct, json

from tocsin.domain.executions.model import (
    EVENT_FIELDS,
    Attempt,
    ErrorKind,
    Execution,
    Reason,
    State,
    TriggerKind,
)
from tocsin.domain.instant import Millis

MAX_MESSAGE = 7_900
"""The maximum size of a message in bytes; a PostgreSQL notification holds 7,999."""

MAX_ERROR = 500
"""Maximum characters of an error in an event."""

_MAX_RATES = 50


class JobChangedItem(Struct, frozen=True, array_like=True, tag="job"):
    """A message item reporting that a job changed."""

    change: str
    job_id: str
    version: int


@dataclass(frozen=True, slots=True)
class ExecutionItem:
    """A message item reporting that an execution changed or that its call started."""

    execution: Execution
    started: bool


class WorkDueItem(Struct, frozen=True, array_like=True, tag="due"):
    """A message item reporting that executions can be claimed at time ``at``."""

    at: Millis


class CommandsWaitingItem(Struct, frozen=True, array_like=True, tag="commands"):
    """A message item reporting that command jobs are waiting for a runner."""

    namespace: str


class DroppedItem(Struct, frozen=True, array_like=True, tag="lost"):
    """A message item reporting how many items the sender dropped on overflow."""

    count: int


@dataclass(frozen=True, slots=True)
class SubscribeItem:
    """A message item that subscribes the sender to execution events."""

    rates: Mapping[str, int] = field(default_factory=dict)


Item: TypeAlias = (
    JobChangedItem | ExecutionItem | WorkDueItem | CommandsWaitingItem | DroppedItem | SubscribeItem
)


@dataclass(frozen=True, slots=True)
class Message:
    """A decoded message from another node: its sender, sequence number and items."""

    sender: str
    number: int
    items: Sequence[Item]


_EVENT_VALUES: Callable[[Any], tuple[Any, ...]] = attrgetter(*EVENT_FIELDS, "owner")

_OWNER = 2 + len(EVENT_FIELDS)
"""The owner's index in an item."""


def encode_item(item: Item) -> bytes:
    """Encode a message item as JSON of bounded size."""
    if isinstance(item, ExecutionItem):
        return _encode_execution(item.execution, item.started)
    if isinstance(item, SubscribeItem):
        rates = dict(islice(item.rates.items(), _MAX_RATES))
        return b'["want"],%b' % json.encode(["rates", rates]) if rates else b'["want"]'
    return json.encode(item)


def _encode_execution(execution: Execution, started: bool) -> bytes:
    values = _EVENT_VALUES(execution)
    attempts = execution.attempts
    if not attempts:
        return orjson.dumps(("run", started, *values))
    first, last = execution.first_started_attempt or attempts[0], attempts[-1]
    summary = (len(attempts), first.started_at, last.started_at, last.duration_ms, last.http_status)
    error = last.error
    if error is not None:
        # A lone surrogate cannot be encoded as UTF-8.
        error = error[:MAX_ERROR].encode("utf-8", "replace").decode()
    item = orjson.dumps(("run", started, *values, *summary, last.error_kind, error, last.node))
    # A separate item: nodes skip unknown items, but reject one that is longer than they expect.
    if not first.started:
        return b'%b,["unstarted"]' % item
    return b'%b,["delay",%d]' % (item, first.send_delay_ms) if first.send_delay_ms else item


def fits_in_message(head: bytes, size: int, item: bytes) -> bool:
    """Return whether ``item`` fits in a message that already holds ``size`` bytes of items."""
    return len(head) + size + len(item) + 1 + len(_TAIL) <= MAX_MESSAGE


def encode_message_prefix(sender: str, number: int) -> bytes:
    """Encode the start of a JSON message, with its sender and sequence number."""
    return orjson.dumps({"from": sender, "n": number})[:-1] + b',"news":['


def build_message(head: bytes, items: Sequence[bytes]) -> bytes:
    """Assemble a complete JSON message from its encoded prefix and items."""
    return head + b",".join(items) + _TAIL


_TAIL = b"]}"


def decode_message(message: bytes, *, only_of: str | None = None) -> Message:
    """Decode a message from another node; raise ``ValueError`` if it is invalid.

    If ``only_of`` is a node id, then to save time the result omits items about executions that this
    node does not own, and items that report the start of a call.
    """
    try:
        content = orjson.loads(message)
        sender, number = content["from"], content["n"]
        if not isinstance(sender, str) or not isinstance(number, int):
            raise TypeError("no sender or number")
        news: list[Any] = [*content["news"], None]
        items = [
            item
            for raw, following in pairwise(news)
            if (only_of is None or raw[0] != "run" or (raw[_OWNER] == only_of and not raw[1]))
            and (item := _decode_item(raw, following)) is not None
        ]
    except (TypeError, KeyError, IndexError) as error:
        raise ValueError(f"not a message: {error}") from error
    return Message(sender, number, items)


def _decode_item(raw: Any, following: Any) -> Item | None:
    match raw:
        case ["run", bool(started), *shown]:
            return ExecutionItem(_decode_execution(shown, following), started)
        case ["job", str(change), str(job_id), int(version)]:
            return JobChangedItem(change, job_id, version)
        case ["due", int(at)]:
            return WorkDueItem(at)
        case ["commands", str(namespace)]:
            return CommandsWaitingItem(namespace)
        case ["lost", int(count)]:
            return DroppedItem(count)
        case ["want"]:
            return SubscribeItem(_decode_rates(following))
        case [str(), *_]:
            return None
        case _:
            raise ValueError("an item without a kind")


def _decode_rates(raw: Any) -> dict[str, int]:
    match raw:
        case ["rates", dict(rates)] if all(isinstance(rate, int) for rate in rates.values()):
            return rates
        case _:
            return {}


def _decode_send_delay(raw: Any) -> int:
    match raw:
        case ["delay", int(delay)]:
            return delay
        case _:
            return 0


def _decode_execution(values: list[Any], following: Any) -> Execution:
    (
        execution_id, job_id, job_name, namespace, trigger, fire_time, due, state, reason,
        available_at, finished_at, skipped_until, skipped_count, retry_of, owner, *summary,
    ) = values  # fmt: skip
    return Execution(
        id=execution_id,
        job_id=job_id,
        job_name=job_name,
        namespace=namespace,
        job_version=0,
        trigger=TriggerKind(trigger),
        fire_time=fire_time,
        due=due,
        state=State(state),
        reason=None if reason is None else Reason(reason),
        available_at=available_at,
        lane=0,
        exact=False,
        owner=owner,
        retry_of=retry_of,
        skipped_until=skipped_until,
        skipped_count=skipped_count,
        attempts=_decode_attempts(summary, following) if summary else (),
        finished_at=finished_at,
    )


def _decode_attempts(summary: list[Any], following: Any) -> tuple[Attempt, ...]:
    """Build an approximate attempt list from the attempt count, first start and last result."""
    count, first_at, last_at, duration, http_status, error_kind, error, node = summary
    send_delay, started = _decode_send_delay(following), following != ["unstarted"]
    last = Attempt(
        number=count,
        started_at=last_at,
        duration_ms=duration,
        send_delay_ms=send_delay if count == 1 else 0,
        http_status=http_status,
        error_kind=None if error_kind is None else ErrorKind.decode(error_kind),
        error=error,
        node=node,
        started=started,
    )
    if count == 1:
        return (last,)
    first = Attempt(
        number=1,
        started_at=first_at,
        duration_ms=0.0,
        send_delay_ms=send_delay,
        node=node,
        started=started,
    )
    return (*repeat(first, min(count - 1, 10_000)), last)
