"""No input is accepted and ignored: each operation of the OpenAPI document rejects it or warns."""

import copy
import re
from unittest.mock import AsyncMock, Mock

import pytest

from tests.api.access import ADMIN, guarded
from tests.api.deferred import Lab
from tests.api.harness import JOB, JOBS
from tests.support import build
from tests.support.stores import InMemory

UNKNOWN = "no_such_input"
API = "/api/v1"

FREE_FORM = {"body", "headers", "owns"}
"""Objects of the examples whose keys the user chooses. They are stored or sent as they are."""

EXEMPT = {
    "get /api/v1/events": "its response never ends",
    "get /api/v1/demo/echo": "it returns the body",
    "post /api/v1/demo/echo": "it returns the body",
    "post /hooks/{token}": "other services send it whatever they like",
    "post /api/v1/runs/{token}/output": "its body is text, which is stored",
}
"""Operations that are sent no unknown body field."""

QUERIES = {"/api/v1/search": {"q": "x"}}
SLACK = {"kind": "slack", "settings": {"token": "xoxb-1-2-abc", "channel": "C0123456789"}}


class Operations:
    """Makes a request that succeeds for each operation, from the examples of the document."""

    def __init__(self, api, document):
        self.api, self.document, self.lab = api, document, Lab(api)
        self.count = 0

    def content(self, method, path):
        operation = self.document["paths"].get(path, {}).get(method, {})
        return operation.get("requestBody", {}).get("content", {}).get("application/json", {})

    def example(self, method, path, name):
        body = copy.deepcopy(self.content(method, path).get("example") or {})
        if path.endswith(("jobs:compare", "jobs:batch")):
            body["jobs"] = [{**body["jobs"][0], "name": name}]
        if path == f"{API}/session" and body:
            body["key"] = ADMIN
        return body | {key: name for key in ("name", "scheduler_id") if key in body}

    async def send(self, method, url, body=None):
        response = await self.api.client.request(method, url, json=body)
        assert response.is_success, f"{method} {url}: {response.text}"
        return response.json()

    async def prepare(self, method, path):
        """Create what the path names; return the URL and the body."""
        self.count += 1
        name = f"name-{self.count}"
        url = path
        if found := re.match(r"(.*?)/\{\w+\}", path):
            url = path.replace(found[0], f"{found[1]}/{await self.create(found[0], path, name)}")
        if "{report}" in url:
            reports = url.partition("/{report}")[0]
            await self.send("post", reports, {"status": "log", "message": "text"})
            url = url.format(report=(await self.send("get", reports))["items"][0]["id"])
        return url, self.example(method, path, name)

    async def create(self, item, path, name):
        collection = item.rpartition("/")[0]
        match collection.removeprefix(f"{API}/"):
            case "executions":
                await self.api.create(name=name, retry={"max_attempts": 1})
                execution = await self.send("post", f"{JOBS}/{name}/trigger")
                if not path.endswith("/cancel"):
                    await self.api.run(ok=False)
                return execution["id"]
            case "incidents":
                await self.send("put", f"{API}/monitors/{name}", {})
                await self.send("post", f"{API}/monitors/{name}/reports", {"status": "failed"})
                return (await self.send("get", f"{collection}?subject={name}"))["items"][0]["id"]
            case "runs":
                await self.api.run()
                await self.lab.create({}, name)
                await self.lab.trigger(name)
                return self.lab.urls[-1].rpartition("/")[2]
            case "silences" if path.endswith("/end"):
                await self.api.create(name=name)
                made = await self.send("post", f"{JOBS}/{name}/silence", {"duration": "1h"})
                return made["items"][0]["name"]
            case "/hooks":
                await self.api.create(name=name)
                return (await self.send("post", f"{JOBS}/{name}/hook"))["url"].rpartition("/")[2]
            case "cluster/members":
                return name
            case "schedulers":
                collection += "/register"
            case _ if self.content("put", item):
                await self.send("put", f"{collection}/{name}", self.example("put", item, name))
                if path.endswith("monitors/{ref}/cancel"):
                    await self.send("post", f"{collection}/{name}/reports", {"status": "started"})
                if path.endswith("backfills:cancel"):
                    start = path.removesuffix(":cancel")
                    await self.send(
                        "post", start.format(ref=name), self.example("post", start, name)
                    )
                return name
        made = await self.send("post", collection, self.example("post", collection, name))
        return made["id"] if collection.endswith(("/keys", "-tokens")) else name

    def objects(self, schema, value, at=()):
        """Yield the path of each object that the schema describes, or that the example has."""
        if "$ref" in schema:
            schema = self.document["components"]["schemas"][schema["$ref"].rpartition("/")[2]]
        for choice in (*schema.get("anyOf", ()), *schema.get("oneOf", ())):
            yield from self.objects(choice, value, at)
        if "items" in schema:
            yield from self.objects(schema["items"], value[0] if value else None, (*at, 0))
        if "properties" in schema or (isinstance(value, dict) and not FREE_FORM & set(at)):
            yield at
        for key, part in schema.get("properties", {}).items():
            inner = value.get(key) if isinstance(value, dict) else None
            yield from self.objects(part, inner, (*at, key))


