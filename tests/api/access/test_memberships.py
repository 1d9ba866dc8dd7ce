"""One person in two teams, each with a lead of its own."""

from types import SimpleNamespace

import pytest

from tests.api.access.accounts import (
    EMAIL,
    OTHER_PHRASE,
    PASSWORD,
    PEOPLE,
    PHRASE,
    SESSION,
    adopt_session,
    is_signed_in,
    make_key,
)
from tests.api.access.callers import log
from tests.api.harness import JOB, JOBS, KEYS
from tocsin.domain.instant import DAY, HOUR
from tocsin.domain.restores.model import RestoreKind

PERSON, DATA_LEAD = f"{PEOPLE}/{EMAIL}", f"{PEOPLE}/data@example.com"


@pytest.fixture
async def team(site):
    return SimpleNamespace(
        pay=await site.join("pay@example.com", "admin", "pay"),
        data=await site.join("data@example.com", "admin", "data"),
        person=await site.join(EMAIL, "admin", "pay"),
    )


async def offer(lead, role="viewer", **fields):
    response = await lead.post(f"{PERSON}/memberships", json={"role": role, **fields})
    return {"token": response.raise_for_status().json()["link"].partition("#join=")[2]}


async def accept(browser, link):
    return (await browser.post(f"{SESSION}/memberships", json=link)).status_code


async def roles_of(browser):
    return (await browser.get(SESSION)).json()["user"]["roles"]


async def test_a_membership_starts_only_when_its_owner_opens_the_link(site, team):
    link = await offer(team.data)
    assert await roles_of(team.person) == {"pay": "admin"}
    assert (await team.data.get(PERSON)).status_code == 404
    others = site.browser(), site.admin, team.data, team.pay
    assert [await accept(other, link) for other in others] == [401, 409, 404, 404]
    body = link | {"password": OTHER_PHRASE}
    assert (await site.browser().post(f"{PASSWORD}/set", json=body)).status_code == 404

    assert [await accept(team.person, link) for _ in range(2)] == [200, 404]
    for namespace, status in (("pay", 201), ("data", 403)):
        path = f"{JOBS}?namespace={namespace}"
        assert (await team.person.get(path)).status_code == 200
        assert (await team.person.post(path, json=JOB)).status_code == status
    assert (await team.data.get(PERSON)).json()["roles"] == {"data": "viewer"}
    assert (await site.api.get(PERSON))["role"] == "viewer"
    for action in ("person.offer", "person.join"):
        assert [entry["namespace"] for entry in await log(site.server, action=action)] == ["data"]


async def test_a_lead_changes_and_removes_only_their_own_membership(site, team):
    reset = await site.reset(by=team.pay)
    await accept(team.person, await offer(team.data))
    assert (await site.use(reset, OTHER_PHRASE)).status_code == 404
    assert (await site.reset(by=team.pay)).status_code == 403
    for body in ({"roles": {"pay": None}}, {"role": "viewer", "namespaces": ["pay"]}):
        assert (await team.data.patch(PERSON, json=body)).status_code == 403
    for body in ({"role": "editor"}, {"role": "operator", "namespaces": ["data"]}):
        await team.data.patch(PERSON, json=body)
        assert await roles_of(team.person) == {"pay": "admin", "data": body["role"]}

    team.person.headers["Tocsin-Namespace"] = "pay"
    key, spare = await make_key(team.person, "laptop"), await offer(team.pay, "admin")
    del team.person.headers["Tocsin-Namespace"]
    assert not (await team.pay.delete(f"{PERSON}?revoke_keys=true")).json()["deleted"]
    assert await accept(team.person, spare) == 404
    assert await roles_of(team.person) == {"data": "operator"}
    assert not await is_signed_in(site.server.client(key))
    assert (await team.data.delete(PERSON)).json()["deleted"]
    assert not await is_signed_in(team.person)


