"""Stored timers follow the newest rules of the time zones, on all nodes."""

from collections.abc import Iterator

import pytest
from msgspec.structs import asdict

from tests.support.build import HOUR, MINUTE, cron, job, node
from tests.support.engine.engine_lab import play
from tests.support.store.drive import add
from tests.support.store.stores import InMemory
from tests.support.tables import table
from tocsin.domain.claims.misfire_and_overlap import Timer, first_timer
from tocsin.domain.claims.zone_changes import TimerReplanner, activate_zone_rules
from tocsin.domain.instant import Millis, parse_instant
from tocsin.domain.jobs.model import Job
from tocsin.domain.schedule import parse_schedule
from tocsin.domain.schedule.zone_rules import ZoneRules, local_rules
from tocsin.domain.schedule.zones import active_rules
from tocsin.engine.maintenance.zone_rules import RULES, SETTLED, ZoneRulesSync


def edition(version: str, zone: str) -> ZoneRules:
    """Rules by which the clocks of Casablanca are those of another zone."""
    files = {name: local_rules().read_tzif(name) for name in ("UTC", "Europe/Berlin")}
    return ZoneRules(version, files={**files, "Africa/Casablanca": local_rules().read_tzif(zone)})


AHEAD = edition("2030a", "Etc/GMT-1")
"""An hour ahead of UTC."""
LEVEL = edition("2030b", "UTC")


@pytest.fixture(autouse=True)
def _own_rules_again() -> Iterator[None]:
    yield
    activate_zone_rules(local_rules())


def at(text: str) -> Millis:
    return parse_instant(f"2026-12-18T{text}Z")


def casablanca(expression: str) -> Job:
    return job(expression.replace(" ", "_"), schedule=cron(expression, "Africa/Casablanca"))


def keeper_of(store: InMemory, incarnation: str = "inc-b") -> ZoneRulesSync:
    return ZoneRulesSync(store=store, incarnation=lambda: incarnation, since=at("23:00:00"))


async def planned(store: InMemory, rules: ZoneRules, now: Millis, *jobs: Job) -> None:
    """Jobs whose timers were planned at an instant, by rules that the store knows."""
    activate_zone_rules(rules)
    for one in jobs:
        await add(store, one, after=now)
    store.put("facts", name=RULES, value=f"{rules.version} {rules.version}")
    assert await keeper_of(store, "inc-a").step(now) == 0


def fire_at(store: InMemory, of: Job) -> Millis:
    return store.table("timers")[of.id].fire_at


@table(
    ("before", "after", "now", "expected"),
    {
        "a coming run moves later": (AHEAD, LEVEL, "07:00:00", at("09:00:00")),
        "a coming run moves earlier": (LEVEL, AHEAD, "07:00:00", at("08:00:00")),
        "a past run is not repeated": (AHEAD, LEVEL, "08:30:00", at("09:00:00") + 24 * HOUR),
        "a run that moves into the past still starts": (LEVEL, AHEAD, "08:30:00", at("08:00:00")),
        "past by both rules, it waits": (LEVEL, AHEAD, "09:30:00", at("08:00:00") + 24 * HOUR),
    },
)
def test_a_time_of_the_day_is_fired_once_a_day(
    before: ZoneRules, after: ZoneRules, now: str, expected: Millis
) -> None:
    async def story() -> None:
        store = InMemory()
        daily = casablanca("0 9 * * *")
        await planned(store, before, at(now), daily)
        newer = ZoneRules("2031a", files={name: after.read_tzif(name) for name in after.names()})
        activate_zone_rules(newer)
        assert await keeper_of(store).step(at(now)) == 1
        assert fire_at(store, daily) == expected
        assert store.table("facts")[RULES].value == f"2031a {before.version}"

    play(story)


@pytest.mark.parametrize("fields", [{"cron": "0 9 * * *"}, {"oncalendar": "09:00"}])
def test_every_kind_with_local_times_follows_new_rules(fields: dict[str, str]) -> None:
    async def story() -> None:
        store, now = InMemory(), at("07:00:00")
        schedule = parse_schedule(fields | {"timezone": "Africa/Casablanca"}, now=now)
        await planned(store, AHEAD, now, daily := job("daily", schedule=schedule))
        assert fire_at(store, daily) == at("08:00:00")
        activate_zone_rules(LEVEL)
        await keeper_of(store).step(now)
        assert fire_at(store, daily) == at("09:00:00")

    play(story)


