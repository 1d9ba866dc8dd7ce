"""Events between nodes: bounded messages, important ones first, and no echo."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support import build
from tests.support.stories.virtual_loop import in_virtual_time
from tocsin.cluster import relay as relay_module
from tocsin.cluster.bus import (
    Bus,
    CallsStarted,
    ChangeEvent,
    EventsLost,
    ExecutionsChanged,
    JobsChanged,
    WorkDue,
)
from tocsin.cluster.messages import (
    MAX_ERROR,
    MAX_MESSAGE,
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
)
from tocsin.cluster.relay import MAX_WAITING, SUBSCRIPTION_TTL, Relay
from tocsin.domain.executions.model import Attempt, ErrorKind, Execution, State
from tocsin.domain.jobs.model import Job

JOB = build.job("report")
instants = st.integers(0, 2**47)
texts = st.text(st.characters(codec="utf-8"), max_size=MAX_ERROR)


@st.composite
def executions(draw: st.DrawFn) -> Execution:
    """Executions as events show them: nothing else is told."""
    count = draw(st.integers(0, 4))
    last = Attempt(
        number=count,
        started_at=draw(instants),
        duration_ms=draw(st.floats(0, 1e9)),
        http_status=draw(st.none() | st.integers(100, 599)),
        error_kind=draw(st.none() | st.sampled_from(ErrorKind)),
        error=draw(st.none() | texts),
        node=draw(texts.filter(bool)),
    )
    first = Attempt(number=1, started_at=draw(instants), duration_ms=0.0, node=last.node)
    return replace(
        build.execution(JOB, draw(instants)),
        job_version=0,
        lane=0,
        exact=False,
        state=draw(st.sampled_from(State)),
        owner=draw(st.none() | st.uuids().map(str)),
        available_at=draw(st.none() | instants),
        finished_at=draw(st.none() | instants),
        attempts=(*[first] * (count - 1), last) if count else (),
    )


items = st.one_of(
    st.builds(JobChangedItem, st.sampled_from(["paused", "updated"]), texts, st.integers(1, 10**9)),
    st.builds(ExecutionItem, executions(), st.booleans()),
    st.builds(WorkDueItem, instants),
    st.builds(DroppedItem, st.integers(1, 10**9)),
    st.sampled_from([SubscribeItem(), SubscribeItem({"shop": 500})]),
)


@pytest.mark.slow
@given(told=st.lists(items, max_size=8))
def test_items_survive_encoding_and_decoding(told: list[Item]) -> None:
    message = build_message(encode_message_prefix("me", 7), [encode_item(item) for item in told])
    back = decode_message(message)
    assert (back.sender, back.number, list(back.items)) == ("me", 7, told)


@pytest.mark.parametrize("count", [1, 3])
def test_the_time_to_connect_travels_in_an_item_that_older_nodes_skip(count: int) -> None:
    def message(delay: int) -> bytes:
        attempts = (build.attempt(send_delay_ms=delay), *map(build.attempt, range(2, count + 1)))
        item = ExecutionItem(build.execution(build.job("a"), attempts=attempts), False)
        return build_message(encode_message_prefix("me", 7), [encode_item(item)])

    (item,) = decode_message(message(250)).items
    assert isinstance(item, ExecutionItem)
    assert item.execution.attempts[0].send_delay_ms == 250
    assert message(250).replace(b',["delay",250]', b"") == message(0)


@given(st.binary(max_size=200) | st.text(max_size=200).map(str.encode))
def test_a_malformed_message_raises_only_the_decoding_error(message: bytes) -> None:
    with pytest.raises(ValueError, match=r".*"):
        decode_message(message)


@pytest.mark.parametrize(
    "news",
    ['["run",true,1,2]', "7", "[]", '[["due"]]', '{"a":1}'],
)
def test_items_of_another_shape_are_refused(news: str) -> None:
    with pytest.raises(ValueError, match=r".*"):
        decode_message(f'{{"from":"x","n":1,"news":[{news}]}}'.encode())


def test_kinds_of_a_later_version_are_ignored() -> None:
    message = b'{"from":"x","n":1,"news":[["moon",1],["due",5]],"more":1}'
    assert list(decode_message(message).items) == [WorkDueItem(5)]


def test_a_lone_surrogate_and_a_long_error_can_be_encoded() -> None:
    attempt = build.failed_attempt(error="\ud800" + "\0" * 10_000)
    encoded = encode_item(ExecutionItem(build.execution(JOB, attempts=(attempt,)), started=False))
    assert len(encoded) < MAX_MESSAGE
    assert b"\0" not in encoded


# --- the relay ----------------------------------------------------------------------------------


class Wire:
    """A transport to one other relay."""

    def __init__(self) -> None:
        self.sent: list[bytes] = []
        self.other: Relay | None = None
        self.fails = False
        self.is_open = asyncio.Event()
        self.is_open.set()

    async def send(self, message: bytes) -> None:
        if self.fails:
            raise OSError("cut")
        await self.is_open.wait()
        self.sent.append(message)
        if self.other is not None:
            self.other.receive(message)


class Side:
    """A relay with its bus and what was heard there."""

    def __init__(
        self, jobs: dict[str, Job] | None = None, *, started: bool = False, **options: Any
    ) -> None:
        self.now = 100.0
        self.jobs = {} if jobs is None else jobs
        self.bus = Bus()
        self.wire = Wire()
        self.heard: list[ChangeEvent] = []
        self.relay = Relay(
            bus=self.bus,
            transport=self.wire,
            read_jobs=self._read,
            own=lambda: "me",
            monotonic=lambda: self.now,
            **options,
        )
        self.bus.listen(self.heard.append)
        if not started:
            self.bus.listen(self.relay._on_event)

    async def _read(self, ids: Sequence[str]) -> dict[str, Job]:
        return {one: self.jobs[one] for one in ids if one in self.jobs}

    def unwanted(self) -> None:
        """Let the time pass in which others might still say that they want to hear all."""
        self.now += SUBSCRIPTION_TTL + 1

    def told(self) -> list[list[Item]]:
        """What would be sent now, by message."""
        found = []
        while (message := self.relay.next_message()) is not None:
            assert len(message) <= MAX_MESSAGE
            found.append(list(decode_message(message).items))
        return found


def ended(number: int = 0, **fields: Any) -> Execution:
    return build.execution(
        JOB, build.NOW + number, **{"state": State.SUCCEEDED, "owner": "me", **fields}
    )


@in_virtual_time
async def test_events_are_not_relayed_without_a_subscriber() -> None:
    side = Side()
    side.unwanted()
    side.bus.publish(CallsStarted(executions=(ended(),)))
    side.bus.publish(ExecutionsChanged(executions=[ended()]))
    side.bus.publish(JobsChanged(change="created", jobs=[JOB]))
    assert side.told() == []


@in_virtual_time
async def test_all_events_are_relayed_while_another_node_subscribes() -> None:
    reader, side = Side(), Side()
    side.unwanted()
    reader.relay.subscribe()
    assert reader.heard == [EventsLost(count=None)], "what came before was not told here"
    message = reader.relay.next_message()
    assert message is not None
    side.relay.receive(message)
    side.bus.publish(CallsStarted(executions=(ended(),)))
    side.bus.publish(ExecutionsChanged(executions=[ended()]))
    side.bus.publish(JobsChanged(change="created", jobs=[JOB]))
    ((first, second, third),) = side.told()
    assert isinstance(first, ExecutionItem)
    assert isinstance(second, ExecutionItem)
    assert (first.started, second.started) == (True, False)
    assert third == JobChangedItem("created", JOB.id, JOB.version)


@pytest.mark.parametrize(
    ("rates", "successes"),
    [
        ([{"default": 3}], 3),
        ([{"default": 3}, {"default": 5}], 5),
        ([{"default": 3}, {}], 10),
        ([{"other": 3}], 10),
    ],
)
@in_virtual_time
async def test_successes_that_every_reader_would_skip_are_only_counted(rates, successes) -> None:
    side = Side()
    side.unwanted()
    for own in rates:
        reader = Side(read_rates=own.copy)
        reader.relay.subscribe()
        side.relay.receive(reader.relay.next_message())
    for _ in range(2):
        runs = [*map(ended, range(10)), ended(10, state=State.FAILED)]
        side.bus.publish(ExecutionsChanged(executions=runs))
        told = [item for items in side.told() for item in items]
        states = [item.execution.state for item in told if isinstance(item, ExecutionItem)]
        assert states == [*[State.SUCCEEDED] * successes, State.FAILED]
        assert (DroppedItem(10 - successes) in told) == (successes < 10)
        side.now += 1


@in_virtual_time
async def test_a_stalled_node_reports_lost_events() -> None:
    reader = Side()
    reader.relay.subscribe()
    reader.told()
    reader.heard.clear()
    for stood_still, lost in (
        (relay_module.SUBSCRIBE_INTERVAL, []),
        (SUBSCRIPTION_TTL, [EventsLost(count=None)]),
    ):
        reader.now += stood_still
        reader.relay._renew_subscription()
        assert reader.heard == lost
        assert reader.told() == [[SubscribeItem()]]


@in_virtual_time
async def test_important_events_go_first_and_are_never_dropped() -> None:
    side = Side()
    side.bus.publish(ExecutionsChanged(executions=[ended(n) for n in range(MAX_WAITING + 50)]))
    others = ended(1, state=State.CANCELLED, owner="somebody")
    side.bus.publish(ExecutionsChanged(executions=[others]))
    side.bus.publish(JobsChanged(change="paused", jobs=[JOB], due_at=5))
    messages = side.told()
    due, lost, cancelled, paused, *_ = messages[0]
    assert due == WorkDueItem(5)
    assert lost == DroppedItem(50)
    assert isinstance(cancelled, ExecutionItem)
    assert cancelled.execution.id == others.id
    assert paused == JobChangedItem("paused", JOB.id, JOB.version)
    assert sum(len(items) for items in messages) == MAX_WAITING + 4
    assert len(messages) > 10


@in_virtual_time
async def test_pending_executions_become_one_hint_for_the_earliest_time() -> None:
    side = Side()
    side.unwanted()
    waiting = [
        build.execution(JOB, build.NOW + n, state=State.PENDING, available_at=build.NOW + 100 - n)
        for n in range(10)
    ]
    side.bus.publish(ExecutionsChanged(executions=waiting))
    assert side.told() == [[WorkDueItem(build.NOW + 91)]]


@in_virtual_time
async def test_a_released_claim_becomes_a_hint() -> None:
    side = Side()
    side.unwanted()
    side.bus.publish(WorkDue(at=build.NOW + 5))
    assert side.told() == [[WorkDueItem(build.NOW + 5)]]


@in_virtual_time
async def test_an_item_too_large_for_any_message_is_counted() -> None:
    side = Side()
    side.bus.publish(JobsChanged(change="x" * MAX_MESSAGE, jobs=[JOB]))
    side.bus.publish(JobsChanged(change="paused", jobs=[JOB]))
    flat = [item for items in side.told() for item in items]
    assert JobChangedItem("paused", JOB.id, JOB.version) in flat
    assert DroppedItem(1) in flat


@in_virtual_time
async def test_events_pass_between_buses_without_an_echo() -> None:
    paused = build.job("paused-one")
    here, there = Side(started=True), Side({paused.id: paused}, started=True)
    here.wire.other, there.wire.other = there.relay, here.relay
    await here.relay.start()
    await there.relay.start()
    there.relay.subscribe()
    while not there.wire.sent:
        await asyncio.sleep(0.005)
    there.heard.clear()
    there.wire.sent.clear()
    try:
        one = ended(state=State.CANCELLED, owner="you")
        here.bus.publish(ExecutionsChanged(executions=[one]))
        here.bus.publish(CallsStarted(executions=(one,)))
        here.bus.publish(JobsChanged(change="paused", jobs=[paused], due_at=build.NOW))
        async with asyncio.timeout(60):
            while len(there.heard) < 4:
                await asyncio.sleep(0.005)
        assert [type(news) for news in there.heard] == [
            WorkDue,
            ExecutionsChanged,
            CallsStarted,
            JobsChanged,
        ]
        changed = there.heard[-1]
        assert isinstance(changed, JobsChanged)
        assert (changed.change, changed.jobs) == ("paused", [paused])
        await asyncio.sleep(3 * relay_module.LINGER)
        assert there.wire.sent == []
        assert len(here.heard) == 3
    finally:
        await here.relay.stop()
        await there.relay.stop()


@in_virtual_time
async def test_a_job_is_read_again_until_the_change_is_visible() -> None:
    old = build.job("late")
    new = replace(old, version=old.version + 1)
    side = Side({old.id: old}, started=True)
    await side.relay.start()
    try:
        told = encode_item(JobChangedItem("updated", new.id, new.version))
        side.relay.receive(build_message(encode_message_prefix("other", 1), [told]))
        await asyncio.sleep(0.005)
        assert side.heard == []
        side.jobs[new.id] = new
        async with asyncio.timeout(60):
            while not side.heard:
                await asyncio.sleep(0.001)
        assert side.heard == [JobsChanged(change="updated", jobs=[new])]
    finally:
        await side.relay.stop()


@in_virtual_time
async def test_gaps_are_noticed_and_own_messages_ignored() -> None:
    here, there = Side(), Side()
    messages = []
    for number in range(4):
        here.bus.publish(JobsChanged(change="updated", jobs=[], due_at=number))
        messages.append(here.relay.next_message())
    for index in (0, 1, 3):
        message = messages[index]
        assert message is not None
        there.relay.receive(message)
        here.relay.receive(message)
    assert there.heard == [WorkDue(at=0), WorkDue(at=1), EventsLost(count=None), WorkDue(at=3)]
    assert not any(isinstance(news, WorkDue) for news in here.heard)
    there.relay.receive(b"rubbish")


@in_virtual_time
async def test_a_transport_that_fails_loses_only_messages() -> None:
    here, there = Side(started=True), Side()
    here.wire.other = there.relay
    await here.relay.start()
    try:
        here.wire.fails = True
        here.bus.publish(JobsChanged(change="updated", jobs=[], due_at=1))
        while not here.relay._failed:
            await asyncio.sleep(0.005)
        here.wire.fails = False
        here.bus.publish(JobsChanged(change="updated", jobs=[], due_at=2))
        async with asyncio.timeout(60):
            while not there.heard:
                await asyncio.sleep(0.005)
        assert there.heard == [WorkDue(at=2)]
    finally:
        await here.relay.stop()


@in_virtual_time
async def test_shutdown_waits_for_the_message_in_flight() -> None:
    side = Side(started=True)
    side.wire.is_open.clear()
    await side.relay.start()
    side.bus.publish(WorkDue(at=build.NOW))
    while side.relay._due is not None:
        await asyncio.sleep(0.005)
    ending = asyncio.create_task(side.relay.stop())
    await asyncio.sleep(0.01)
    assert not ending.done()
    assert side.wire.sent == []
    side.wire.is_open.set()
    await ending
    assert [list(decode_message(message).items) for message in side.wire.sent] == [
        [WorkDueItem(build.NOW)]
    ]


@in_virtual_time
async def test_shutdown_does_not_wait_for_a_stalled_transport() -> None:
    side = Side(started=True)
    side.wire.is_open.clear()
    await side.relay.start()
    side.bus.publish(WorkDue(at=build.NOW))
    async with asyncio.timeout(60):
        await side.relay.stop()


@in_virtual_time
async def test_without_a_subscriber_a_node_receives_only_its_own_executions() -> None:
    side = Side()
    others, own = ended(0, owner="other"), ended(1, owner="me")
    message = build_message(
        encode_message_prefix("it", 1),
        [
            encode_item(ExecutionItem(others, started=True)),
            encode_item(ExecutionItem(others, started=False)),
            encode_item(ExecutionItem(own, started=False)),
            encode_item(WorkDueItem(5)),
        ],
    )
    side.relay.receive(message)
    assert [type(news) for news in side.heard] == [ExecutionsChanged, WorkDue]
    changed = side.heard[0]
    assert isinstance(changed, ExecutionsChanged)
    assert [one.id for one in changed.executions] == [own.id]
    side.relay.subscribe()
    side.heard.clear()
    side.relay.receive(message)
    assert [type(news) for news in side.heard] == [CallsStarted, ExecutionsChanged, WorkDue]


@in_virtual_time
async def test_dropped_events_are_reported_once_a_second() -> None:
    side = Side()
    crowd = [ended(number) for number in range(MAX_WAITING + 10)]
    lost = []
    for _ in range(5):
        side.bus.publish(ExecutionsChanged(executions=crowd))
        lost += [item.count for items in side.told() for item in items if type(item) is DroppedItem]
    assert lost == [10]
    side.now += relay_module.LOSS_REPORT_INTERVAL
    assert side.told() == [[DroppedItem(40)]]


@in_virtual_time
async def test_the_message_rate_is_bounded() -> None:
    side = Side(max_per_second=10)
    pauses = [side.relay._rate_limit_delay() for _ in range(4)]
    assert pauses == pytest.approx([0, 0.1, 0.2, 0.3])
    side.now += 1
    assert side.relay._rate_limit_delay() == 0


@pytest.mark.parametrize("alone", [False, True])
@in_virtual_time
async def test_due_work_is_relayed_only_if_other_nodes_claim(alone: bool) -> None:
    side = Side(claims_alone=lambda: alone)
    side.bus.publish(WorkDue(at=5))
    assert (side.relay.next_message() is None) == alone
