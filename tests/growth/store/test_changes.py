"""No operation of the OpenAPI document that changes something costs more with more history."""

from contextlib import AsyncExitStack

import pytest

from tests.api.access.callers import guarded
from tests.api.operations import API, NEEDS_ACCOUNT, Operations
from tests.growth.store.costs import OLD, YOUNG, require_same_cost
from tests.growth.store.meter import Meter
from tests.growth.store.resources import FullInstallation
from tests.support import build
from tests.support.store.stores import make_store
from tocsin.store.sql.common import scans

NOT_MEASURED = {
    **dict.fromkeys(NEEDS_ACCOUNT, "it does the work of a sign-in and of a link"),
    f"{API}/jobs/{{ref}}/backfills:resume": "it has work only after a restore",
    f"{API}/cluster/members": "the members are stored in etcd",
    f"{API}/demo:fail": "it only edits a job, which is measured, and needs --demo",
    f"{API}/session/oidc": "it needs a provider, and stores a session as /session does",
}
DELETE_HISTORY = [("delete", f"{API}/monitors/{{ref}}"), ("delete", f"{API}/channels/{{name}}")]
"""Operations that delete the history of their resource with it."""
WITH_HISTORY = {f"{API}/jobs/{{ref}}": "busy", f"{API}/monitors/{{ref}}": "watched"}
FINAL = [
    ("post", f"{API}/jobs/{{ref}}/backfills"),
    ("post", f"{API}/jobs/{{ref}}/cancel"),
    *(("delete", path) for path in WITH_HISTORY),
]
"""Operations after which others would be rejected."""


class AgedOperations(Operations):
    """Acts on the job and the monitor that have history, instead of new ones."""

    def choose_name(self, path):
        aged = (name for start, name in WITH_HISTORY.items() if path.startswith(start))
        return next(aged, None) or super().choose_name(path)

    def example(self, method, path, name):
        """The job had another schedule in the example's range."""
        is_backfill = path.endswith(("/backfills", "/backfills:preview"))
        return super().example(method, path, name) | ({"all": True} if is_backfill else {})


async def measure_operations(api):
    operations = await AgedOperations(api, await api.get("/api/openapi.json")).open()
    listed = [
        (method, path)
        for path, item in sorted(operations.document["paths"].items())
        for method in item
        if method != "get" and not path.startswith(tuple(NOT_MEASURED))
    ]
    meter, costs = Meter(api.store), {}
    for method, path in [*(one for one in listed if one not in FINAL), *FINAL]:
        if (method, path) == FINAL[0]:
            await api.ask("DELETE", f"{API}/jobs/child", status=204)  # It keeps its parent.
        url, body = await operations.prepare(method, path)
        request = api.client.request(method, url, json=body)
        response, costs[method, path] = await meter.cost_of(request)
        assert response.is_success, (method, path, response.text)
        if path.endswith("/chain/trigger"):  # It runs as a backfill, of which a job has only one.
            await api.ask("POST", f"{API}/jobs/busy/backfills:cancel")
    return {key: cost for key, cost in costs.items() if key not in DELETE_HISTORY}


@pytest.mark.exhaustive
async def test_no_change_costs_more_with_more_history(store_kind, tmp_path_factory, monkeypatch):
    monkeypatch.setattr(scans, "SCAN_LIMIT", 10)
    costs = []
    async with AsyncExitStack() as stack:
        for days in (YOUNG, OLD):
            # The first stays open, or the second would reuse it and count its deleted rows.
            store = make_store(store_kind, tmp_path_factory.mktemp("aged"))
            await store.open()
            stack.push_async_callback(store.close)
            async with guarded(store, attempt=build.attempt(1)) as server:
                installation = await FullInstallation(server.api).open()
                await installation.age_to(days)
                costs.append(await measure_operations(server.api))
    require_same_cost(*costs)
