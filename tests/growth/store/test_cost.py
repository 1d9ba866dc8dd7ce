"""With 400 days of history, the database reads and locks no more than with 40.

The requests come from the OpenAPI document, so new routes and filters are covered unnamed.
"""

import pytest

from tests.growth.store.costs import (
    OLD,
    SLACK,
    YOUNG,
    list_requests,
    measure_requests,
    require_same_cost,
)
from tests.growth.store.history import Installation
from tests.growth.store.meter import Meter
from tests.growth.store.tables import NOT_AGED
from tests.support.build import DAY, MINUTE
from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.retention import Retention
from tocsin.store.port import ExecutionQuery
from tocsin.store.sql.all_tables import metadata


@pytest.mark.parametrize("store_kind", ["sqlite"])
async def test_every_table_is_aged_unless_it_has_a_reason(installation):
    not_aged = " ".join(NOT_AGED.values()).split()
    assert sorted([*installation.template, *not_aged]) == sorted(metadata.tables)


def require_all_measured(requests, costs):
    """Fail for a route or a parameter with which no request has succeeded."""
    asked = {(path, name) for path, params in requests for name in ("", *params)}
    measured = {(path, name) for path, params, *_ in costs for name in ("", *dict(params))}
    missing = sorted(asked - measured)
    assert not missing, f"add a resource to resources.py, or a reason to NOT_MEASURED: {missing}"
    for path in ("/api/v1/executions", "/api/v1/incidents"):
        assert (path, (("limit", 3),), "tag busy", 0, 2) in costs


@pytest.mark.parametrize("pairs", [False, pytest.param(True, marks=pytest.mark.exhaustive)])
async def test_no_request_costs_more_with_more_history(installation, pairs):
    meter = Meter(installation.api.store)
    await installation.add_waiting_runs()
    requests = await list_requests(installation, pairs=pairs)
    await installation.age_to(YOUNG)
    young = await measure_requests(installation, meter, requests)
    require_all_measured(requests, young)
    assert max(cost.rows for cost in young.values()) > SLACK, "the meter counts nothing"
    await installation.age_to(OLD)
    require_same_cost(young, await measure_requests(installation, meter, requests))


async def test_a_list_by_an_unused_tag_reads_no_executions(api):
    await Installation(api).open()
    store = api.store
    meter = Meter(store)
    for filters in ({"tags": ("busy", "unused")}, {"any_tags": ("unused",)}, {"any_tags": ()}):
        page, cost = await meter.cost_of(store.list_executions(ExecutionQuery(**filters)))
        assert (page.items, page.next) == ([], None)
        assert cost.rows < 10
        with pytest.raises(InvalidInput):
            await store.list_executions(ExecutionQuery(**filters, cursor=("wrong",)))
    assert (await store.list_executions(ExecutionQuery(any_tags=("unused", "busy")))).items


async def measure_work(installation, meter):
    """Return the cost of firing, recording and each kind of maintenance, in a steady state."""
    api, store, desk = installation.api, installation.api.store, installation.desk
    keep = Retention(executions=800 * DAY, successes=700 * DAY)
    costs = {}
    for _ in range(2):
        now = api.clock.now = api.clock.now + MINUTE
        before = now - keep.executions
        work = {
            "a failure": lambda: api.run(ok=False),
            "alerts": lambda: desk.wait(api.clock.now - desk.clock.now()),
            "a success": installation.run_all,
            "dependencies": lambda: store.check_dependencies(now=api.clock.now),
            "backfills": lambda now=now: store.list_due_backfills(now),
            "run timeouts": lambda now=now: store.check_run_timeouts(now=now, limit=500),
            "daily counts": lambda now=now: store.roll_up_results(before=now + DAY),
            "count retention": lambda at=before: store.expire_rollups(before=at // DAY),
            "output retention": lambda at=before: store.delete_run_history(before=at, limit=500),
            "poll": lambda now=now: store.pending_work(now, key="zones"),
            "sweep": lambda now=now: store.reconcile_alerts(now, full=True),
            "retention": lambda at=before: store.delete_history(before=at, limit=500),
            "retention by job": lambda now=now: store.trim_job_histories(
                now=now, default=keep, start=None, limit=500
            ),
            "incident retention": lambda at=before: store.purge_incidents(before=at),
            "report retention": lambda now=now: store.purge_reports(
                after=None, now=now, keep=keep.executions
            ),
        }
        for name, run in work.items():
            _, costs[name] = await meter.cost_of(run())
            api.clock.now += MINUTE * (name == "alerts")
    return costs


@pytest.mark.parametrize("store_kind", ["sqlite", "postgres"])
async def test_firing_and_maintenance_cost_no_more_with_more_history(installation):
    meter = Meter(installation.api.store)
    await installation.age_to(YOUNG)
    young = await measure_work(installation, meter)
    await installation.age_to(OLD)
    require_same_cost(young, await measure_work(installation, meter))


@pytest.mark.parametrize("store_kind", ["sqlite"])
async def test_retention_does_not_hold_the_writer_to_fetch_row_by_row(api):
    installation = await Installation(api).open()
    store, now = api.store, api.clock.now
    await installation.age_to(OLD)
    meter = Meter(store)
    deleted, cost = await meter.cost_of(store.delete_history(before=now - DAY, limit=200))
    assert deleted == 200
    assert 0 < cost.fetched < 20
    visit = store.trim_job_histories(
        now=now, default=Retention(executions=DAY), start=None, limit=200
    )
    following, cost = await meter.cost_of(visit)
    assert following is not None
    assert cost.fetched < 20
