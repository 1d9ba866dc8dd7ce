"""People from single sign-on who change team or leave."""

import pytest

from tests.api.access.accounts import EMAIL, PEOPLE, SESSION, is_signed_in, make_key, site_on
from tests.api.access.callers import log
from tocsin.domain.instant import DAY
from tocsin.services.access.left_credentials import check_left_credentials
from tocsin.services.access.sso_errors import NoRole

PERSON = f"{PEOPLE}/{EMAIL}"
RULES = """
    admin@pay:groups=pay, admin@data:groups=data, viewer@*:groups=staff, viewer@pay:groups=audit
    admin@pay:groups=both, editor@data:groups=both
"""


@pytest.fixture
async def site(store, cheap_hashes):
    async with site_on(store, RULES) as made:
        yield made


async def sign_in(site, *groups):
    browser = await site.single_sign_on("u1", *groups, email=EMAIL, email_verified=True)
    browser.headers["Tocsin-Namespace"] = "data" if groups == ("data",) else "pay"
    return browser


async def roles_of(browser):
    del browser.headers["Tocsin-Namespace"]
    response = await browser.get(SESSION)
    browser.headers["Tocsin-Namespace"] = "pay"
    return response.json()["user"]["roles"] if response.is_success else None


async def list_warnings(site, store):
    problems = await check_left_credentials(store, (), site.api.clock.now)
    return {problem.namespace: problem.cause.partition(": ")[2] for problem in problems}


async def test_the_former_team_is_warned_and_its_lead_revokes_what_is_left(site, store):
    lead, earlier = await site.single_sign_on("lead", "pay"), await sign_in(site, "pay")
    laptop = site.server.client(await make_key(earlier, "laptop"))
    link = await site.invite("a@example.com", "admin", by=earlier)
    moved = await sign_in(site, "data")
    new_key = site.server.client(await make_key(moved, "new"))

    assert not await is_signed_in(earlier)
    [problem] = await check_left_credentials(store, (), site.api.clock.now)
    assert (problem.namespace, problem.cause.endswith(": key laptop")) == ("pay", True)
    assert f"`tocsin people remove {EMAIL} --dry-run`" in problem.remedy
    entries = await log(site.server, action="person.update")
    assert [(entry["namespace"], entry["before"], entry["after"]) for entry in entries] == [
        ("data", None, {"role": "admin"}),
        ("pay", {"role": "admin"}, None),
    ]
    assert {person["name"]: person["roles"] for person in await site.people(lead)}[EMAIL] == {}
    stranger = await site.server.of(role="admin", namespace="shop")
    assert (await stranger.get(PERSON)).status_code == 404

    removal = (await lead.delete(f"{PERSON}?revoke=true")).json()
    assert [found["name"] for found in removal["credentials"]["revoked"]] == ["laptop"]
    assert (removal["deleted"], removal["ended"]) == (False, 0)
    assert [await is_signed_in(key) for key in (laptop, new_key)] == [False, True]
    assert await roles_of(moved) == {"data": "admin"}
    assert (await lead.get(PERSON)).status_code == 404
    assert await list_warnings(site, store) == {}
    await sign_in(site, "pay")
    assert (await site.use(link)).status_code == 404


async def test_a_demotion_is_noticed_after_every_earlier_session_has_expired(site, store):
    earlier = await sign_in(site, "pay")
    await make_key(earlier, "laptop")
    await make_key(earlier, "dashboard", role="viewer")
    site.api.clock.now += DAY
    await sign_in(site, "audit")
    assert await list_warnings(site, store) == {"pay": "key laptop"}


async def test_a_sign_in_that_is_refused_for_having_no_role_is_a_demotion(site, store):
    earlier = await sign_in(site, "pay")
    await make_key(earlier, "laptop")
    with pytest.raises(NoRole):
        await sign_in(site)
    assert await list_warnings(site, store) == {"pay": "key laptop"}
    assert not await is_signed_in(earlier)
    lead = await site.single_sign_on("lead", "pay")
    assert (await lead.delete(f"{PERSON}?revoke=true")).json()["deleted"] is False
    assert await list_warnings(site, store) == {}


async def test_an_earlier_session_keeps_only_what_both_sign_ins_give(site):
    earlier = await sign_in(site, "pay", "staff")
    await sign_in(site, "data", "staff")
    assert await roles_of(earlier) == {"*": "viewer"}


@pytest.mark.parametrize("groups", [["pay"], ["pay", "data"], ["both"]])
async def test_an_unchanged_or_raised_sign_in_warns_of_nothing_and_ends_nothing(
    site, store, groups
):
    earlier = await sign_in(site, "pay")
    await make_key(earlier, "laptop")
    link = await site.invite("a@example.com", by=earlier)
    await sign_in(site, *groups)
    assert await list_warnings(site, store) == {}
    assert await roles_of(earlier) == {"pay": "admin"}
    assert (await site.use(link)).status_code == 204


async def test_the_warning_ends_when_the_role_returns_but_not_for_a_namesake(site, store):
    await make_key(await sign_in(site, "pay"), "laptop")
    await sign_in(site, "data")
    await sign_in(site, "data", "audit")
    await site.single_sign_on("u2", "pay", name=EMAIL)
    assert await list_warnings(site, store) == {"pay": "key laptop"}
    await sign_in(site, "pay", "data")
    assert await list_warnings(site, store) == {}