async def test_an_admin_of_one_team_gains_nothing_in_the_other(site, team):
    await accept(team.person, await offer(team.data))
    team.person.headers["Tocsin-Namespace"] = "pay"
    more = {"role": "admin", "namespaces": ["data"]}
    for response in (
        await team.person.patch(PERSON, json={"roles": {"data": "admin"}}),
        await team.person.post(f"{PERSON}/memberships", json=more),
        await team.person.post(KEYS, json={"name": "a", "role": "viewer", "namespace": "data"}),
    ):
        assert response.status_code == 403
    assert (await team.person.delete(DATA_LEAD)).status_code == 404


async def test_only_an_admin_of_all_their_teams_adds_a_membership_without_a_link(site, team):
    await site.api.ask("PATCH", PERSON, json={"roles": {"data": "viewer"}})
    await site.api.ask("PATCH", DATA_LEAD, json={"roles": {"web": "admin"}})
    assert (await team.data.patch(PERSON, json={"roles": {"web": "viewer"}})).status_code == 403
    for body in (
        {},
        {"roles": {"pay": None, "data": None}},
        {"roles": {"a": None}, "role": "admin"},
    ):
        await site.api.ask("PATCH", PERSON, json=body, status=422)
    await site.api.ask("PATCH", PERSON, json={"roles": {"*": "editor"}})
    assert await roles_of(team.person) == {"*": "editor", "pay": "admin"}


@pytest.mark.slow(except_for=["week"])
@pytest.mark.parametrize("event", ["password", "demotion", "removal", "week", "restore"])
async def test_both_kinds_of_link_end(site, team, event):
    link, invitation = await offer(team.data), await site.invite("a@example.com", by=team.data)
    match event:
        case "password":
            body = {"current_password": PHRASE, "password": OTHER_PHRASE}
            await team.data.post(f"{PASSWORD}/change", json=body)
        case "demotion":
            await site.admin.patch(DATA_LEAD, json={"role": "editor"})
        case "removal":
            await site.admin.delete(DATA_LEAD)
        case "week":
            site.api.clock.now += 7 * DAY
        case "restore":
            await site.api.context.services.restores.begin(RestoreKind.COMMAND)
    await site.sign_in(browser=(browser := site.browser()))
    assert await accept(await adopt_session(browser), link) == 404
    assert (await site.use(invitation)).status_code == 404


async def test_no_link_outlives_the_secret_that_made_it(site, team):
    key = await site.server.make(role="admin", namespace="data")
    old = site.server.client(key["key"])
    before = await offer(old)
    await site.api.ask("POST", f"{KEYS}/{key['id']}/rotate", json={"overlap": "1h"})
    assert await accept(team.person, before) == 404
    during = await site.invite("a@example.com", by=old)
    site.api.clock.now += HOUR
    assert (await site.use(during)).status_code == 404


async def test_the_last_admin_of_a_team_cannot_step_down(site, team):
    await site.invite("invited@example.com", "admin", "data")
    demotion = {"role": "viewer"}
    for response in (
        await team.data.patch(DATA_LEAD, json=demotion),
        await team.data.delete(DATA_LEAD),
    ):
        assert (response.status_code, response.json()["code"]) == (409, "last_admin")
    await accept(team.person, await offer(team.data, "admin"))
    assert (await team.data.patch(DATA_LEAD, json=demotion)).status_code == 200


async def test_a_mistyped_namespace_gets_a_warning(site):
    await site.server.make(namespace="payments")
    assert "paymnets" in (await site.invite(EMAIL, "viewer", "paymnets")).headers["tocsin-warning"]
    assert "tocsin-warning" not in (await site.invite("a@b.c", "viewer", "payments")).headers


async def test_a_link_names_its_team_and_role_before_a_sign_in_and_only_while_it_works(site, team):
    async def check(link):
        return await site.browser().post(f"{SESSION}/memberships/link", json=link)

    replaced, link = await offer(team.data), await offer(team.data, "editor")
    membership = {"role": "editor", "namespace": "data", "tags": None, "actions": None}
    assert (await check(link)).json() == {"roles": {"data": "editor"}, "memberships": [membership]}
    assert (await check(replaced)).status_code == 404
    assert await accept(team.person, link) == 200
    assert (await check(link)).status_code == 404
    expired = await offer(team.data)
    site.api.clock.now += 7 * DAY
    assert (await check(expired)).status_code == 404
