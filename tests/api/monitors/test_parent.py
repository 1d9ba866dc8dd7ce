"""A monitor's ``parent``: renames, unknown names, and keys that cannot see the parent."""

import pytest

from tests.api.access.callers import guarded, log
from tests.api.resources.plans import API, errors, send

MONITORS = f"{API}/monitors"
CHILD = f"{MONITORS}/backup"
OURS = {"tags": ["etl"]}
WARNING = "Tocsin-Warning"


class Teams:
    """An admin, and an editor of the tag ``etl`` who sees ``backup`` but not its parent."""

    async def open(self, server):
        self.server, self.admin = server, server.api.client
        self.editor = await server.of(role="editor", tags=["etl"])
        self.hidden = await self.put("vault-host")
        await self.put("backup", parent="vault-host", **OURS)
        return self

    async def put(self, name, **fields):
        response = await self.admin.put(f"{MONITORS}/{name}", json=fields)
        assert response.is_success, response.text
        return response.json()

    async def parent(self, name="backup"):
        return (await self.admin.get(f"{MONITORS}/{name}")).json()["parent"]


@pytest.fixture
async def teams(store):
    async with guarded(store) as server:
        yield await Teams().open(server)


@pytest.fixture(params=["hidden", "deleted"])
async def unseen(request, teams):
    """The name of a deleted parent is as private as it was before."""
    if request.param == "deleted":
        await teams.admin.delete(f"{MONITORS}/vault-host")
    return teams


def warnings(plan):
    return {step["name"]: step["warning"] for step in plan["steps"] if step.get("warning")}


async def test_children_follow_a_rename_and_the_audit_log_says_why(teams):
    await teams.put("other", parent="vault-host-2", metadata={"parent": "vault-host"})
    await teams.admin.patch(f"{MONITORS}/vault-host", json={"name": "safe"})
    assert (await teams.parent(), await teams.parent("other")) == ("safe", "vault-host-2")
    assert (await teams.admin.get(CHILD)).json()["version"] == 2
    entry = (await log(teams.server))[-1]
    assert entry["after"] == {"parent": "safe", "via": "monitor safe"}


async def test_a_refused_or_tried_rename_leaves_the_children_alone(teams):
    path = f"{MONITORS}/vault-host"
    assert (await teams.admin.patch(path, json={"name": "backup"})).status_code == 409
    assert (await teams.admin.put(f"{path}?dry_run=true", json={"name": "safe"})).is_success
    assert await teams.parent() == "vault-host"


async def test_a_hidden_child_follows_the_rename_by_a_limited_key(teams):
    await teams.put("vault-host", parent="backup")
    response = await teams.editor.patch(CHILD, json={"name": "dump"})
    assert (response.status_code, "vault" in response.text) == (200, False)
    assert await teams.parent("vault-host") == "dump"


@pytest.mark.parametrize("child", [None, "safe", "vault-host"])
async def test_a_file_renames_a_parent_with_or_without_its_child(teams, child):
    monitors = [{"name": "backup", "parent": child, "title": "New", **OURS}] if child else []
    monitors.append({"name": "safe", "renamed_from": "vault-host"})
    done = await send(teams.admin, "apply", monitors=monitors)
    assert (errors(done), await teams.parent()) == ({}, child or "safe")
    assert list(warnings(done)) == (["backup"] if child == "vault-host" else [])


async def test_no_response_names_a_parent_that_the_key_cannot_see(unseen):
    editor, moved = unseen.editor, {"name": "backup", "parent": None, **OURS}
    responses = [
        await editor.get(MONITORS),
        await editor.get(CHILD),
        await editor.get(f"{API}/export"),
        await editor.post(f"{API}/plan", json={"resources": {"monitors": [moved]}}),
        await editor.patch(CHILD, json={"title": "New"}),
        await editor.put(f"{CHILD}?dry_run=true", json=OURS),
        await editor.post(f"{CHILD}/pause"),
        await editor.post(f"{CHILD}/resume"),
        await editor.post(f"{CHILD}/reports", json={"status": "started"}),
        await editor.post(f"{CHILD}/cancel"),
    ]
    for response in responses:
        assert response.is_success, response.text
        assert "vault" not in f"{response.text} {response.headers}", response.request


async def test_a_shared_incident_does_not_name_a_hidden_parent(teams):
    for name in ("vault-host", "backup"):
        await teams.admin.post(f"{MONITORS}/{name}/reports", json={"status": "failed"})
    (whole,) = (await teams.admin.get(f"{API}/incidents")).json()["items"]
    assert whole["subject_count"] == 2
    incident = f"incidents/{whole['id']}"
    for path in ("incidents", incident, f"{incident}/timeline", "attention"):
        response = await teams.editor.get(f"{API}/{path}")
        assert (response.status_code, "vault" in response.text) == (200, False), response.text
    assert (await teams.editor.get(f"{API}/audit")).status_code == 403


