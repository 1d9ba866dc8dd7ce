"""The name in ``on_failure``: renames, deletion, files, and keys that cannot see the handler."""

import pytest

from tests.api.access.callers import guarded, log
from tests.api.harness import EXECUTIONS, JOBS
from tests.api.resources.plans import API, errors, job, send
from tocsin.store.sql.dependencies import store as dependency_store

OURS = {"tags": ["etl"]}
USER = f"{JOBS}/export"


@pytest.fixture
async def server(store):
    async with guarded(store) as opened:
        opened.admin = opened.api.client
        opened.editor = await opened.of(role="editor", tags=["etl"])
        await opened.api.create(**job("vault-cleanup"))
        await opened.api.create(**job("export", on_failure="vault-cleanup", **OURS))
        yield opened


async def handler_of(server, name="export"):
    return (await server.api.get(f"{JOBS}/{name}")).get("on_failure")


@pytest.mark.parametrize(
    ("handler", "code"), [("nobody", "not_found"), ("new", "cycle"), ("strict", "conflict")]
)
async def test_a_handler_must_exist_be_another_job_and_need_no_other_value(server, handler, code):
    await server.api.create(**job("strict", schedule={"on_demand": True}, params={"host": {}}))
    refused = await server.api.problems("POST", JOBS, json=job("new", on_failure=handler))
    assert refused == [("on_failure", code)]


@pytest.mark.parametrize(
    ("field", "edit"),
    [
        ("params", {"schedule": {"on_demand": True}, "params": {"host": {}}}),
        ("schedule", {"schedule": {"at": "2099-01-01T00:00:00Z"}, "delivery": "at_most_once"}),
    ],
)
async def test_an_edit_cannot_make_a_handler_unfit(server, field, edit):
    path = f"{JOBS}/vault-cleanup"
    assert await server.api.problems("PATCH", path, json=edit) == [(field, "conflict")]
    await server.admin.patch(USER, json={"on_failure": None})
    await server.api.ask("PATCH", path, json=edit)


async def test_jobs_follow_a_rename_and_the_audit_log_says_why(server):
    await server.admin.patch(f"{JOBS}/vault-cleanup", json={"name": "tidy"})
    assert await handler_of(server) == "tidy"
    changes = [entry["after"] for entry in await log(server)]
    assert {"on_failure": "tidy", "via": "job tidy"} in changes
    assert await server.api.store.list_operations() == []


async def test_a_failure_finds_the_handler_before_its_job_has_followed(server, monkeypatch):
    monkeypatch.setattr(dependency_store, "EDITS_PER_TRANSACTION", 1)
    api, names = server.api, ["export", "b", "c"]
    for name in names[1:]:
        await api.create(**job(name, on_failure="vault-cleanup"))
    await server.admin.patch(f"{JOBS}/vault-cleanup", json={"name": "tidy"})
    await api.create(**job("vault-cleanup"))
    for name in names:
        await api.ask("PATCH", f"{JOBS}/{name}", json={"retry": {"max_attempts": 1}})
        await api.ask("POST", f"{JOBS}/{name}/trigger", status=202)
    await api.run(ok=False)
    assert len((await api.get(EXECUTIONS, job="tidy"))["items"]) == 3
    while operations := await api.store.list_operations():
        await api.store.continue_operation(operations[0], now=api.clock.now)
    assert [await handler_of(server, name) for name in names] == ["tidy"] * 3


@pytest.mark.parametrize("release", [("PATCH", {"on_failure": None}), ("DELETE", None)])
async def test_a_handler_is_deleted_only_when_no_job_names_it(server, release):
    refusal = await server.api.ask("DELETE", f"{JOBS}/vault-cleanup", status=409)
    assert "it handles the failures of export" in refusal.json()["detail"]
    await server.admin.request(release[0], USER, json=release[1])
    assert (await server.admin.delete(f"{JOBS}/vault-cleanup")).is_success


ALWAYS = [
    job("load", on_failure="tidy"),
    {"name": "tidy", "target": {"log": "x"}, "after": ["load"]},
]
PLAIN = [job("load", on_failure="tidy"), job("tidy")]
MUTUAL = [job("load", on_failure="tidy"), job("tidy", on_failure="load")]


@pytest.mark.parametrize("jobs", [PLAIN, ALWAYS, MUTUAL], ids=["plain", "always", "mutual"])
@pytest.mark.parametrize("route", ["apply", "batch"])
async def test_a_job_and_its_handler_are_created_together_in_any_order(server, jobs, route):
    if route == "apply":
        assert errors(await send(server.admin, "apply", jobs=jobs)) == {}
    else:
        await server.api.ask("POST", f"{JOBS}:batch", status=201, json={"jobs": jobs})
    assert await handler_of(server, "load") == "tidy"
    exported = (await server.api.get(f"{API}/export"))["resources"]
    plan = await send(server.admin, "plan", **exported)
    assert {step["action"] for step in plan["steps"]} == {"keep"}