def test_each_of_several_times_of_the_day_is_fired_once() -> None:
    async def story() -> None:
        store = InMemory()
        hours = casablanca("0 8,9,10 * * *")
        await planned(store, AHEAD, at("08:30:00"), hours)
        activate_zone_rules(LEVEL)
        await keeper_of(store).step(at("08:30:00"))
        assert fire_at(store, hours) == at("10:00:00"), "08:00 and 09:00 have been called"

    play(story)


def test_new_zone_rules_move_only_timers_with_an_affected_local_time() -> None:
    async def story() -> None:
        store = InMemory()
        jobs = [
            casablanca("*/15 * * * *"),
            casablanca("*/30 9 * * *"),
            job("berlin", schedule=cron("0 9 * * *", "Europe/Berlin")),
            job("utc", schedule=cron("0 9 * * *")),
            job("interval"),
        ]
        now = at("07:10:00")
        await planned(store, AHEAD, now, *jobs)
        before = [fire_at(store, one) for one in jobs]
        activate_zone_rules(LEVEL)
        assert await keeper_of(store).step(now) == 1
        after = [fire_at(store, one) for one in jobs]
        assert after == [before[0], at("09:00:00"), *before[2:]]

    play(story)


def test_a_node_with_older_rules_adopts_the_newer_ones() -> None:
    async def story() -> None:
        store = InMemory()
        daily = casablanca("0 9 * * *")
        await planned(store, LEVEL, at("07:00:00"), daily)
        activate_zone_rules(AHEAD)
        older = keeper_of(store)
        assert await older.step(at("07:00:00")) == 0
        assert active_rules().version == "2030b"
        assert fire_at(store, daily) == at("09:00:00")
        timer = first_timer(daily.id, daily.spec, at("09:00:00"))
        assert timer is not None
        assert timer.fire_at == at("09:00:00") + 24 * HOUR

    play(story)


def test_timers_planned_by_old_rules_are_replanned_once_all_nodes_have_the_new() -> None:
    async def story() -> None:
        store = InMemory()
        now = at("07:00:00")
        daily = casablanca("0 9 * * *")
        await planned(store, AHEAD, now, daily)
        activate_zone_rules(LEVEL)
        keeper = keeper_of(store, "inc-a")
        await keeper.step(now)
        by_old_rules = store.table("timers")[daily.id]
        store.put("timers", **asdict(first_by(AHEAD, daily, at("09:00:00"))))
        assert by_old_rules != store.table("timers")[daily.id]
        await store.register(node("inc-a", now=now))
        await store.register(node("inc-b", now=now))
        await store.renew("inc-a", now=now, ttl=5_000, load={"zone_rules": "2030b"})
        assert await keeper.step(now) == 0, "one node has not said that it knows"
        assert SETTLED not in store.table("facts")
        await store.renew("inc-b", now=now, ttl=5_000, load={"zone_rules": "2030b"})
        assert await keeper.step(now + MINUTE) == 1
        assert fire_at(store, daily) == at("09:00:00") + 24 * HOUR
        assert store.table("facts")[SETTLED].value == "2030b"
        assert await keeper.step(now + MINUTE) == 0

    play(story)


def first_by(rules: ZoneRules, of: Job, after: Millis) -> Timer:
    present = active_rules()
    activate_zone_rules(rules)
    timer = first_timer(of.id, of.spec, after)
    activate_zone_rules(present)
    assert timer is not None
    return timer


def test_a_time_that_only_the_old_rules_skip_gets_its_own_instant():
    before, night = edition("2030a", "Europe/Berlin"), parse_instant("2027-03-28T00:00:00Z")
    activate_zone_rules(AHEAD)
    timer = TimerReplanner(before).replan_timer(
        casablanca("30 2 * * *"), night + HOUR, now=night, late=False
    )
    assert timer.fire_at == parse_instant("2027-03-28T01:30:00Z")


async def test_new_rules_reach_every_page_of_every_namespace(store, monkeypatch):
    monkeypatch.setattr("tocsin.engine.maintenance.zone_rules.PAGE", 2)
    daily = cron("0 9 * * *", "Africa/Casablanca")
    jobs = [job(name, daily, namespace=space) for name in "abc" for space in ("default", "ops")]
    await planned(store, AHEAD, at("07:00:00"), *jobs)
    activate_zone_rules(LEVEL)
    await keeper_of(store).step(at("07:00:00"))
    assert {fire_at(store, moved) for moved in jobs} == {at("09:00:00")}


@pytest.mark.parametrize(("stored", "own"), [(AHEAD, LEVEL), (LEVEL, AHEAD)])
async def test_stored_rules_are_loaded_only_if_they_are_newer(store, stored, own):
    await planned(store, stored, at("07:00:00"))
    activate_zone_rules(own)
    await keeper_of(store).load_newer_rules()
    assert active_rules().version == LEVEL.version
