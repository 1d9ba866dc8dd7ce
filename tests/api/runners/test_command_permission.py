"""Who may define a command job, and what a runner's key can reach."""

import json

import pytest

from tests.api.access.callers import ADMIN, guarded
from tests.api.harness import JOB, JOBS, KEYS
from tests.api.routes import GUARDED, fill_path
from tests.support.store.stores import InMemory

COMMAND = {**JOB, "target": {"command": "backup", "runner": ["db"]}}
NEW, EDITED = COMMAND | {"name": "new"}, COMMAND | {"name": "backup", "description": "changed"}
WRITES = [
    ("POST", "", NEW),
    ("POST", ":batch", {"jobs": [JOB, NEW]}),
    ("POST", ":batch", json.dumps(NEW) + "\n"),
    ("PUT", ":batch", {"jobs": [NEW]}),
    ("PUT", ":batch", {"jobs": [EDITED]}),
    ("PUT", ":batch", {"jobs": [COMMAND | {"name": "web"}]}),
    ("PUT", "/new", COMMAND),
    ("PUT", "/web", COMMAND),
    ("PUT", "/backup", EDITED),
    ("PUT", "/backup", JOB),
    ("PATCH", "/web", {"target": COMMAND["target"]}),
    ("PATCH", "/backup", {"target": {"args": ["--all"]}}),
    ("PATCH", "/backup", {"schedule": {"every": "1s"}}),
    ("PATCH", "/backup", {"target": {"log": "x"}}),
    ("DELETE", "/backup", None),
]


@pytest.fixture
async def site():
    async with guarded(InMemory()) as made:
        await made.api.create(**COMMAND, name="backup")
        await made.api.create(name="web")
        yield made


@pytest.mark.parametrize(("method", "path", "body"), WRITES)
async def test_every_write_needs_the_permission(site, method, path, body):
    options = {"json": body}
    if isinstance(body, str):
        options = {"content": body, "headers": {"Content-Type": "application/x-ndjson"}}
    before = await site.api.get(JOBS)
    for key in ({"role": "editor"}, {"role": "admin", "actions": ["read", "define", "admin"]}):
        response = await (await site.of(**key)).request(method, JOBS + path, **options)
        assert "needs the permission command" in response.text
        assert await site.api.get(JOBS) == before
    granted = await site.of(role="editor", actions=["define", "command"])
    assert (await granted.request(method, JOBS + path, **options)).is_success
    assert await site.api.get(JOBS) != before


async def test_only_an_admin_key_gains_the_permission_by_listing_all_older_actions(site):
    older = [
        "read",
        "trigger",
        "pause",
        "resume",
        "retry",
        "cancel",
        "ping",
        "acknowledge",
        "define",
    ]
    editor = await site.of(role="editor", actions=older)
    assert (await editor.post(JOBS, json=NEW)).status_code == 403
    admin = await site.of(role="admin", actions=[*older, "admin"])
    assert (await admin.post(JOBS, json=NEW)).status_code == 201
    assert (await admin.post(KEYS, json={"name": "next", "role": "admin"})).status_code == 201


async def test_the_permission_cannot_be_passed_on_without_having_it(site):
    limited = await site.of(role="admin", actions=["read", "define", "admin"])
    wanted = {"name": "x", "role": "editor", "actions": ["command"]}
    assert (await limited.post(KEYS, json=wanted)).status_code == 403
    operator = wanted | {"role": "operator"}
    assert await site.api.problems("POST", KEYS, json=operator) == [("actions", "conflict")]


async def test_without_the_permission_a_command_job_can_still_be_operated(site):
    editor = await site.of(role="editor")
    for action in ("trigger", "pause", "resume"):
        assert (await editor.post(f"{JOBS}/backup/{action}")).is_success
    assert (await editor.put(f"{JOBS}/backup", json=COMMAND)).is_success  # Unchanged.
    assert (await editor.post(f"{JOBS}:try", json=COMMAND)).status_code == 403


@pytest.mark.slow
async def test_runner_keys_and_api_keys_are_not_interchangeable(site):
    made = await site.api.ask("POST", "/api/v1/runners", status=201, json={"name": "db"})
    runner = site.client(made.json()["key"])
    for method, path, _ in GUARDED:
        site.watch.now += 60
        response = await runner.request(method, fill_path(path, "1"))
        assert response.status_code == 401, path
    for path in ("poll", *(f"runs/x/{one}" for one in ("take", "heartbeat", "output", "result"))):
        for client in (site.anonymous, site.client(ADMIN)):
            assert (await client.post(f"/api/v1/runner/{path}", json={})).status_code == 401
        assert (await runner.post(f"/api/v1/runner/{path}", json={})).status_code == 422
