"""Two namespaces send each route at once, and the server switches at every call of the store."""

import asyncio
import re
from collections import Counter
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from tests.api.access.accounts import EMAIL, Site
from tests.api.access.callers import guarded
from tests.api.access.teams import ID, Team, with_links
from tests.api.operations import API, NEEDS_ACCOUNT
from tests.api.routes import COMPAT, routes
from tests.support import build
from tests.support.processes.workers import workers_in_this_process
from tests.support.store.stores import TABLES, InMemory
from tocsin.delivery.compose import RequestComposer
from tocsin.domain.instant import DAY
from tocsin.domain.targets.http import HttpTarget
from tocsin.services.common.scope import CallerScope
from tocsin.services.monitors.report_batching import ReportIngester

RED, BLUE = NAMESPACES = "team-red", "team-blue"

EVENTS = f"{API}/events"
"""Both teams read this stream throughout."""

PERMISSIONS = {
    (method.lower(), path.replace(":path", "")): permission
    for method, path, permission in routes(COMPAT)
}
PINGS = [("post", "/ping/{check}/fail"), ("post", "/ping/{key}/{slug}?create=1")]
"""A middleware handles these, so they are not among the routes."""

NEVER_ACCEPTED = {
    **dict.fromkeys(NEEDS_ACCOUNT, "the teams send these with their keys"),
    f"{API}/session/oidc": "there is no identity provider",
    f"{API}/session/oidc/callback": "there is no identity provider",
    "/compat/scheduled-db/join": "the store is not replicated",
    f"{API}/demo:fail": "the demonstration is in the default namespace",
    "/api/docs/{name}": "it serves files",
}

BY_TOKEN = r"/runs/|/session/password|/ping/\{check\}"
"""A token, password or runner's claim identifies the one row that these routes change."""

BY_NAMESPACE = [
    f"post {API}/pools/{{name}}/resume: pool_states",
    f"put {API}/sources/{{name}}: documents",
    f"delete {API}/sources/{{name}}: documents",
    f"post {API}/channels/{{name}}/test: deliveries",
]
"""Bookkeeping without an audit entry. The caller's namespace is a part of the row's address."""

OF_BOTH_TEAMS = (
    rf"row of access_people: .*{EMAIL}|response to \S+ \S+{API}/(session |namespaces|people)"
)
"""The account of a person who is in both teams, and the responses that span their namespaces."""

SHARED_TABLES = {"tallies", "reliability_journal"}
"""Their rows count the runs of all namespaces."""


async def switch(_method):
    await asyncio.sleep(0)


@pytest.fixture
async def teams():
    store = InMemory(before=switch, after=switch)
    async with guarded(store, attempt=build.attempt(1), compat=COMPAT, demo=True) as server:
        document, teams = await server.api.get("/api/openapi.json"), []
        for namespace in NAMESPACES:
            key = (await server.make(role="admin", namespace=namespace))["key"]
            await server.api.client.put(f"{API}/limits/{namespace}", json={"max_jobs": 1_000})
            teams.append(await Team(server, document, namespace, key).open())
        yield teams
    await store.close()


def list_cases(team):
    """Yield each route with each type of body, and again with links if it takes jobs."""
    paths = team.document["paths"]
    documented = [(method, path) for path, item in paths.items() for method in item]
    for method, path in dict.fromkeys([*documented, *PERMISSIONS, *PINGS]):
        content = paths.get(path, {}).get(method, {}).get("requestBody", {}).get("content")
        example = team.example(method, path, "name")
        for media_type in content or ["application/json"]:
            for linked in {False, with_links(example) != example} if path != EVENTS else ():
                yield method, path, media_type, linked


async def send_every_route(teams):
    """Return the requests that did not have the expected status."""
    unexpected = []
    for method, path, media_type, linked in list_cases(teams[0]):
        teams[0].api.clock.now += 1
        requests = [await team.build(method, path, media_type, linked=linked) for team in teams]
        responses = await asyncio.gather(
            *(team.api.client.send(request) for team, request in zip(teams, requests, strict=True))
        )
        needs_all = (method, path) in PERMISSIONS and PERMISSIONS[method, path].all_namespaces
        unexpected += (
            f"{method} {path}: {response.status_code} {response.text[:200]}"
            for response in responses
            if response.is_success is (needs_all or path in NEVER_ACCEPTED)
        )
    return unexpected


