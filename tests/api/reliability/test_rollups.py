"""Reports equal a recount of the raw history, long after that history has been deleted."""

import json
from functools import partial
from random import Random
from typing import Any

import pytest

from tests.api.harness import Api, serving
from tests.api.reliability.recount import Recount, date_of
from tests.api.reliability.world import World
from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND
from tests.support.scale import sampled
from tests.support.store.stores import InMemory
from tocsin.domain.alerts.incident_lifecycle import acknowledge_incident
from tocsin.domain.claims.clock_rewind import plan_rewind
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.jobs.model import Track
from tocsin.domain.reliability.counts import Counts
from tocsin.domain.reliability.period import Period
from tocsin.domain.reliability.report import GroupBy, ReliabilityQuery
from tocsin.domain.reliability.subjects import MAX_GROUPS
from tocsin.store.port import Store
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.reliability.days import merge_daily_counts, read_daily_counts
from tocsin.store.sql.reliability.tables import reliability_days

URL = "/api/v1/reliability"
ONCE = RetryPolicy(max_attempts=1)
TAGS = [(), ("a",), ("b",), ("a", "b")]


class Story:
    """Random days in the life of two namespaces."""

    def __init__(self, store: Store, seed: int) -> None:
        self.world, self.recount, self.random = World(store), Recount(), Random(seed)
        self.held: list[Any] = []
        self.one_offs: list[Any] = []
        self.jobs = [
            build.job(
                f"sync-{number}",
                build.every((1 + number % 3) * HOUR),
                namespace="other" if number > 5 else "default",
                tags=TAGS[number % 4],
                retry=RetryPolicy(max_attempts=1 + number % 2, jitter=0.0),
            )
            for number in range(8)
        ]

    async def begin(self) -> None:
        await self.world.desk.open()
        await self.world.join()
        await self.world.add(*self.jobs)
        for number in range(4):
            await self.world.desk.monitor(
                f"monitor-{number}", tags=TAGS[number], schedule=build.every(6 * HOUR)
            )

    async def act(self) -> None:
        world, random, desk = self.world, self.random, self.world.desk
        new = [
            build.job(
                None, build.at(world.now), tags=random.choice(TAGS), retry=ONCE, track=Track.LATEST
            )
            for _ in range(2)
        ]
        self.one_offs += new
        await world.add(*new)
        claims, self.held = [*self.held, *await world.claim()], []
        results = []
        for claim in claims:
            if random.random() < 0.1:
                self.held.append(claim)  # Ends hours later, perhaps on the next day.
            else:
                end = build.fail if random.random() < 0.2 else build.succeed
                results.append(end(claim, world.now, duration_ms=float(random.randrange(900))))
        await world.record(results)
        await world.record(results[:2])  # A repeated result must not count twice.
        if random.random() < 0.3:
            await world.delete(self.one_offs.pop())
        name = random.choice(sorted(desk.known))
        await random.choice([desk.succeed, desk.succeed, desk.succeed, desk.fail, desk.pause])(name)
        if random.random() < 0.4 and await desk.incidents():
            await desk.by_hand(lambda one: acknowledge_incident(one, world.now, by="ana"))
        await self.wait(random.choice([3 * HOUR - world.now % HOUR, 200 * MINUTE + 7]))
        await self.remember()

    async def wait(self, millis: int) -> None:
        """Let time pass, stopping for monitors but not for each review of an open incident."""
        world, until = self.world, self.world.now + millis
        while world.now < until:
            stop = min(until, await world.store.next_monitor_check() or until)
            world.desk.clock.pass_by(max(0, stop - world.now))
            await world.desk.step()

    async def remember(self) -> None:
        await self.world.store._db.read(self.recount.copy)

    async def check(self, api: Api, first: str, last: str) -> None:
        now = api.clock.now = self.world.now
        subjects = self.recount.subjects()

        def expected(keep: Any, first: str = first, last: str = last) -> Any:
            ids = {key for key, one in subjects.items() if keep(one)}
            return self.recount.figures(ids, first, last, now)

        async def report(**params: Any) -> Any:
            return await api.get(URL, **{"from": first, "to": last, **params})

        def rows(found: Any) -> dict[str, Any]:
            return {row["name"]: row["current"] for row in found["rows"]}

        def of_default(one: Any) -> bool:
            return bool(one["namespace"] == "default")

        whole = await report(all_namespaces=True)
        assert whole["complete"]
        assert whole["current"] == expected(lambda _: True)
        before = whole["previous_period"]
        assert whole["previous"] == expected(lambda _: True, before["from"], before["to"])
        for day in whole["days"]:
            assert day["figures"] == expected(lambda _: True, day["date"], day["date"]), day["date"]
        assert rows(whole) == {
            name: expected(lambda one, name=name: one["namespace"] == name)
            for name in ("default", "other")
        }
        for by in ("job", "monitor"):
            names = {
                one["name"]
                for one in subjects.values()
                if of_default(one) and one["monitor"] == (by == "monitor")
            }
            figures = {name: expected(lambda one, name=name: one["name"] == name) for name in names}
            assert rows(await report(by=by)) == {k: v for k, v in figures.items() if v is not None}
        tagged = rows(await report(by="tag"))
        for tag in "ab":
            of_tag = expected(lambda one, tag=tag: of_default(one) and tag in one["tags"])
            assert (await report(tag=tag))["current"] == tagged[tag] == of_tag
        for kind, name in (("job", "sync-3"), ("monitor", "monitor-0")):
            own = expected(lambda one, name=name: one["name"] == name)
            assert (await report(**{kind: name}))["current"] == own