def with_unknown_field(value, at):
    if not at:
        return {**(value if isinstance(value, dict) else {}), UNKNOWN: 1}
    if at[0] == 0:
        return [with_unknown_field(value[0] if value else None, at[1:])]
    value = value if isinstance(value, dict) else {}
    return {**value, at[0]: with_unknown_field(value.get(at[0]), at[1:])}


def is_rejected(response):
    """Whether an error names the unknown input; that of a batch's item counts."""
    return re.search(rf'"field":"[^"]*{UNKNOWN}"', response.text) is not None


@pytest.fixture
async def operations():
    sso = AsyncMock(session_lifetime=1_000)
    sso.begin_sign_in.return_value = ("https://login.example.com", "state", "verifier")
    sso.complete_sign_in.return_value = "token"
    membership = AsyncMock()
    membership.admit_node.return_value = "node-b"
    membership.require_removable.return_value = Mock()
    membership.require_removable.return_value.name = "node-b"
    async with guarded(InMemory(), demo=True, sso=sso, attempt=build.attempt(1)) as server:
        api = server.api
        api.context.services.members._optional_membership = membership
        made = Operations(api, await api.get("/api/openapi.json"))
        await made.send("put", f"{API}/secrets/CLIENT_SECRET", {"value": "a client secret"})
        await made.send("put", f"{API}/channels/ops", SLACK)
        yield made


async def test_every_operation_rejects_unknown_input_or_warns(operations):
    client, faults, nested = operations.api.client, [], set()
    listed = [
        (method, path) for path, item in operations.document["paths"].items() for method in item
    ]
    assert EXEMPT.keys() <= {f"{method} {path}" for method, path in listed}

    for method, path in listed:
        label, query = f"{method} {path}", QUERIES.get(path, {})
        url, body = await operations.prepare(method, path)

        response = await client.request(method, url, json=body, params={**query, UNKNOWN: 1})
        if not is_rejected(response):
            if "query parameter" not in response.headers.get("tocsin-warning", ""):
                faults.append(f"{label}: parameter: {response.status_code} {response.text[:200]}")
            url, body = await operations.prepare(method, path)
        if label in EXEMPT:
            continue

        schema = operations.content(method, path).get("schema", {})
        for at in dict.fromkeys([(), *operations.objects(schema, body)]):
            nested.add(at)
            sent = with_unknown_field(body, at)
            response = await client.request(method, url, json=sent, params=query)
            warning = response.headers.get("tocsin-warning", "")
            # A report's ignored schedule is named as a whole.
            warned = response.is_success and f'"{".".join(map(str, at[:2])) or UNKNOWN}' in warning
            if not (warned or is_rejected(response)):
                faults.append(f"{label}: {at}: {response.status_code} {response.text[:200]}")
        if not warned:
            # Without the field, the request succeeds.
            response = await client.request(method, url, json=body, params=query)
            if not response.is_success or "tocsin-warning" in response.headers:
                faults.append(f"{label}: the example: {response.status_code} {response.text[:200]}")

    assert not faults, "\n".join(faults)
    assert {("target", "deferred"), ("jobs", 0, "retry"), ("links", 0), ("settings",)} <= nested


@pytest.mark.parametrize(
    ("content", "warning"),
    [
        (b"", None),
        (b'{"when": null}', None),
        (b'{"when": 1, "\\r\\n\xc3\xa9": 2}', 'ignored in the body: "\\r\\n\\u00e9", "when"'),
        (b"when=now", "the body was ignored: it is not a JSON object of up to 65,536 bytes"),
        (b"[1]", "the body was ignored: it is not a JSON object of up to 65,536 bytes"),
        (b" " * 70_000, "the body was ignored: it is not a JSON object of up to 65,536 bytes"),
    ],
    ids=["empty", "null", "fields", "form", "list", "large"],
)
async def test_a_route_that_takes_no_body_still_accepts_any(api, content, warning):
    await api.ask("POST", JOBS, status=201, json={**JOB, "name": "job"})
    await api.ask("POST", f"{JOBS}/job/pause")
    response = await api.ask("POST", f"{JOBS}/job/resume", content=content)
    assert response.json()["status"] == "active"
    assert response.headers.get("tocsin-warning") == warning