async def test_a_key_gets_the_id_of_a_hidden_parent_and_the_name_of_a_visible_one(teams):
    await teams.put("restore", parent="backup", **OURS)
    listed = (await teams.editor.get(MONITORS)).json()["items"]
    assert [monitor["parent"] for monitor in listed] == [teams.hidden["id"], "backup"]


async def test_an_unseen_parent_survives_every_edit_but_its_removal(unseen):
    editor = unseen.editor
    shown = (await editor.get(CHILD)).json()
    exported = (await editor.get(f"{API}/export")).json()["resources"]
    assert [step["action"] for step in (await send(editor, "plan", **exported))["steps"]] == [
        "keep"
    ]
    for method, path, body in (
        ("PUT", CHILD, {"parent": shown["parent"], "title": "Sent back", **OURS}),
        ("PUT", CHILD, OURS),
        ("PATCH", CHILD, {"title": "Patched"}),
        ("PATCH", CHILD, {"parent": shown["parent"]}),
        ("POST", f"{API}/apply", {"resources": exported}),
        ("POST", f"{API}/apply", {"resources": {"monitors": [{"name": "backup", **OURS}]}}),
    ):
        response = await editor.request(method, path, json=body)
        assert (response.status_code, "refuse" in response.text) == (200, False), response.text
        assert await unseen.parent() == "vault-host", body
    await editor.patch(CHILD, json={"parent": None})
    assert await unseen.parent() is None


@pytest.mark.parametrize("method", ["POST", "PUT", "PATCH"])
async def test_a_hidden_parent_is_refused_like_one_that_does_not_exist(teams, method):
    await teams.put("restore", **OURS)
    path = MONITORS if method == "POST" else f"{MONITORS}/restore"
    for parent in ("vault-host", teams.hidden["id"], "nothing"):
        body = {"name": "new", "parent": parent, **OURS}
        response = await teams.editor.request(method, path, json=body)
        message = f"there is no monitor {parent!r}; create it first"
        assert response.status_code == 422
        assert response.json()["errors"] == [
            {"field": "parent", "message": message, "code": "not_found"}
        ]


async def test_a_report_that_names_a_hidden_parent_is_stored_without_it(teams):
    report = {"status": "succeeded", "monitor": {"parent": "vault-host", **OURS}}
    for _ in ("creates", "updates"):
        response = await teams.editor.post(f"{MONITORS}/restore/reports", json=report)
        assert response.json()["ignored_fields"] == ["monitor.parent"]
        assert await teams.parent("restore") is None


async def test_a_source_may_name_its_own_entry_as_a_parent_but_no_hidden_monitor(teams):
    adapter = await teams.server.of(role="editor", tags=["source:k8s"])

    async def put(*entries):
        body = {"kind": "kubernetes", "instance": "a", "entries": entries}
        return (await adapter.put(f"{API}/sources/k8s", json=body)).json()

    controller = (await put({"key": "controller"}))["monitors"]["controller"]
    await adapter.delete(f"{API}/sources/k8s")
    contact = await put(
        {"key": "own", "parent": controller},
        {"key": "other", "parent": "vault-host"},
        {"key": "controller"},
    )
    assert await teams.parent(contact["monitors"]["own"]) == controller
    assert await teams.parent(contact["monitors"]["other"]) is None
    (warning,) = (await adapter.get(f"{API}/sources/k8s")).json()["warnings"]
    assert warning["message"] == "parent: there is no monitor 'vault-host'; create it first"


@pytest.mark.parametrize("method", ["POST", "PUT", "PATCH"])
async def test_saving_warns_of_a_parent_that_does_not_exist_yet(teams, method):
    path = MONITORS if method == "POST" else CHILD
    response = await teams.admin.request(method, path, json={"name": "new", "parent": "höst\n"})
    assert response.json()["parent"] == "höst\n"
    assert response.headers[WARNING].startswith(r"there is no monitor 'h\xf6st\n' yet")
    response = await teams.admin.patch(f"{MONITORS}/new", json={"parent": teams.hidden["id"]})
    assert (response.json()["parent"], WARNING in response.headers) == ("vault-host", False)


@pytest.mark.parametrize("route", ["plan", "apply"])
async def test_a_file_may_define_a_parent_after_its_child(teams, route):
    for caller, prefix in ((teams.admin, "a"), (teams.editor, "e")):
        child = {"name": f"{prefix}-child", "parent": f"{prefix}-host", **OURS}
        done = await send(caller, route, monitors=[child, {"name": child["parent"], **OURS}])
        assert (errors(done), warnings(done)) == ({}, {})
    done = await send(teams.admin, route, monitors=[{"name": "lost", "parent": "typo"}])
    assert "there is no monitor 'typo' yet" in warnings(done)["lost"]


async def test_a_file_may_still_make_monitors_each_others_parents(teams):
    monitors = [{"name": name, "parent": parent} for name, parent in ("ab", "ba", "cc", "da")]
    done = await send(teams.admin, "apply", monitors=monitors)
    assert (errors(done), warnings(done)) == ({}, {})
    await teams.admin.patch(f"{MONITORS}/c", json={"name": "e"})
    assert [await teams.parent(name) for name in "abed"] == list("baea")