@pytest.mark.parametrize(
    "store", sampled(["sqlite", "postgres", "replicated"], "postgres"), indirect=True
)
async def test_reports_equal_a_recount_of_the_raw_history(store: Store) -> None:
    story = Story(store, seed=26)
    world, desk = story.world, story.world.desk
    await story.begin()
    async with serving(store) as api:
        # The history of 0.1.0, which wrote no journal.
        world.keep = 30 * DAY
        for number in range(5):
            await story.act()
            if number < 3:
                await world.sql("DELETE FROM reliability_journal")
        assert not (await api.get(URL))["complete"]
        world.keep = MINUTE
        for number in range(24):
            await world.maintain()
            await desk.wait(1_000)
            await story.act()
            if number == 6:
                await world.delete(story.jobs[1])
                story.recount.deleted_at[desk.known["monitor-3"].id] = world.now
                await desk.delete("monitor-3")
            if number == 14:
                await desk.sleep(2 * DAY + HOUR)  # No node runs.
            if number == 10:
                await story.check(api, date_of(NOW), date_of(world.now))
        await story.check(api, date_of(NOW + 3 * DAY), date_of(world.now))
        assert any(day["figures"] is None for day in (await api.get(URL))["days"][-5:])

        last = date_of(world.now)
        desk.clock.pass_by(3 * DAY)
        await desk.wait(HOUR)
        await story.remember()
        await world.maintain()
        kept = await world.sql(  # The list of undone work keeps the runs of its entries.
            "SELECT id FROM executions WHERE state = 'pending' "
            "OR (job_id, fire_time) IN (SELECT job_id, fire_time FROM undone_periods)"
        )
        assert len(await world.sql("SELECT id FROM executions")) == len(story.held) + len(kept)
        assert await world.sql("SELECT id FROM reliability_journal") == []
        assert await world.sql("SELECT id FROM reliability_incidents")
        assert await world.sql("SELECT id FROM jobs WHERE name = 'sync-1'") == []
        await story.check(api, date_of(NOW), last)
        stored = repr(await world.sql("SELECT data FROM reliability_days"))
        stored += repr(await world.sql("SELECT data FROM reliability_incidents"))
        stored += repr(await world.sql("SELECT data FROM reliability_labels"))
        one_offs = [row["id"] for row in story.recount.rows["jobs"].values() if row["kind"] == "at"]
        assert not [one for one in one_offs if one in stored]


async def test_weekly_sums_change_no_figure_and_follow_late_counts(store: Store) -> None:
    world, random, today = World(store), Random(7), NOW // DAY
    jobs = [build.job(f"job-{n}", build.every(DAY), tags=("ab"[n % 2],)) for n in range(6)]
    await world.add(*jobs)
    await world.desk.monitor("backup")

    async def add_counts(days: range) -> None:
        counts = {
            ("default", day): {
                world.desk.known["backup"].id: Counts(up=DAY - day, down=day),
                **{one.id: Counts(*random.sample(range(9), 6)) for one in random.sample(jobs, 4)},
            }
            for day in days
        }
        await world.store._db.write(
            lambda conn: upsert_rows(conn, reliability_days, merge_daily_counts(conn, counts))
        )

    async with serving(store) as api:

        async def reports() -> list[Any]:
            filters = ({}, {"by": "monitor"}, {"tag": "a"}, {"job": "job-1"})
            return [await api.get(URL, month="last", **one) for one in filters]

        seen = []
        for days in (range(today - 70, today), range(today - 45, today - 15, 9)):
            await add_counts(days)
            seen.append(await reports())
            assert await store.roll_up_weeks(before=today)
            await world.maintain()
            assert not await store.roll_up_weeks(before=today - 1)
            assert [{**one, "complete": False} for one in await reports()] == [
                {**one, "complete": False} for one in seen[-1]
            ]
        assert seen[0][0]["current"] != seen[1][0]["current"]
        assert seen[0][0]["previous"] != seen[1][0]["previous"]