async def list_calls(api):
    """Run the next day's jobs; return the text of each request, and of those that were tried."""
    claims = list(api.tried)
    api.clock.now += DAY
    while due := await api.claim():
        claims += due
        await api.record(*(build.succeed(claim, api.clock.now) for claim in due))
        await api.store.check_dependencies(now=api.clock.now)
    composer = RequestComposer(api.context.services.factory.vault)
    return [
        str(composer.render(composer.compile(job, job.spec.target), job, claim.execution)[:3])
        for claim in claims
        if isinstance((job := claim.job).spec.target, HttpTarget)
    ]


async def share_one_session(teams):
    """Have one person, who is an admin of both teams, send their requests from two tabs."""
    browser = await Site(teams[0].server).join(EMAIL, "admin", *NAMESPACES)
    for team in teams:
        team.use_session(browser)


@pytest.mark.exhaustive(except_for=["person"])
@pytest.mark.slow
@pytest.mark.parametrize("sender", ["keys", "person"])
async def test_no_row_response_event_or_call_crosses_between_namespaces(teams, sender):
    api = teams[0].api
    if sender == "person":
        await share_one_session(teams)
    streams = asyncio.gather(*(team.api.client.get(EVENTS) for team in teams))

    unexpected = await send_every_route(teams)
    calls = await list_calls(api)
    api.context.events.close()
    events = await streams

    rows = [(name, row) for name, _ in TABLES for row in api.store.table(name).values()]
    owners = {row.id: row.namespace for _, row in rows if {"id", "namespace"} <= set(row._fields)}

    def find_teams(text):
        named = {namespace for namespace in NAMESPACES if namespace in text}
        return named | (set(map(owners.get, ID.findall(text))) & set(NAMESPACES))

    texts = [f"row of {name}: {tuple(row)}" for name, row in rows if name not in SHARED_TABLES]
    texts += (f"call: {call}" for call in calls)
    texts += (
        f"response to {team.namespace}: {response.url} {response.headers} {response.text}"
        for team in teams
        for response in team.responses
    )
    if sender == "person":
        texts = [text for text in texts if not re.match(OF_BOTH_TEAMS, text)]
    assert [text[:300] for text in texts if len(find_teams(text)) > 1] == []
    assert unexpected == []

    # What a team has not marked, such as a pool, would be missing from its namespace.
    # The records of misfires do not count, because `list_calls` ends amid a frequent job's backlog.
    rows = [(name, row) for name, row in rows if row._mapping.get("reason") != "misfire"]
    counts = {
        namespace: Counter(name for name, row in rows if row._mapping.get("namespace") == namespace)
        for namespace in (*NAMESPACES, "default")
    }
    assert (counts[RED], counts["default"]) == (counts[BLUE], {})
    for namespace, stream in zip(NAMESPACES, events, strict=True):
        assert find_teams(stream.text) == {namespace}
        assert any(f"token of {namespace}" in call for call in calls)


async def list_rows(store):
    def read(conn):
        execute = conn.connection.driver_connection.execute  # Much faster than SQLAlchemy.
        tables = (name for name, _ in TABLES if name not in {"audit", "sessions", "api_keys"})
        return {name: set(execute(f"SELECT * FROM {name}")) for name in tables}

    return await store._db.read(read) | {
        "api_keys": {(key.hash, key.revoked_at) for key in store.table("api_keys").values()}
    }


@pytest.mark.slow
async def test_the_store_refuses_each_route_whose_service_picks_rows_of_another_namespace(teams):
    """The services act in red's namespace, while the store is told that the request is blue's."""
    red, audit_entry, ingest = teams[0], CallerScope.audit_entry, ReportIngester.ingest
    store, written, refused = red.api.store, [], 0

    def audit_for_blue(*arguments, **options):
        return replace(audit_entry(*arguments, **options), namespace=BLUE)

    def ingest_for_blue(ingester, monitor_id, report, namespace):
        return ingest(ingester, monitor_id, report, namespace and BLUE)

    with workers_in_this_process(red.api.context.services.workers):
        for method, path, media_type, linked in list_cases(red):
            if method == "get" or linked or re.search(BY_TOKEN, path):
                continue
            red.api.clock.now += 1
            request = await red.build(method, path, media_type, linked=False)
            before = await list_rows(store)
            with (
                patch.object(CallerScope, "audit_entry", audit_for_blue),
                patch.object(ReportIngester, "ingest", ingest_for_blue),
            ):
                response = await red.api.client.send(request)
            after = await list_rows(store)
            written += (f"{method} {path}: {name}" for name in after if after[name] != before[name])
            refused += response.status_code == 500
            assert BLUE not in response.text, path
    assert written == BY_NAMESPACE
    assert refused >= 90, "too few routes reached the store"
