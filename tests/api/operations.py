"""A request that succeeds for each operation of the OpenAPI document."""

import copy
import re
from unittest.mock import AsyncMock, Mock

import pytest

from tests.api.access.callers import ADMIN, guarded
from tests.api.executions.deferred import Lab
from tests.api.harness import JOBS
from tests.support import build
from tests.support.store.stores import InMemory
from tocsin.services.demo.definitions import demo_chain
from tocsin.services.demo.members import RECORD

API = "/api/v1"

FREE_FORM = {"body", "headers", "owns"}
"""Objects of the examples whose keys the user chooses. They are stored or sent as they are."""

NEEDS_ACCOUNT = {
    f"{API}/session/password/change",
    f"{API}/session/memberships",
    f"{API}/session/memberships/link",
    *(f"{API}/session/second-factor/{step}" for step in ("start", "confirm", "remove")),
}
"""These need an account or its link; the tests in `access` call them with one."""

SLACK = {"kind": "slack", "settings": {"token": "xoxb-1-2-abc", "channel": "C0123456789"}}


class Operations:
    """Makes a request that succeeds for each operation, from the examples of the document."""

    def __init__(self, api, document):
        self.api, self.document, self.lab = api, document, Lab(api)
        self.count = 0

    async def open(self):
        """Create what the examples refer to."""
        await self.send("put", f"{API}/secrets/CLIENT_SECRET", {"value": "a client secret"})
        await self.send("put", f"{API}/channels/ops", SLACK)
        return self

    def choose_name(self, path):
        self.count += 1
        return f"name-{self.count}"

    def email(self, name):
        return f"{name}@example.com"

    def content(self, method, path):
        operation = self.document["paths"].get(path, {}).get(method, {})
        return operation.get("requestBody", {}).get("content", {}).get("application/json", {})

    def example(self, method, path, name):
        body = copy.deepcopy(self.content(method, path).get("example") or {})
        if path.endswith(("jobs:compare", "jobs:batch")):
            body["jobs"] = [{**body["jobs"][0], "name": name}]
        if path == f"{API}/session" and body:
            body["key"] = ADMIN
        if path.startswith(f"{API}/rules") and "when" in body:
            body["when"]["tags"] = [name]  # Equal rules would hide one another.
        if "email" in body:
            body["email"] = self.email(name)
        return body | {key: name for key in ("name", "scheduler_id") if key in body}

    async def send(self, method, url, body=None):
        response = await self.api.client.request(method, url, json=body)
        assert response.is_success, f"{method} {url}: {response.text}"
        return response.json()

    async def prepare(self, method, path):
        """Create what the path names; return the URL and the body."""
        name = self.choose_name(path)
        if path.startswith(f"{API}/session/password") and path not in NEEDS_ACCOUNT:
            return path, await self._prepare_password(path, name)
        if path == f"{API}/demo:fail":
            await self._prepare_demo()
        if path == f"{API}/sessions:end":
            return path, {"user": await self.create(f"{API}/people/{{ref}}", path, name)}
        if path == f"{JOBS}:update":  # A patch is checked against the job that it changes.
            await self.api.create(name=name)
            return path, self.example(method, path, name) | {"jobs": [name]}
        url = path
        if found := re.match(r"(.*?)/\{\w+\}", path):
            url = path.replace(found[0], f"{found[1]}/{await self.create(found[0], path, name)}")
        if "{report}" in url:
            reports = url.partition("/{report}")[0]
            await self.send("post", reports, {"status": "log", "message": "text"})
            url = url.format(report=(await self.send("get", reports))["items"][0]["id"])
        return url, self.example(method, path, name)

    async def _prepare_demo(self):
        """Create the daily chain, and drop the record that an earlier removal has left."""
        await self.api.client.delete(f"{API}/owners/{RECORD}")
        for job in demo_chain("https://tocsin.example.com", 0):
            await self.send("put", f"{JOBS}/{job['name']}", job)

    async def _prepare_password(self, path, name):
        invited = await self.send(
            "post", f"{API}/people", self.example("post", f"{API}/people", name)
        )
        body, link = self.example("post", path, name), {"token": invited["link"].partition("=")[2]}
        if "token" in body:
            return body | link
        await self.api.client.post(f"{path}/set", json=link | {"password": body["password"]})
        return body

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
                while await self.api.run():  # Samples can leave more due jobs than one claim takes.
                    pass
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
                if path.endswith(("backfills:cancel", "backfills:resume")):
                    start = path.rpartition(":")[0]
                    await self.send(
                        "post", start.format(ref=name), self.example("post", start, name)
                    )
                return name
        made = await self.send("post", collection, self.example("post", collection, name))
        return made["id"] if collection.endswith(("/keys", "-tokens", "/people")) else name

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
        yield await Operations(api, await api.get("/api/openapi.json")).open()