@pytest.mark.parametrize("jobs", [PLAIN, ALWAYS, MUTUAL], ids=["plain", "always", "mutual"])
async def test_a_file_prunes_a_job_together_with_its_handler(server, jobs):
    await send(server.admin, "apply", owner="team", jobs=[*jobs, job("kept")])
    refused = await send(
        server.admin, "plan", owner="team", prune=True, jobs=[jobs[0], job("kept")]
    )
    assert list(errors(refused)) == ["job/tidy"]
    done = await send(server.admin, "apply", owner="team", prune=True, jobs=[job("kept")])
    assert errors(done) == {}
    for name in ("load", "tidy"):
        await server.api.ask("GET", f"{JOBS}/{name}", status=404)


@pytest.mark.parametrize(
    "user", [[], [job("export", on_failure="tidy", description="New", **OURS)]]
)
async def test_a_file_renames_a_handler_with_or_without_its_job(server, user):
    renamed = job("tidy", renamed_from="vault-cleanup")
    done = await send(server.admin, "apply", jobs=[*user, renamed])
    assert (errors(done), await handler_of(server)) == ({}, "tidy")


async def test_an_export_leaves_out_a_handler_that_has_ended_and_says_so(server):
    await server.admin.post(f"{JOBS}/vault-cleanup/cancel")
    export = await server.api.get(f"{API}/export")
    assert "on_failure" not in export["resources"]["jobs"][0]
    assert "without this on_failure: export" in export["left_out"][0]["reason"]


async def test_a_limited_key_neither_sees_nor_loses_a_hidden_handler(server):
    editor = server.editor
    own = (await editor.get(USER)).json()
    responses = [
        await editor.get(JOBS),
        await editor.get(f"{API}/export"),
        await editor.post(f"{API}/plan", json={"resources": {"jobs": [job("export", **OURS)]}}),
        await editor.patch(USER, json={"description": "New"}),
        await editor.put(USER, json=job("export", on_failure=own["on_failure"], **OURS)),
        await editor.post(f"{USER}/trigger"),
        await editor.post(f"{USER}/stop"),
    ]
    for response in responses:
        assert response.is_success, response.text
        assert "vault" not in response.text, response.url
    assert await handler_of(server) == "vault-cleanup"


@pytest.mark.parametrize("route", ["create", "batch", "apply", "edit"])
async def test_a_limited_key_cannot_name_a_hidden_handler(server, route):
    editor, new = server.editor, job("new", on_failure="vault-cleanup", **OURS)
    twin = job("vault-cleanup", **OURS)
    if route == "edit":
        await editor.post(JOBS, json=job("new", **OURS))
    path, body = {
        "create": (JOBS, new),
        "edit": (f"{JOBS}/new", new),
        "batch": (f"{JOBS}:batch", {"jobs": [new, twin]}),
        "apply": (f"{API}/apply", {"resources": {"jobs": [new, twin]}}),
    }[route]
    response = await editor.request("PUT" if route == "edit" else "POST", path, json=body)
    assert "there is no job 'vault-cleanup'" in response.text
    assert "on_failure" not in (await server.admin.get(f"{JOBS}/new")).json()


async def test_naming_a_handler_needs_the_right_to_trigger_it_and_its_followers(server):
    await server.api.create(**job("tidy", schedule={"on_demand": True}, **OURS))
    new = job("new", on_failure="tidy", **OURS)
    definer = await server.of(role="editor", actions=["read", "define"])
    assert (await definer.post(JOBS, json=new)).status_code == 403
    await server.api.create(**job("secret-mail", schedule={"on_demand": True}, after=["tidy"]))
    assert (await server.editor.post(JOBS, json=new)).status_code == 403
    await server.admin.delete(f"{JOBS}/secret-mail")
    assert (await server.editor.post(JOBS, json=new)).status_code == 201


async def test_a_limited_key_cannot_rename_the_handler_of_a_hidden_job(server):
    await server.api.create(**job("tidy", **OURS))
    await server.api.create(**job("payroll", on_failure="tidy"))
    renamed = await server.editor.patch(f"{JOBS}/tidy", json={"name": "sweep"})
    deleted = await server.editor.delete(f"{JOBS}/tidy")
    assert (renamed.status_code, deleted.status_code) == (403, 409)
    assert "payroll" not in renamed.text + deleted.text
