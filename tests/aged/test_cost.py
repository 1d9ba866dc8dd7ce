"""With 400 days of history, the database reads and locks no more than with 40.

The requests come from the OpenAPI document, so new routes and filters are covered unnamed.
"""

from itertools import combinations, product

import pytest

from tests.aged.history import QUIET, Installation
from tests.aged.meter import Meter
from tests.aged.tables import HISTORY, NOT_AGED
from tests.support.build import DAY, HOUR, MINUTE
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import format_instant
from tocsin.domain.retention import Retention
from tocsin.store.port import ExecutionQuery
from tocsin.store.sql.all_tables import metadata

YOUNG, OLD = 40, 400
SLACK = 30
"""Rows by which plans may differ. A statement that reads all history exceeds it ten times."""

NOT_MEASURED = {
    "/api/v1/events": "an endless stream, served from memory",
    "/api/v1/demo/echo": "a demonstration target, which does not use the database",
}


@pytest.mark.parametrize("store_kind", ["sqlite"])
async def test_every_table_is_aged_unless_it_has_a_reason(installation):
    not_aged = " ".join(NOT_AGED.values()).split()
    assert sorted([*installation.template, *not_aged]) == sorted(metadata.tables)


def values_of(schema, definitions, texts):
    """Return all values of an enumeration or boolean, or else ``texts``."""
    if "$ref" in schema:
        return values_of(definitions[schema["$ref"].rpartition("/")[2]], definitions, texts)
    if parts := schema.get("anyOf") or ([schema["items"]] if "items" in schema else []):
        return [value for part in parts for value in values_of(part, definitions, texts)]
    by_type = {"boolean": ["true", "false"], "integer": [3], "null": []}
    return schema.get("enum") or by_type.get(schema.get("type"), texts)


async def accepts(api, path, params):
    return (await api.client.get(path, params=params)).status_code != 422


async def list_requests(installation, *, pairs):
    """Return each GET route with each value of each parameter that it accepts."""
    api = installation.api
    document = await api.get("/api/openapi.json")
    subjects = [installation.busy["id"], installation.desk.known["watched"].id]
    names = ["busy", "idle", "nothing", *subjects]
    past, future = (format_instant(api.clock.now + hours * HOUR) for hours in (-2, 2))
    others = ["1h", "UTC", past, future, past[:10], past[:7]]
    definitions = document["components"]["schemas"]
    requests = []
    for path, operations in document["paths"].items():
        if "get" not in operations or path in NOT_MEASURED:
            continue
        declared = {
            one["name"]: one["schema"]
            for one in operations["get"].get("parameters", ())
            if one["in"] == "query" and one["name"] != "cursor"
        }
        base = {"limit": 3} if declared.pop("limit", None) else {}
        url, filters = (await installation.paths(path))[0], []
        for name, schema in declared.items():
            for texts in (names, others):
                values = values_of(schema, definitions, texts)[: None if pairs else 8]
                if accepted := [one for one in values if await accepts(api, url, {name: one})]:
                    break
            assert accepted, f"add a value that {name} of {path} accepts"
            filters += [{name: value} for value in accepted]
        if pairs and path.rpartition("/")[2] in HISTORY:
            filters += [
                a | b for a, b in list(combinations(filters, 2))[::5] if a.keys() != b.keys()
            ]
        requests += [(path, base | one) for one in [{}, *filters]]
    return requests


async def measure_pages(api, meter, path, params, headers):
    """Return the costs of a request's first two pages, or none if it is rejected."""
    costs = []
    for _ in range(2):
        response, cost = await meter.cost_of(api.client.get(path, params=params, headers=headers))
        if response.is_client_error and not costs:
            break
        assert response.is_success, response.text
        costs.append(cost)
        page = response.json() if "limit" in params else None
        if not isinstance(page, dict) or not (cursor := page.get("next_cursor")):
            break
        params = params | {"cursor": cursor}
    return costs


async def measure_requests(installation, meter, requests):
    """Return the costs by route, parameters, caller, resource and page."""
    callers = {"admin": {}, "quiet": QUIET} | {
        f"tag {one['name']}": {"Authorization": f"Bearer {one['key']}"} for one in installation.keys
    }
    paths = {template: await installation.paths(template) for template in dict(requests)}
    costs = {}
    for template, params in requests:
        # To save time, only the admin tries the filters of routes that list no history.
        is_for_all = template.rpartition("/")[2] in HISTORY or params.keys() <= {"limit"}
        names = callers if is_for_all else ["admin"]
        for caller, (resource, path) in product(names, enumerate(paths[template])):
            pages = await measure_pages(installation.api, meter, path, params, callers[caller])
            for page, cost in enumerate(pages, 1):
                costs[template, tuple(params.items()), caller, resource, page] = cost
    return costs


def require_all_measured(requests, costs):
    """Fail for a route or a parameter with which no request has succeeded."""
    asked = {(path, name) for path, params in requests for name in ("", *params)}
    measured = {(path, name) for path, params, *_ in costs for name in ("", *dict(params))}
    missing = sorted(asked - measured)
    assert not missing, f"add a resource to resources.py, or a reason to NOT_MEASURED: {missing}"
    for path in ("/api/v1/executions", "/api/v1/incidents"):
        assert (path, (("limit", 3),), "tag busy", 0, 2) in costs


def require_same_cost(young, old, slack=SLACK):
    assert young.keys() == old.keys()
    grown = [
        f"{key}: {young[key]} -> {cost}"
        for key, cost in old.items()
        if cost.rows > 1.2 * young[key].rows + slack or cost.locks > young[key].locks
    ]
    assert not grown, "\n".join(grown)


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
            "reorganize": store.reorganize,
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
