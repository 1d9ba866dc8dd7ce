"""Work on many jobs shares its transactions and statements, and reads no old history."""

from typing import NamedTuple

import pytest

from tests.api.harness import JOBS
from tests.api.resources.plans import API, errors, job, send
from tests.growth.store.costs import OLD, YOUNG, require_same_cost
from tests.growth.store.meter import Meter
from tests.support.build import HOUR, MINUTE, NOW
from tocsin.domain.instant import FOREVER, format_instant
from tocsin.services.common.scope import CallerScope
from tocsin.services.jobs.deletions import delete_jobs
from tocsin.services.jobs.upserts import JobUpserter

FEW, MANY = 21, 36
SLACK = 3
"""Statements. SQLite inserts rows in statements of a few fixed sizes."""

DAILY = {"cron": "0 12 * * *"}


class PerJob(NamedTuple):
    transactions: float
    statements: float


def define(prefix, count, **fields):
    return [job(f"{prefix}-{number}", **fields) for number in range(count)]


async def apply(api, owner, **resources):
    assert not errors(await send(api.client, "apply", owner=owner, prune=True, **resources))


async def put(api, jobs):
    items = (await api.ask("PUT", f"{JOBS}:batch", json={"jobs": jobs})).json()["items"]
    return {item["result"] for item in items}


async def compare_sizes(api, prepare, work):
    """Return how many more transactions and statements some work takes for each further job."""
    meter, costs = Meter(api.store), []
    for name, count in (("first", 1), ("few", FEW), ("many", MANY)):  # The first fills caches.
        await prepare(name, count)
        costs.append((await meter.cost_of(work(name, count)))[1])
    _, few, many = costs
    statements = max(0, many.statements - few.statements - SLACK)
    return PerJob((many.transactions - few.transactions) / (MANY - FEW), statements / (MANY - FEW))


@pytest.mark.parametrize(
    ("change", "statements"),
    [
        pytest.param({"target": {"log": "new"}, "tags": ["new"]}, 0, id="target and tags"),
        pytest.param({"pool": "db", "on_failure": "handler"}, 2, id="each links its handler"),
        pytest.param({"schedule": {"cron": "0 13 * * *"}}, 0, id="schedule"),
    ],
)
async def test_the_changes_of_a_batch_share_their_transactions(api, change, statements):
    await api.ask("PUT", f"{API}/pools/db", status=201, json={"concurrency": 1})
    await api.create(name="handler", schedule=None)

    async def edit(name, count):
        assert await put(api, define(name, count, **{"schedule": DAILY} | change)) == {"updated"}

    more = await compare_sizes(api, lambda *own: put(api, define(*own, schedule=DAILY)), edit)
    assert more.transactions <= 0.2
    assert more.statements <= statements


@pytest.mark.parametrize("has_run", [True, False], ids=["it has run", "it was created later"])
async def test_jobs_whose_time_has_passed_today_get_a_new_schedule_together(api, has_run):
    def daily(delay):
        return {"every": "1d", "anchor": format_instant(api.clock.now + delay)}

    async def create(name, count):
        api.clock.now += HOUR
        await put(api, define(name, count, schedule=daily(MINUTE if has_run else -MINUTE)))
        api.clock.now += MINUTE
        assert len(await api.run()) == count * has_run

    async def edit(name, count):
        assert await put(api, define(name, count, schedule=daily(-5 * MINUTE))) == {"updated"}

    assert (await compare_sizes(api, create, edit)).statements == 0


@pytest.mark.parametrize("rest", ["changed", "pruned"])
async def test_a_file_changes_or_prunes_its_jobs_together(api, rest):
    def edit(name, count):
        return apply(api, name, jobs=define(name, count * (rest == "changed"), tags=["new"]))

    def create(name, count):
        return apply(api, name, jobs=define(name, count))

    assert await compare_sizes(api, create, edit) == (0, 0)


async def test_unchanged_monitors_and_children_need_no_read_each(api):
    def apply_family(name, count):
        children = define(name, count, schedule=None, after=[name])
        monitors = [{"name": child["name"]} for child in children]
        return apply(api, name, jobs=[job(name), *children], monitors=monitors)

    assert await compare_sizes(api, apply_family, apply_family) == (0, 0)


@pytest.mark.parametrize(
    ("preview", "expected"),
    [
        pytest.param("retry", (0, 0), id="retry"),
        pytest.param("marks", (0.1, 1), id="each mark searches for waiting children"),
        pytest.param("repairs", (1, 1), id="each repair searches for waiting children"),
    ],
)
async def test_the_preview_of_a_recovery_reads_its_jobs_together(api, preview, expected):
    async def fail(name, count):
        failing = {"track": "every", "retry": {"max_attempts": 1}}
        if incidents := (await api.get(f"{API}/incidents", open=True))["items"]:
            await delete_jobs(api.context.services.jobs, previous)
            await api.client.post(f"{API}/incidents/{incidents[0]['number']}/close")
        daily = {"every": "1d", "anchor": format_instant(api.clock.now + HOUR)}
        await put(api, jobs := define(name, count, schedule=daily, **failing))
        previous[:] = [own["name"] for own in jobs]
        api.clock.now += HOUR
        await api.run(ok=False)
        (incident,) = (await api.get(f"{API}/incidents", open=True))["items"]
        paths["retry"] = f"incidents/{incident['number']}/retry"

    async def ask(_name, count):
        body = {"dry_run": True} if preview == "retry" else {"name": "*"}
        body |= {"status": "done"} if preview == "marks" else {}
        answer = (await api.ask("POST", f"{API}/{paths[preview]}", json=body)).json()
        assert (answer.get("found") or len(answer["items"])) == count

    previous, paths = [], {preview: f"undone/{preview}:preview"}
    more = await compare_sizes(api, fail, ask)
    assert more.transactions <= expected[0]
    assert more.statements <= expected[1]


async def test_changing_and_deleting_many_jobs_costs_no_more_with_more_history(installation):
    api, costs = installation.api, []
    meter, jobs = Meter(api.store), api.context.services.jobs
    draft = api.context.services.draft
    for days in (YOUNG, OLD):
        await installation.age_to(days)
        edits = [job(name, schedule={"every": f"{days}m"}) for name in ("busy", "kept", "idle-0")]
        work = {
            "a planned deletion": delete_jobs(draft(CallerScope()).jobs, ["busy", "child"]),
            "an edit": JobUpserter(jobs).put(edits),
            "failures": api.store.list_unsuccessful({installation.busy["id"]: (NOW, FOREVER)}),
        }
        costs.append({name: (await meter.cost_of(run))[1] for name, run in work.items()})
    require_same_cost(*costs)
