"""A limited person gets what a key with the same limits gets, on every route."""

import asyncio

import pytest

from tests.api.access.accounts import EMAIL, PEOPLE, SESSION, adopt_session, join, make_key, site_on
from tests.api.access.callers import log
from tests.api.harness import JOBS
from tests.api.operations import API, NEEDS_ACCOUNT, Operations
from tests.api.routes import GUARDED
from tests.support.store.stores import InMemory
from tocsin.api.events import routes as events

SUPPORT = {"tags": ["support"]}


@pytest.fixture
async def site(store):
    rules = "viewer@default:groups=staff, operator@default/support:groups=support"
    async with site_on(store, rules) as made:
        await made.api.create(name="refund", **SUPPORT)
        await made.api.create(name="payroll")
        yield made


async def reach(client):
    """Return the jobs that somebody reads, runs and pauses."""
    found = []
    for method, end in (("GET", ""), ("POST", "/trigger"), ("POST", "/pause")):
        names = ("refund", "payroll")
        responses = [await client.request(method, f"{JOBS}/{name}{end}") for name in names]
        found.append(
            "+".join(name for name, one in zip(names, responses, strict=True) if one.is_success)
        )
    return tuple(found)


class Tagging(Operations):
    """Gives every job and monitor that a request needs the same tags."""

    tags = ()

    async def prepare(self, method, path):
        url, body = await super().prepare(method, path)
        for section in ("jobs", "monitors"):
            if path.startswith(f"{API}/{section}:") and isinstance(body.get(section, [0])[0], str):
                body[section] = [
                    await self.create(f"{API}/{section}/{{ref}}", path, self.choose_name(path))
                ]
            for item in (await self.api.get(f"{API}/{section}", limit=1_000))["items"]:
                if item["tags"] != self.tags:
                    patch = {"tags": self.tags}
                    await self.api.client.patch(f"{API}/{section}/{item['id']}", json=patch)
        return url, body


def outcome(response):
    items = response.json().get("items", ()) if '"ref"' in response.text else ()
    return response.status_code, [item.get("status") for item in items if "ref" in item]


@pytest.mark.slow(except_for=["own-tag and action"])
@pytest.mark.parametrize(
    "limits",
    [
        pytest.param({"role": "operator", **SUPPORT}, id="tag"),
        pytest.param(
            {"role": "operator", "actions": ["read", "trigger"], **SUPPORT}, id="tag and action"
        ),
        pytest.param({"role": "operator", "actions": ["read", "pause", "retry"]}, id="actions"),
        pytest.param({"role": "viewer", **SUPPORT}, id="viewer"),
        pytest.param({"role": "operator", "read_all": True, **SUPPORT}, id="also a viewer"),
    ],
)
@pytest.mark.parametrize("tags", [["support"], ["other"]], ids=["own", "foreign"])
async def test_every_route_treats_a_person_as_the_key_with_the_same_limits(limits, tags):
    async with site_on(InMemory()) as site:
        document = await site.api.get("/api/openapi.json")
        operations = Tagging(site.api, document)
        operations.tags, limits = tags, dict(limits)
        await operations.open()
        person = await join(site, **limits)
        reads_all = limits.pop("read_all", False)
        key = site.server.client(await make_key(site.admin, "same", **limits))
        viewer = site.server.client(await make_key(site.admin, "viewer", role="viewer"))
        tried, allowed = 0, 0
        for method, path, need in GUARDED:
            is_own = path.startswith(SESSION) or path in NEEDS_ACCOUNT or path == f"{API}/events"
            if is_own or path not in document["paths"]:
                continue
            twin = viewer if reads_all and need.action == "read" else key
            if need.action in {"define", "admin"}:
                requests = [(path.replace("{", "").replace("}", ""), {})] * 2
            else:
                requests = [await operations.prepare(method.lower(), path)]
                requests += (
                    requests
                    if method == "GET"
                    else [await operations.prepare(method.lower(), path)]
                )
            responses = []
            for client, (url, body) in zip((person, twin), requests, strict=True):
                body.pop("body", None) if path.endswith("/trigger") else None
                responses.append(await client.request(method, url, json=body or None))
            own, theirs = responses
            if reads_all and theirs.status_code == 404 and own.status_code == 403:
                assert "only for the tags support" in own.text  # They can see that it exists.
            else:
                assert outcome(own) == outcome(theirs), (method, path, own.text, theirs.text)
            if method == "GET" and not (reads_all and "/monitors" in path) and own.is_success:
                assert own.text == theirs.text, path
            tried, allowed = tried + 1, allowed + own.is_success
        assert tried > 150
        assert 20 < allowed < tried


