"""Which jobs, runs and periods a timeline covers."""

import pytest

from tests.api.job_runs import fire
from tests.support.build import HOUR, MINUTE, NOW, SECOND, at, every, job
from tests.support.store.drive import add
from tocsin.domain.access.permissions import Grant, Role
from tocsin.domain.executions.model import State
from tocsin.services.common.scope import CallerScope
from tocsin.services.stats import timeline_periods

ADMIN = CallerScope()
TEAM = CallerScope(namespace="team")
TAGGED = CallerScope(grant=Grant(role=Role.VIEWER, tags=frozenset({"etl", "mail"})))


@pytest.fixture
def timeline(api):
    return api.context.services.timeline


@pytest.fixture
async def jobs(api):
    tagged = [job(tag, tags=(tag,)) for tag in ("etl", "mail", "web")]
    await add(api.store, *tagged, job("foreign", namespace="team", tags=("etl",)))
    return tagged


async def scheduled(timeline, text=None):
    return {found.name for found, _ in (await timeline.scheduled_jobs(text)).jobs}


async def lanes(api, since=NOW, until=NOW + HOUR, step=HOUR, scope=ADMIN):
    services = api.context.services
    report = await services.period_report.with_scope(scope).get(since, until)
    timeline = services.timeline.with_scope(scope)
    return await timeline.lanes(report, since, until, step, text=None, limit=10)


async def rows(api, *bounds):
    return (await lanes(api, *bounds))[0].items


async def test_jobs_are_cached_for_each_namespace_key_and_search(timeline, jobs):
    assert await scheduled(timeline) == {"etl", "mail", "web"}
    assert await scheduled(timeline.with_scope(TEAM)) == {"foreign"}
    assert await scheduled(timeline.with_scope(TAGGED)) == {"etl", "mail"}
    assert await scheduled(timeline, "web") == {"web"}


async def test_monitors_have_lanes_only_for_their_namespace_and_tags(api):
    monitors = api.context.services.monitors
    for scope, name, tag in (
        (CallerScope(), "etl", "etl"),
        (CallerScope(), "web", "web"),
        (TEAM, "foreign", "etl"),
    ):
        await monitors.with_scope(scope).create(
            {"name": name, "schedule": {"every": "1m"}, "tags": [tag]}
        )
    for scope, names in ((CallerScope(), {"etl", "web"}), (TEAM, {"foreign"}), (TAGGED, {"etl"})):
        _, found = await lanes(api, step=MINUTE, scope=scope)
        assert ({row.name for row in found.items}, found.total) == (names, len(names))


@pytest.mark.parametrize(("elapsed", "shown"), [(1_999, False), (2_000, True), (-1, True)])
async def test_a_new_job_appears_within_two_seconds(api, timeline, elapsed, shown):
    await scheduled(timeline)
    await add(api.store, job())
    api.clock.now += elapsed
    assert bool(await scheduled(timeline)) is shown


async def test_past_runs_count_only_for_their_namespace_and_tags(api, timeline, jobs):
    await api.run()
    api.clock.now += SECOND
    for scope, runs in ((CallerScope(), 3), (TEAM, 1), (TAGGED, 2)):
        found = await timeline.with_scope(scope).timeline(NOW, NOW + MINUTE, MINUTE)
        assert [counters.succeeded for _, counters in found.past] == [runs]
        for since in (NOW - MINUTE, NOW - HOUR):
            assert not (await timeline.with_scope(scope).timeline(since, NOW, MINUTE)).past


async def test_a_window_includes_its_start_but_not_its_end(api, timeline):
    since, until = NOW + HOUR, NOW + 2 * HOUR
    await add(
        api.store, job("start", at(since)), job("end", at(until)), job("even", every(2 * HOUR))
    )
    found = await timeline.timeline(since, until, HOUR)
    assert ([listed.job.name for listed in found.fires], found.ahead) == (["start"], [(since, 1)])
    assert [row.job.name for row in await rows(api, since, until)] == ["start"]


async def test_no_other_state_is_drawn_as_a_success(api):
    await api.create(name="load", schedule=None, overlap="allow")
    await api.ask("POST", "/api/v1/jobs/load/trigger", status=202)
    await api.claim()
    for _ in range(2):
        run = (await api.ask("POST", "/api/v1/jobs/load/trigger", status=202)).json()
    await api.client.post(f"/api/v1/executions/{run['id']}/cancel")
    (row,) = await rows(api)
    assert row.past[0].states == {State.CLAIMED: 1, State.PENDING: 1, State.CANCELLED: 1}


async def test_a_skipped_run_is_drawn_as_skipped(api):
    await api.create(name="load")
    await api.context.services.jobs.skip("load")
    api.clock.now += 15 * MINUTE
    await api.claim()
    (row,) = await rows(api)
    assert row.past[0].states == {State.SKIPPED: 1}


async def test_only_a_failure_in_the_window_puts_a_row_first(api):
    await api.create(name="a", schedule={"every": "1m"})
    flaky = await api.create(name="b", schedule={"every": "1m"}, retry={"max_attempts": 1})
    await fire(api, flaky, "sfs")
    starts = [NOW + minute * MINUTE for minute in (1, 2, 3)]
    first = [(await rows(api, start, start + MINUTE, MINUTE))[0].job.name for start in starts]
    assert first == ["a", "b", "a"]


async def test_a_key_with_tags_sees_its_own_pauses_and_silences_only_by_job(api, jobs):
    await api.ask("PUT", "/api/v1/silences/quiet", status=201, json={"when": {"tags": ["etl"]}})
    for name in ("etl", "web"):
        api.clock.now += MINUTE
        await api.context.services.jobs.pause(name)

    async def shown(scope, job_id=None):
        bands = api.context.services.bands.with_scope(scope)
        found = await bands.list_for_jobs(NOW, NOW + HOUR, job_id=job_id)
        return [period.name or period.job.name for period in found]

    assert await shown(TAGGED) == ["etl"]
    assert await shown(TAGGED, jobs[0].id) == ["quiet", "etl"]
    assert await shown(TEAM) == []


async def test_the_newest_periods_are_kept(api, jobs, monkeypatch):
    monkeypatch.setattr(timeline_periods, "MAX_PERIODS", 2)
    for name in ("mail", "web", "etl"):
        api.clock.now += MINUTE
        await api.context.services.jobs.pause(name)
    found = await api.context.services.bands.list_for_jobs(NOW, NOW + HOUR, job_id=None)
    assert [period.job.name for period in found] == ["web", "etl"]
