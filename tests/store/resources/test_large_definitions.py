"""Large definitions and long chains cost a store bounded memory and work."""

import pytest

from tests.api.harness import JOBS, serving
from tests.api.resources.plans import job

NESTED = {"url": "https://example.com/", "body": [[]] * 50_000}


@pytest.mark.slow
@pytest.mark.parametrize("sort", ["name", "-next_fire_at"])
async def test_a_page_of_large_jobs_ends_early_and_the_next_one_continues(store, sort):
    async with serving(store) as api:
        names = [f"job-{number}" for number in range(5)]
        jobs = [job(name, target=NESTED) for name in names]
        await api.ask("PUT", f"{JOBS}:batch", json={"jobs": jobs})
        first = await api.get(JOBS, sort=sort)
        second = await api.get(JOBS, sort=sort, cursor=first["next_cursor"])
    assert (len(first["items"]), second["next_cursor"]) == (3, None)
    assert sorted(listed["name"] for listed in first["items"] + second["items"]) == names


async def test_the_generations_below_a_job_are_counted_along_the_longest_chain(store):
    links = {"a": [], "b": ["a"], "c": ["b"], "d": ["a", "c"]}
    async with serving(store) as api:
        ids = {name: (await api.create(name=name, after=links[name]))["id"] for name in links}
    counts = [await store.count_generations_below(ids[name], limit=10) for name in links]
    assert counts == [3, 2, 1, 0]
    assert await store.count_generations_below(ids["a"], limit=2) == 2