ONE, BOTH = "refund", "refund+payroll"
LIMITED = {"role": "operator", "tags": ["support"], "actions": ["trigger"]}
EDITS = {
    # The invitation, an edit, and then what they read, run and pause.
    "an invitation has its limits": (LIMITED, None, (ONE, ONE, "")),
    "a new role keeps them": (
        LIMITED | {"role": "viewer", "actions": None},
        {"role": "operator"},
        (ONE, ONE, ONE),
    ),
    "also by namespace": (LIMITED, {"roles": {"default": "operator"}}, (ONE, ONE, "")),
    "also if it moves to all namespaces": (
        LIMITED,
        {"role": "operator", "namespaces": ["*"]},
        (ONE, ONE, ""),
    ),
    "null lifts one limit": (LIMITED, {"tags": None}, (BOTH, BOTH, "")),
    "or the other": (LIMITED, {"limits": {"default": {"actions": None}}}, (ONE, ONE, ONE)),
    "an operator is limited": ({"role": "operator"}, SUPPORT, (ONE, ONE, ONE)),
    "a viewer is limited": ({"role": "viewer"}, SUPPORT, (ONE, "", "")),
    "a viewer who is given a job reads the rest": ({"role": "viewer"}, LIMITED, (BOTH, ONE, "")),
    "unless the admin says no": ({"role": "viewer"}, LIMITED | {"read_all": False}, (ONE, ONE, "")),
    "and is a viewer again without it": (
        LIMITED | {"read_all": True},
        {"role": "viewer"},
        (BOTH, "", ""),
    ),
    "a viewer of all namespaces too": (
        {"role": "viewer", "namespaces": ["*"]},
        {"roles": {"default": "operator"}, **SUPPORT},
        (BOTH, ONE, ONE),
    ),
}


VIEWER, SHOP = {"role": "viewer"}, {"namespaces": ["shop"]}
EDITS |= {
    "a suspended job returns with its limits": (
        VIEWER,
        [LIMITED, VIEWER, {"role": "operator"}],
        (BOTH, ONE, ""),
    ),
    "a further namespace gets the limits": (
        LIMITED | SHOP,
        {"roles": {"default": "operator"}},
        (ONE, ONE, ""),
    ),
    "but not for an editor": (LIMITED | SHOP, {"roles": {"default": "editor"}}, (BOTH, BOTH, BOTH)),
    "a new tag leaves whole roles whole": (
        LIMITED | SHOP,
        [{"roles": {"default": "editor"}}, {"tags": ["b"]}],
        (BOTH, BOTH, BOTH),
    ),
}


@pytest.mark.parametrize(("invitation", "edit", "expected"), EDITS.values(), ids=EDITS)
async def test_limits_stay_until_they_are_changed(site, invitation, edit, expected):
    browser = await join(site, **invitation)
    for step in edit if isinstance(edit, list) else filter(None, [edit]):
        (await site.admin.patch(f"{PEOPLE}/{EMAIL}", json=step)).raise_for_status()
    assert await reach(browser) == expected
    await site.use(await site.reset(), browser=browser)
    assert await reach(await adopt_session(browser)) == expected


@pytest.mark.parametrize(
    ("edit", "field"),
    [
        pytest.param({"role": "editor"}, "role", id="an editor could tag any job"),
        pytest.param({"role": "admin", "tags": None}, "role", id="an admin could lift the limit"),
        pytest.param({"actions": ["define"]}, "actions", id="no action beyond the role"),
        pytest.param({"tags": []}, "tags", id="no tags could mean all or none"),
        pytest.param(
            {"role": "operator", "limits": {"shop": {}}}, "limits.shop", id="no role there"
        ),
    ],
)
async def test_a_wrong_limit_changes_nothing(site, edit, field):
    browser = await join(site, **LIMITED)
    response = await site.api.ask("PATCH", f"{PEOPLE}/{EMAIL}", json=edit, status=422)
    assert [error["field"] for error in response.json()["errors"]] == [field]
    assert await reach(browser) == (ONE, ONE, "")


