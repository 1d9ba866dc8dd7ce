"""Flapping, silences and deletions in random order: people end up knowing how things are."""

import random
from collections import Counter
from collections.abc import AsyncIterator
from itertools import pairwise

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, HOUR, MINUTE, cron, every
from tests.support.scale import seeds
from tests.support.store.stores import InMemory
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.store.port.documents import DocumentKind

ALARMING = {NotificationType.OPENED, NotificationType.REOPENED}
NAMES = ("a", "b", "c", "d")


@pytest.fixture(params=seeds(6))
def chance(request: pytest.FixtureRequest) -> random.Random:
    return random.Random(request.param)


@pytest.fixture
async def desk() -> AsyncIterator[AlertDesk]:
    store = InMemory()
    yield await AlertDesk(store).open()
    await store.close()


def some(chance: random.Random) -> set[str]:
    return set(chance.sample(NAMES, chance.randint(1, len(NAMES))))


def believed(desk: AlertDesk) -> set[str]:
    """What is down by the last message of each incident, for who sees no edits."""
    told = [
        one.notice
        for one in desk.channels.news
        if one.notice.notification_type is not NotificationType.CHANGED
    ]
    last = {one.incident.number: one.incident for one in told}
    return {subject.name for incident in last.values() for subject in incident.down}


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(8))
async def test_the_last_message_is_true_and_silences_hold(seed: int) -> None:
    chance, store = random.Random(seed), InMemory()
    desk = await AlertDesk(store).open()
    is_down, silences = False, []
    for number in range(25):
        match chance.choice(["fail"] * 3 + ["succeed"] * 3 + ["silence", "delete"]):
            case "silence":
                now = desk.clock.now()
                silences.append((now, now + chance.choice([5, 45]) * MINUTE))
                await desk.quiet(f"s{number}", ends_at=silences[-1][1])
            case "fail":
                is_down = True
                await desk.fail("import")
            case "delete" if desk.known:
                is_down = False
                await desk.delete("import")
            case _:
                is_down = False
                await desk.succeed("import")
        assert list((await desk.down()).values()) == ([["import"]] if is_down else [])
        await desk.wait(chance.choice([1, 4, 20]) * MINUTE)
    await desk.wait(2 * HOUR)

    news = desk.channels.news
    last = {one.notice.incident.number: one.notice.incident for one in news}
    assert {number for number, told in last.items() if told.down} == set(await desk.down())
    alarms = [one for one in news if one.notice.notification_type in ALARMING]
    assert not [one for one in alarms for start, end in silences if start < one.at < end]
    opened = Counter(
        one.notice.incident.number
        for one in alarms
        if one.notice.notification_type is NotificationType.OPENED
    )
    assert set(opened.values()) <= {1}
    await store.close()


async def test_flapping_is_one_incident_with_an_alarm_in_half_an_hour_at_most(
    desk: AlertDesk, chance: random.Random
) -> None:
    flips = chance.randint(3, 24)
    for flip in range(flips):
        await (desk.succeed if flip % 2 else desk.fail)("a")
        await desk.wait(chance.randrange(chance.choice([1, 9, 9 if flip % 2 else 50]) * MINUTE))
    await desk.wait(30 * MINUTE)
    assert len(await desk.incidents()) == 1
    loud = [one for one in desk.channels.news if not one.notice.quiet]
    assert {one.notice.notification_type for one in loud[::2]} <= ALARMING
    assert {one.notice.notification_type for one in loud[1::2]} == {NotificationType.CLOSED}
    assert all(later.at - one.at >= 30 * MINUTE for one, later in pairwise(loud[2::2]))
    assert believed(desk) == ({"a"} if flips % 2 else set())


async def test_a_recovery_in_a_silence_resolves_what_was_told_and_nothing_else_is_heard(
    desk: AlertDesk, chance: random.Random
) -> None:
    await desk.rule(remind=chance.choice([None, 5 * MINUTE]))
    told = some(chance)
    await desk.fail(*sorted(told))
    count = len(told)
    await desk.quiet(ends_at=desk.clock.now() + DAY)
    for name in chance.choices(NAMES, k=12):
        if chance.random() < 0.5:
            await desk.fail(name)
        else:
            await desk.succeed(name)
            told.discard(name)
        assert believed(desk) == told
        await desk.wait(chance.randrange(15 * MINUTE))
    await desk.succeed(*NAMES)
    await desk.wait(2 * DAY)
    assert desk.news()[count:] == ["ops closed"] * count


@pytest.mark.parametrize("together", [False, True])
async def test_what_is_down_when_its_silence_ends_is_told_then_and_once(
    desk: AlertDesk, chance: random.Random, together: bool
) -> None:
    hushed, end = some(chance), desk.clock.now() + 5 * HOUR
    await desk.quiet(scope=SubjectSelector(names=tuple(sorted(hushed))), ends_at=end)
    for name in NAMES:
        await desk.monitor(name, schedule=cron("0 1 * * *"), grace=0)
    await desk.wait(HOUR)
    if not together:
        await desk.succeed(*NAMES)
        await desk.wait(20 * MINUTE)
    down = set(NAMES) if together else set()
    for name in chance.choices(NAMES, k=chance.randint(1, 9)):
        await (desk.succeed if name in down else desk.fail)(name)
        down ^= {name}
        await desk.wait(chance.randrange(15 * MINUTE))
    if chance.random() < 0.5:
        end = desk.clock.now()
        await desk.store.delete_document(DocumentKind.SILENCE, "default", "quiet")
    await desk.wait(6 * HOUR)
    heard = [
        (subject.name, one.at)
        for one in desk.channels.news
        for subject in one.notice.incident.down
        if subject.name in hushed and not one.notice.quiet
    ]
    assert sorted(heard) == [(name, end) for name in sorted(down & hushed)]


async def test_deleted_monitors_leave_their_incident_and_the_last_one_closes_it_in_silence(
    desk: AlertDesk, chance: random.Random
) -> None:
    await desk.rule(remind=HOUR, escalate_after=chance.randrange(3 * HOUR), escalate_to=("ops",))
    left = sorted(some(chance))
    for name in left:
        await desk.monitor(name, schedule=every(HOUR), grace=0)
    await desk.wait(HOUR)
    chance.shuffle(left)
    while left:
        await desk.wait(chance.randrange(HOUR))
        assert [sorted(names) for names in (await desk.down()).values()] == [sorted(left)]
        assert all(
            {one.name for one in news.notice.incident.down} == set(left)
            for news in desk.channels.news
        )
        desk.news()
        await desk.delete(left.pop())
    await desk.wait(DAY)
    (last,) = desk.channels.news
    assert (last.notice.quiet, last.notice.incident.closing) == (True, "deleted")
    assert await desk.store.next_alert_due(desk.clock.now()) is None
