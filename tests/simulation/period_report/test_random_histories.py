"""The report counts what `jobs periods` lists, whatever pauses, edits and outages have done."""

import random
from collections import Counter
from functools import partial
from urllib.parse import quote

import pytest

from tests.simulation.jobs.user import User
from tests.simulation.jobs.world import World
from tests.simulation.periods import sequences
from tests.simulation.periods.shapes import SHAPES
from tests.simulation.periods.world import rfc3339
from tests.support.scale import seeds

STATUSES = ("done", "not_done", "check", "skipped", "in_progress")


async def list_all(get, path):
    page = await get(path)
    items = page["items"]
    while cursor := page["next_cursor"]:
        page = await get(f"{path}&cursor={cursor}")
        items += page["items"]
    return items


async def compare(get, since, until):
    """Runs go on meanwhile, so a difference has to last."""
    bounds = f"since={rfc3339(since)}&until={rfc3339(until)}"
    listed = f"from={quote(rfc3339(since))}&to={quote(rfc3339(until - 0.001))}"
    differences = []
    for _ in range(3):
        rows = await list_all(get, f"/timeline/report?{bounds}&all=true&limit=3")
        found, expected = {}, {}
        for row in (row for row in rows if row["kind"] != "monitor"):
            counts = Counter({status: row[status] for status in STATUSES})
            assert sum(counts.values()) == row["due"] >= row["done"] >= row["late"] >= 0
            key = row["id"] or "one-off"
            found[key] = found.get(key, Counter()) + counts
        jobs = await list_all(get, "/jobs?limit=100")
        for job in jobs:
            periods = await list_all(get, f"/jobs/{job['id']}/periods?{listed}&limit=500")
            if job["status"] == "cancelled":  # It was no longer due.
                periods = [
                    own
                    for own in periods
                    if own["executions"] or own["fire_time"] < job["updated_at"]
                ]
            is_once = "at" in job.get("inherited_schedule", job["schedule"])
            key = "one-off" if is_once else job["id"]
            expected[key] = expected.get(key, Counter()) + Counter(own["status"] for own in periods)
        if (await get("/jobs?status=deleted&limit=100"))["items"]:
            expected.pop("one-off", None)  # A deleted job has no list of periods.
        names = {job["id"]: job["name"] for job in jobs}
        differences = [
            (names.get(key, key), dict(found.get(key, {})), dict(counts))
            for key, counts in expected.items()
            if found.get(key, Counter()) != counts
        ]
        if not differences:
            break
    assert differences == [], bounds


async def compare_ranges(get, seed, first, last):
    chance = random.Random(seed)
    inner = [sorted(round(chance.uniform(first, last)) for _ in "ab") for _ in range(2)]
    for since, until in [(first, last - 1), *inner]:
        await compare(get, since, until + 1)


def check_history(seed, store):
    world = World(seed, store)

    async def story():
        await User(world).run()
        await compare_ranges(world.get, seed, 0, int(world.deployment.time) - 1)

    world.run(story)


@pytest.mark.slow(except_for=["0"])
@pytest.mark.parametrize("seed", seeds(100, one_in=10))
def test_jobs_of_every_kind(seed):
    check_history(seed, "sqlite")


@pytest.mark.slow
@pytest.mark.needs("postgres")
def test_jobs_of_every_kind_on_postgres():
    check_history(1, "postgres")


@pytest.mark.exhaustive(except_for=["chain", "windows", "standby"])
@pytest.mark.slow
@pytest.mark.parametrize("shape", SHAPES)
def test_chains_after_long_sequences(shape):
    steps = [sequences.seeded(shape, seed) for seed in range(sequences.SEEDS_PER_NODE)]
    timeline = sequences.Timeline(shape, len(steps))

    async def story():
        await timeline.create()
        await timeline.play(steps)
        for seed, user in enumerate(timeline.users):
            now = int(timeline.world.now)
            await compare_ranges(partial(user.require, "GET"), seed, 0, now - 1)

    timeline.world.run(story)
    assert not timeline.world.errors