OFFERS = {
    "reading adds to one job": (LIMITED, VIEWER, (BOTH, ONE, "")),
    "one job adds to reading": (VIEWER, LIMITED, (BOTH, ONE, "")),
    "a second job adds to the first": (LIMITED, LIMITED | {"tags": ["b"]}, (ONE, ONE, "")),
    "a limited role takes nothing away": ({"role": "editor"}, LIMITED, (BOTH, BOTH, BOTH)),
    "a whole role replaces a whole one": ({"role": "editor"}, VIEWER, (BOTH, "", "")),
}


@pytest.mark.parametrize(("invitation", "offer", "expected"), OFFERS.values(), ids=OFFERS)
async def test_a_link_adds_to_a_membership_if_either_is_limited(site, invitation, offer, expected):
    browser = await join(site, **invitation)
    link = (await site.admin.post(f"{PEOPLE}/{EMAIL}/memberships", json=offer)).json()["link"]
    await browser.post(f"{SESSION}/memberships", json={"token": link.partition("=")[2]})
    assert await reach(browser) == expected


async def test_a_link_to_another_team_carries_its_limits(site):
    browser = await join(site, namespaces=["shop"])
    offer = (await site.admin.post(f"{PEOPLE}/{EMAIL}/memberships", json=LIMITED)).json()
    (shown,) = offer["memberships"]
    assert (shown["tags"], shown["actions"]) == (["support"], ["read", "trigger"])
    await browser.post(f"{SESSION}/memberships", json={"token": offer["link"].partition("=")[2]})
    assert await reach(browser) == (ONE, ONE, "")
    browser.headers["Tocsin-Namespace"] = "shop"
    summary = (await browser.get(f"{API}/namespaces:summary")).json()
    assert [item["name"] for item in summary["items"]] == ["shop"]


async def test_a_new_limit_is_a_demotion_that_lists_credentials_and_is_audited(site):
    browser = await join(site, "admin")
    await make_key(browser, "wide", role="operator")
    await make_key(browser, "narrow", role="operator", actions=["trigger"], **SUPPORT)
    await site.admin.patch(f"{PEOPLE}/{EMAIL}", json={"role": "operator"})
    changed = (await site.admin.patch(f"{PEOPLE}/{EMAIL}", json=LIMITED)).json()
    assert [held["name"] for held in changed["credentials"]["held"]] == ["wide"]
    entry = (await log(site.server, action="person.update"))[-1]
    assert entry["before"] == {"role": "operator"}
    assert entry["after"] == {"role": "operator", "actions": ["read", "trigger"], **SUPPORT}


@pytest.mark.parametrize(
    ("groups", "expected"),
    [(["support"], (ONE, ONE, ONE)), (["support", "staff"], (BOTH, ONE, ONE))],
    ids=["alone", "with a viewer's rule"],
)
async def test_a_rule_of_single_sign_on_takes_a_tag(site, groups, expected):
    assert await reach(await site.single_sign_on("u1", *groups)) == expected


async def test_a_viewer_with_a_limited_role_sees_only_its_ping_urls(site):
    for name, fields in {"ours": SUPPORT, "theirs": {}}.items():
        await site.admin.put(f"{API}/monitors/{name}", json=fields)
    browser = await join(site, read_all=True, **SUPPORT)
    listed = (await browser.get(f"{API}/monitors")).json()["items"]
    assert {item["name"]: bool(item.get("ping_url")) for item in listed} == {
        "ours": True,
        "theirs": False,
    }


async def test_an_open_stream_of_events_ends_when_a_limit_is_added(site, monkeypatch):
    monkeypatch.setattr(events, "REAUTH_INTERVAL", 0.01)
    browser = await join(site)
    stream = asyncio.ensure_future(browser.get(f"{API}/events"))
    assert not (await asyncio.wait([stream], timeout=0.2))[0]
    await site.admin.patch(f"{PEOPLE}/{EMAIL}", json=SUPPORT)
    assert (await asyncio.wait_for(stream, 30)).status_code == 200
