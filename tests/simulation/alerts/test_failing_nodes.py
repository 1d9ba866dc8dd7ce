"""Nodes that die between any two steps from a report to a message, clocks that jump, and nights
that Tocsin sleeps through: no alert is lost, none is made up, and a repeat is known by its key."""

import random
from collections.abc import Callable

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, HOUR, MINUTE, NOW, cron
from tests.support.scale import seeds
from tests.support.store.stores import InMemory
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.state import ReportStatus

NIGHTLY = cron("0 2 * * *")
STEPS = frozenset(
    {
        "ingest_reports",
        "check_monitors",
        "process_alerts",
        "claim_messages",
        "told",
        "record_attempt",
    }
)


class Killed(BaseException):
    """What a killed node does instead of its next step."""


class Fate:
    """Kills the node that takes a certain step, and whoever still belongs to it."""

    def __init__(self, at: int | None) -> None:
        self.at = at
        self.count = 0
        self.dead = False

    async def step(self, name: str) -> None:
        if name in STEPS:
            self.count += 1
            self.dead = self.dead or self.count == self.at
        if self.dead:
            raise Killed


async def night(at: int | None) -> tuple[list[Notification], Fate]:
    """One monitor fails and recovers, another one falls silent; a node dies at a step."""
    fate = Fate(at)
    store = InMemory(before=fate.step, after=fate.step)
    desk = await AlertDesk(store).open()
    notify = desk.channels.notify

    async def told(*notice: object) -> str | None:
        await fate.step("told")
        reference = await notify(*notice)  # type: ignore[arg-type]
        await fate.step("told")
        return reference

    desk.channels.notify = told  # type: ignore[method-assign]

    async def survive(do: Callable[[], object]) -> None:
        """Do it, by the next node where one dies; who reports tries again."""
        try:
            await do()  # type: ignore[misc]
            dead = fate.dead
        except Killed:
            dead = True
        if dead:
            fate.dead = False
            desk.start()
            await do()  # type: ignore[misc]

    await desk.monitor("fails")
    await desk.monitor("silent", schedule=NIGHTLY)
    now = desk.clock.now()
    end = now
    for name, said, length in (
        ("silent", ReportStatus.SUCCEEDED, HOUR),
        ("fails", ReportStatus.FAILED, 3 * HOUR),
        ("fails", ReportStatus.SUCCEEDED, HOUR),
        ("silent", ReportStatus.SUCCEEDED, HOUR),
    ):
        client_time, run = desk.clock.now(), f"{name}-{end}"
        await survive(lambda: desk.say(said, name, client_time=client_time, run=run))  # noqa: B023
        end += length
        await survive(lambda: desk.wait(end - desk.clock.now()))  # noqa: B023
    await store.close()
    return [one.notice for one in desk.channels.news], fate


@pytest.mark.slow
async def test_a_node_may_die_between_any_two_steps() -> None:
    def told(notices: list[Notification]) -> list[tuple[NotificationType, list[str]]]:
        once = {notice.key: notice for notice in notices}
        return sorted(
            (one.notification_type, [subject.name for subject in one.incident.subjects])
            for one in once.values()
        )

    notices, fate = await night(None)
    expected = told(notices)
    assert [notification_type for notification_type, _ in expected] == [
        NotificationType.CLOSED
    ] * 2 + [NotificationType.OPENED] * 2
    assert fate.count > 30
    for at in range(1, fate.count + 1):
        notices, _ = await night(at)
        assert told(notices) == expected, at
        seen: set[str] = set()
        for notice in notices:
            assert notice.repeated or notice.key not in seen, at
            seen.add(notice.key)


@pytest.mark.slow
async def test_a_night_that_tocsin_sleeps_through_raises_no_false_alarm() -> None:
    desk = await AlertDesk(InMemory()).open()
    for name in ("ran", "died", "late"):
        await desk.monitor(name, schedule=NIGHTLY)
        await desk.succeed(name)
    await desk.wait(HOUR + 55 * MINUTE)
    await desk.sleep(3 * HOUR)
    assert desk.news() == []
    await desk.say(ReportStatus.SUCCEEDED, "late")
    await desk.wait(HOUR)
    assert [sorted(one.split()[2:]) for one in desk.news()] == [["died", "ran"]]
    assert {subject.trouble for view in await desk.incidents() for subject in view.subjects} == {
        AlertType.SILENT
    }
    await desk.wait(NOW + DAY + 2 * HOUR - desk.clock.now())
    await desk.succeed("ran", "late")
    await desk.wait(2 * HOUR)
    assert await desk.down() == {1: ["died"]}


@pytest.mark.slow(except_for=["3600000-True"])
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("ahead", [HOUR, 9 * DAY])
async def test_a_clock_that_jumps_ahead_and_back_leaves_nothing_behind(
    ahead: Millis, restarts: bool
) -> None:
    desk = await AlertDesk(InMemory()).open()
    await desk.monitor("import", schedule=NIGHTLY)
    await desk.succeed("import")
    await desk.wait(HOUR + 30 * MINUTE)
    desk.clock.wall += ahead
    await desk.check_monitors()
    await desk.wait(MINUTE)
    assert desk.news() == []
    await desk.succeed("import")
    desk.clock.wall -= ahead
    if restarts:
        desk.start()
    await desk.check_monitors()
    assert await desk.down() == {}
    desk.news()
    await desk.wait(NOW + DAY + 3 * HOUR - desk.clock.now())
    assert desk.news() == ["ops opened import"], "the next night is missed as ever"


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(6))
async def test_what_is_told_is_true_and_what_is_true_is_told(seed: int) -> None:
    """Ten nights of five programs that now and then do not run, and of a Tocsin that sleeps."""
    chance = random.Random(seed)
    desk = await AlertDesk(InMemory()).open()
    names = [f"m{number}" for number in range(5)]
    for name in names:
        await desk.monitor(name, schedule=NIGHTLY)
    await desk.succeed(*names)
    for day in range(10):
        due = NOW + day * DAY + 2 * HOUR
        runs = {
            name: due + chance.randrange(50 * MINUTE) for name in names if chance.random() < 0.8
        }
        asleep = (0, 0)
        if chance.random() < 0.4:
            start = due + chance.randrange(-2 * HOUR, HOUR)
            asleep = (start, start + chance.randrange(MINUTE, 4 * HOUR))
        times = sorted({*runs.values(), *asleep, due + 20 * HOUR} - {0})
        for at in times:
            if at == asleep[1]:
                await desk.sleep(at - desk.clock.now())
            elif not asleep[0] < at < asleep[1]:
                await desk.wait(at - desk.clock.now())
                await desk.say(ReportStatus.SUCCEEDED, *(one for one in runs if runs[one] == at))
        unheard = {one for one in names if asleep[0] < runs.get(one, 0) <= asleep[1]}
        silent = {name for name in names if name not in runs} | unheard
        found = {name for down in (await desk.down()).values() for name in down}
        assert found == silent, (day, asleep)
        hidden = asleep[0] <= due + HOUR and asleep[1] >= due - 5 * MINUTE
        for view in await desk.incidents():
            for one in view.subjects:
                if view.state.open and one.last_at >= due:
                    assert (one.trouble is AlertType.SILENT) is hidden, (day, one.name)