async def test_a_report_of_a_month_reads_each_shard_once_on_any_date(store: Store) -> None:
    job = build.job()
    counts = {("default", day): {job.id: Counts(1)} for day in range(140)}

    def check(conn: Any) -> None:
        upsert_rows(conn, reliability_days, merge_daily_counts(conn, counts))
        for start in range(31, 101):
            query = ReliabilityQuery(period=Period(start, start + 31), namespace="default")
            assert len(list(read_daily_counts(conn, query))) == 1

    await store._db.write(check)


async def test_thirteen_months_are_kept(store: Store) -> None:
    world = World(store)
    await world.join()
    await world.maintain()
    job = build.job("gone", build.every(HOUR), retry=ONCE)
    await world.add(job)
    await world.run(failing=("gone",))
    await world.delete(job)
    async with serving(store) as api:
        for days, kept in ((423, True), (1, False)):  # 28 February and 1 March 2027
            world.desk.clock.pass_by(days * DAY)
            await world.maintain()
            rows = (await api.get(URL, month="2026-01"))["rows"]
            found = [(row["name"], row["deleted"], row["current"]["incidents"]) for row in rows]
            assert found == ([("gone", True, 1)] if kept else [])
    for table in ("days", "journal", "labels", "incidents"):
        assert await world.sql(f"SELECT 1 FROM reliability_{table}") == []


async def test_one_off_jobs_with_a_tag_each_do_not_get_an_entry_each() -> None:
    world, count = World(InMemory()), MAX_GROUPS + 100
    await world.join()
    await world.maintain()
    await world.add(
        *(build.job(None, build.at(NOW), tags=("shop", f"order:{n}")) for n in range(count))
    )
    await world.run()
    world.desk.clock.pass_by(HOUR)
    await world.maintain()
    ((data,),) = await world.sql("SELECT data FROM reliability_days WHERE data <> ''")
    assert len(json.loads(data)[0]) <= MAX_GROUPS
    async with serving(world.store) as api:
        assert (await api.get(URL, tag="shop"))["current"]["succeeded"] == count


async def test_counting_resumes_after_the_clock_was_set_back() -> None:
    store = InMemory()
    ahead = World(store)
    await ahead.join()
    ahead.desk.clock.pass_by(40 * DAY)
    await ahead.add(build.job("early", build.at(ahead.now)))
    await ahead.run()
    await ahead.maintain()
    await store.rewind(now=NOW, decide=partial(plan_rewind, now=NOW))
    world = World(store)
    await world.add(build.job("now", build.at(NOW)))
    await world.run()
    async with serving(store) as api:
        assert (await api.get(URL, month="2026-01"))["current"]["succeeded"] == 1
        assert (await api.get(URL, month="2026-02"))["current"] is None


async def first_day(world, **filters):
    query = ReliabilityQuery(
        period=Period(NOW // DAY, NOW // DAY + 1), namespace="default", **filters
    )
    return await world.store.reliability_report(query, now=world.now)


async def test_runs_from_before_the_first_rollup_are_counted_once():
    world = World(InMemory())
    await world.join()
    await world.add(*(build.job(name, build.every(HOUR)) for name in "abc"))
    await world.run()
    await world.store.begin_rollups(now=NOW)
    world.desk.clock.pass_by(HOUR)
    await world.run()
    await world.store.backfill_rollups(limit=2)
    assert not (await first_day(world)).complete
    await world.maintain()
    report = await first_day(world)
    assert (report.complete, report.current.counts.succeeded) == (True, 6)


async def test_a_monitors_figures_outlast_its_deletion_and_that_of_its_incident():
    world = World(InMemory())
    desk = world.desk
    await world.maintain()
    backup = await desk.monitor("backup")
    await desk.monitor("foreign", namespace="other")
    await desk.wait(HOUR)
    for say in (desk.succeed, desk.fail, desk.succeed):
        await say("backup", "foreign", "mail")
        await world.maintain()
        await desk.wait(HOUR - SECOND)
    before = await first_day(world, subject=backup.id)
    await desk.delete("backup")
    await world.store.purge_incidents(before=world.now)
    for report in (before, await first_day(world, subject=backup.id)):
        assert report.current.counts == Counts(up=2 * HOUR, down=HOUR)
        assert [record.recovered_after for record in report.current.incidents] == [HOUR]
    rows = (await first_day(world, by=GroupBy.MONITOR)).rows
    assert {row.label.name: row.label.deleted for row in rows} == {"backup": True, "mail": False}
