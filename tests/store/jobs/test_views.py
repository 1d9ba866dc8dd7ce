"""Several jobs with their state, read at once."""

from tests.support.build import NO_LIMITS, NOW, job, new_job


async def test_the_views_of_several_jobs_equal_those_of_each(store):
    stored = [job("one"), job("two", namespace="other")]
    await store.create_jobs(list(map(new_job, stored)), limits=NO_LIMITS)
    views = await store.get_job_views([each.id for each in (*stored, job("unknown"))], now=NOW)
    assert views == {
        each.id: await store.get_job(each.namespace, each.id, now=NOW) for each in stored
    }