@pytest.mark.slow
@pytest.mark.parametrize("by_link", [False, True])
async def test_the_warning_about_an_account_also_ends_when_the_role_returns(site, store, by_link):
    await make_key(browser := await site.join(EMAIL, "admin", "pay"), "laptop")
    await site.admin.patch(PERSON, json={"role": "editor", "namespaces": ["data"]})
    data = await site.server.of(role="admin", namespace="data")
    await data.patch(PERSON, json={"role": "viewer"})
    assert await list_warnings(site, store) == {"pay": "key laptop"}
    role = {"role": "admin", "namespaces": ["pay"]}
    if by_link:
        link = (await site.admin.post(f"{PERSON}/memberships", json=role)).json()["link"]
        await browser.post(f"{SESSION}/memberships", json={"token": link.partition("=")[2]})
    else:
        await site.admin.patch(PERSON, json=role)
    assert await list_warnings(site, store) == {}


async def test_the_warning_about_a_deleted_person_suggests_no_removal(site, store):
    await make_key(await sign_in(site, "pay"), "laptop")
    await sign_in(site, "data")
    await (await site.single_sign_on("lead", "data")).delete(PERSON)
    [problem] = await check_left_credentials(store, (), site.api.clock.now)
    assert "people remove" not in problem.remedy


@pytest.mark.slow
@pytest.mark.parametrize(
    ("groups", "remaining"),
    [(["pay", "staff"], {"*": "viewer"}), (["both"], {"data": "editor"})],
)
async def test_a_leads_removal_affects_only_their_own_namespace(site, store, groups, remaining):
    lead, colleague = await site.single_sign_on("lead", "pay"), await sign_in(site, *groups)
    laptop = site.server.client(await make_key(colleague, "laptop"))
    assert (await lead.get(PERSON)).json()["credentials"]["held"][0]["name"] == "laptop"
    removal = (await lead.delete(f"{PERSON}?revoke=true")).json()
    assert (removal["deleted"], removal["ended"]) == (False, 0)
    assert not await is_signed_in(laptop)
    assert await roles_of(colleague) == (await site.api.get(PERSON))["roles"] == remaining
    assert [person["name"] for person in await site.people(lead)] == ["lead"]
    assert [entry["namespace"] for entry in await log(site.server, action="person.remove")] == [
        "pay"
    ]
    # The provider decides at each sign-in, but the session from before stays restricted.
    assert "pay" in await roles_of(await sign_in(site, *groups))
    assert await roles_of(colleague) == remaining


async def test_a_leads_removal_also_holds_on_a_node_of_0_6_0(site, store):
    lead, colleague = await site.single_sign_on("lead", "pay"), await sign_in(site, "pay", "staff")
    await lead.delete(PERSON)
    ignore = "UPDATE sessions SET identity = replace(identity, 'removed_from', 'other')"
    await store._db.write(lambda conn: conn.exec_driver_sql(ignore))
    assert await roles_of(colleague) == {"*": "viewer"}


async def with_both_sign_ins(site):
    """Return the browser and the key of the account, and then those of single sign-on."""
    account, user = await site.join(EMAIL, "admin", "pay"), await sign_in(site, "pay")
    keys = [await make_key(account, "of-account"), await make_key(user, "of-user")]
    return [account, site.server.client(keys[0]), user, site.server.client(keys[1])]


async def test_an_address_removes_both_the_account_and_single_sign_on(site):
    clients = await with_both_sign_ins(site)
    preview = await site.api.get(PERSON)
    assert [key["name"] for key in preview["credentials"]["held"]] == ["of-account", "of-user"]
    response = await site.admin.delete(f"{PERSON}?revoke=true")
    assert (response.json()["deleted"], response.json()["ended"]) == (True, 2)
    assert "tocsin-warning" not in response.headers
    assert [await is_signed_in(client) for client in clients] == [False] * 4
    assert ((await site.sign_in()).status_code, await site.people()) == (401, [])


async def test_an_id_removes_one_way_to_sign_in_and_warns_of_the_other(site):
    clients = await with_both_sign_ins(site)
    user = (await site.api.get(PERSON))["other_sign_in"]
    response = await site.admin.delete(f"{PEOPLE}/{user['id']}?revoke=true")
    assert "can still sign in with a password" in response.headers["tocsin-warning"]
    assert [await is_signed_in(client) for client in clients] == [True, True, False, False]


async def test_the_last_admin_does_not_count_their_own_other_sign_in_as_another_admin(site):
    account, *_ = await with_both_sign_ins(site)
    assert (await account.delete(PERSON)).json()["code"] == "last_admin"
    assert len(await site.people()) == 2


@pytest.mark.parametrize(
    "claims",
    [
        {"email": "kim@example.com"},
        {"email": "\u212aim@example.com", "email_verified": True},
        {"name": "kim@example.com"},
    ],
)
async def test_an_address_that_may_be_somebody_elses_removes_nobody(site, claims):
    await site.invite("kim@example.com")
    await site.single_sign_on("u2", "pay", **claims)
    assert (await site.admin.delete(f"{PEOPLE}/kim@example.com")).json()["code"] == "ambiguous"


async def test_only_a_viewer_who_was_never_more_is_removed_without_advice(site):
    await site.single_sign_on("viewer", "staff")
    for groups in (["pay"], ["staff"], ["staff"]):
        await sign_in(site, *groups)
    for ref, is_advised in (("viewer", False), (EMAIL, True)):
        listed = (await site.admin.delete(f"{PEOPLE}/{ref}")).json()["credentials"]
        assert bool(listed["unknown"]) == bool(listed["consider"]) == is_advised
