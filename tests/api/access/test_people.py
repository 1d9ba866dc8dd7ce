"""Who may invite, change, reset and remove whom."""

from dataclasses import replace

import pytest

from tests.api.access.accounts import (
    EMAIL,
    OTHER_PHRASE,
    PASSWORD,
    PEOPLE,
    PHRASE,
    SESSION,
    is_signed_in,
    make_key,
    site_on,
)
from tests.api.access.callers import log
from tests.api.harness import JOB, JOBS, KEYS
from tests.support import build
from tocsin.domain.instant import DAY, format_instant
from tocsin.services.access import people

PERSON = f"{PEOPLE}/{EMAIL}"
END = "/api/v1/sessions:end"


async def try_everything(site, client):
    """Return the statuses of a role change, a reset and a removal."""
    changed = await client.patch(PERSON, json={"role": "viewer", "namespaces": ["shop"]})
    responses = changed, await site.reset(by=client), await client.delete(PERSON)
    return [response.status_code for response in responses]


async def test_only_an_admin_invites_or_changes_anybody(site):
    editor = await site.join(EMAIL, "editor", "*")
    assert (await site.invite("new@example.com", "viewer", by=editor)).status_code == 403
    assert await try_everything(site, editor) == [403] * 3
    assert (await editor.get(PEOPLE)).status_code == 403


@pytest.mark.slow
async def test_an_admin_grants_roles_only_where_they_are_an_admin(site):
    admins = (
        await site.join("lead@example.com", "admin", "shop"),
        await site.single_sign_on("lead", "shop", "billing"),
        await site.server.of(role="admin", namespace="shop"),
    )
    for admin in admins:
        admin.headers["Tocsin-Namespace"] = "shop"
        assert (await site.invite(EMAIL, "admin", by=admin)).json()["roles"] == {"shop": "admin"}
        for beyond in (["*"], ["billing"], ["shop", "billing"]):
            assert (
                await site.invite("a@example.com", "viewer", *beyond, by=admin)
            ).status_code == 403
            for person in (PERSON, f"{PEOPLE}/lead@example.com"):
                body = {"role": "viewer", "namespaces": beyond}
                assert (await admin.patch(person, json=body)).status_code == 403
        assert await try_everything(site, admin) == [200] * 3


async def test_a_limited_key_cannot_escape_its_limits_through_an_account(site):
    await site.invite(EMAIL, "viewer")
    for limit in (
        {"tags": ["a"]},
        {"actions": ["admin"]},
        {"expires_in": "1h"},
        {"rate_limit": "9/hour"},
    ):
        key = await site.server.of(role="admin", namespace="*", **limit)
        assert (await site.invite("a@example.com", "viewer", by=key)).status_code == 403, limit
        assert (await site.reset(by=key)).status_code == 403, limit
        assert (await key.patch(PERSON, json={"role": "admin"})).status_code == 403, limit


async def test_an_admin_cannot_touch_a_person_who_is_not_in_their_team(site):
    shop = await site.join("shop@example.com", "admin", "shop")
    for namespace in ("*", "billing"):
        await site.invite(EMAIL, "viewer", namespace)
        assert await try_everything(site, shop) == [404] * 3
        assert len(await site.people(shop)) == 1
        await site.admin.delete(PERSON)
    await site.invite(EMAIL, "viewer", "shop", "billing")
    seen = (await shop.get(PERSON)).json()
    assert (seen["roles"], seen["manageable"]) == ({"shop": "viewer"}, False)
    both = await site.join("both@example.com", "admin", "shop", "billing")
    assert await try_everything(site, both) == [200] * 3


@pytest.mark.slow
async def test_a_link_dies_when_its_issuer_could_not_issue_it_again(site):
    lead = f"{PEOPLE}/lead@example.com"
    for change in (
        lambda: site.admin.patch(PERSON, json={"role": "admin", "namespaces": ["*"]}),
        lambda: site.admin.patch(lead, json={"role": "editor"}),
        lambda: site.admin.delete(lead),
    ):
        link = await site.invite(by=await site.join("lead@example.com", "admin"))
        (await change()).raise_for_status()
        assert (await site.use(link)).status_code == 404
        for shown in (await site.api.get(PERSON), (await site.people())[-1]):
            assert (shown["status"], shown["link_expires_at"]) == ("expired", None)
        await site.admin.delete(lead)
        await site.admin.delete(PERSON)
    key = await site.server.make(role="admin")
    link = await site.invite(by=site.server.client(key["key"]))
    await site.admin.delete(f"{KEYS}/{key['id']}")
    assert (await site.use(link)).status_code == 404

    link = await site.reset(by=await site.single_sign_on("root", "root"))
    await site.admin.patch(PERSON, json={"role": "editor"})
    assert (await site.use(link)).status_code == 204


async def test_rotating_a_key_ends_the_links_that_it_made(site):
    await site.join(EMAIL, "admin")
    key = await site.server.make(role="admin")
    link = await site.reset(by=site.server.client(key["key"]))
    unrelated = await site.invite("a@example.com")
    await site.api.ask("POST", f"{KEYS}/{key['id']}/rotate", json={"overlap": "0s"})
    assert (await site.use(link, OTHER_PHRASE)).status_code == 404
    assert (await site.sign_in()).status_code == 204
    assert (await site.use(unrelated)).status_code == 204


async def test_a_change_of_role_warns_of_keys_that_exceed_it(site):
    browser = await site.join(EMAIL, "admin")
    await make_key(browser, "laptop in Łódź")
    await make_key(browser, "dashboard", role="viewer")
    for role, namespace, expected in (
        ("admin", "*", []),
        ("editor", "default", ["laptop"]),
        ("admin", "shop", ["laptop", "dashboard"]),
    ):
        response = await site.admin.patch(PERSON, json={"role": role, "namespaces": [namespace]})
        warning = response.raise_for_status().headers.get("tocsin-warning", "")
        assert [name for name in ("laptop", "dashboard") if name in warning] == expected


async def test_a_link_without_an_issuer_dies_with_a_change_of_role(site):
    await site.invite()
    _, token = await site.api.context.services.people.reset(EMAIL)
    for status in (200, 404):
        await site.api.ask("POST", f"{PASSWORD}/link", json={"token": token}, status=status)
        await site.admin.patch(PERSON, json={"role": "admin"})


async def test_a_new_role_and_a_removal_apply_at_once_on_every_node(site, other_node):
    here = await site.join(EMAIL, "viewer")
    for role, status in (("editor", 201), ("operator", 403)):
        await other_node.admin.patch(PERSON, json={"role": role})
        assert (await here.post(JOBS, json=JOB)).status_code == status
    link = await site.reset()
    assert (await other_node.admin.delete(PERSON)).json()["ended"] == 1
    assert not await is_signed_in(here)
    assert (await site.sign_in()).status_code == 401
    assert (await site.use(link)).status_code == 404
    await site.join()
    assert not await is_signed_in(here)


async def test_an_invitation_never_takes_over_an_account(site):
    browser = await site.join(EMAIL, "viewer", "billing")
    for admin in (site.admin, await site.server.of(role="admin", namespace="shop")):
        response = await site.invite(" OPS@Example.com", "admin", by=admin)
        assert (response.status_code, response.json()["code"]) == (409, "person_exists")
    assert (await browser.get(SESSION)).json()["user"]["roles"] == {"billing": "viewer"}
    assert (await site.sign_in()).status_code == 204


async def test_an_invitation_needs_a_plain_address_and_room(site, monkeypatch):
    for email in ("ops", "a b@example.com", "\u043eps@example.com", "a/b@example.com", "a@b\0"):
        assert (await site.invite(email)).json()["errors"][0]["field"] == "email"
    monkeypatch.setattr(people, "MAX_ACCOUNTS", 1)
    assert [(await site.invite(f"{name}@example.com")).status_code for name in "ab"] == [201, 507]


async def test_people_from_single_sign_on_get_no_password_and_follow_the_rules(site, store):
    browser = await site.single_sign_on("u1", "shop", email=EMAIL.upper(), email_verified=True)
    changed = await site.admin.patch(PERSON, json={"role": "viewer"})
    for response in (await site.invite(), await site.reset(), changed):
        assert (response.status_code, response.json()["code"]) == (409, "single_sign_on")
    body = {"current_password": PHRASE, "password": OTHER_PHRASE}
    assert (await browser.post(f"{PASSWORD}/change", json=body)).json()["code"] == "no_password"

    await site.invite("a@example.com")
    async with site_on(store, "viewer@shop:groups=shop") as restarted:
        restarted.api.clock.now += DAY  # The session has expired.
        assert [(person["sign_in"], person["roles"]) for person in await restarted.people()] == [
            ("password", {"default": "operator"}),
            ("sso", {"shop": "viewer"}),
        ]


@pytest.mark.parametrize("claims", [{"email_verified": False}, {}], ids=["false", "absent"])
async def test_an_unverified_address_never_joins_two_people(site, claims):
    earlier = await site.single_sign_on("u1", "shop", email=EMAIL, **claims)
    account = await site.join(EMAIL, "admin", "*")
    later = await site.single_sign_on("u2", "billing", email=EMAIL, **claims)
    await make_key(account, "of-the-account")
    await make_key(earlier, "of-the-other")
    assert (await later.get(SESSION)).json()["user"]["roles"] == {"billing": "viewer"}
    assert (await site.admin.delete(PERSON)).json()["code"] == "ambiguous"
    assert (await site.reset()).json()["sign_in"] == "password"

    removal = (await site.admin.delete(f"{PEOPLE}/u1?revoke_keys=true")).json()
    assert [key["name"] for key in removal["revoked_keys"]] == ["of-the-other"]
    assert [await is_signed_in(browser) for browser in (earlier, account, later)] == [
        False,
        True,
        True,
    ]


@pytest.mark.parametrize("route", ["people", "sessions"])
async def test_a_leaver_is_found_by_an_unverified_address(site, route):
    claims = {"email": EMAIL, "email_verified": False, "preferred_username": "leaver"}
    browser = await site.single_sign_on("u1", "root", **claims)
    await make_key(browser, "left-behind")
    response = await (
        site.admin.delete(PERSON)
        if route == "people"
        else site.admin.post(END, json={"user": EMAIL})
    )
    assert [key["name"] for key in response.json()["keys"]] == ["left-behind"]
    assert "tocsin-warning" not in response.headers
    assert not await is_signed_in(browser)


async def test_an_unknown_person_is_an_error_and_ending_their_sessions_warns(site):
    assert await try_everything(site, site.admin) == [404] * 3
    response = await site.api.ask("POST", END, json={"user": EMAIL})
    assert response.json() == {"ended": 0, "keys": []}
    assert "nobody is known" in response.headers["tocsin-warning"]


@pytest.mark.parametrize("revoke", [False, True])
async def test_a_removal_offers_the_keys_that_the_person_made_even_indirectly(site, revoke):
    direct = site.server.client(await make_key(await site.join(EMAIL, "admin"), "direct"))
    indirect = site.server.client(await make_key(direct, "indirect"))
    namesake = site.server.client(await make_key(site.admin, EMAIL))
    unrelated = site.server.client(await make_key(namesake, "unrelated"))
    assert [key["name"] for key in (await site.api.get(PERSON))["keys"]] == ["direct", "indirect"]
    removal = (await site.admin.delete(PERSON, params={"revoke_keys": revoke})).json()
    assert (len(removal["revoked_keys"]), len(removal["keys"])) == ((2, 0) if revoke else (0, 2))
    assert [await is_signed_in(key) for key in (direct, indirect, unrelated)] == [
        not revoke,
        not revoke,
        True,
    ]


async def test_an_admin_sees_a_persons_keys_only_in_their_own_namespaces(site):
    await make_key(await site.join(EMAIL, "admin", "*"), "elsewhere", namespace="shop")
    await site.api.ask("PATCH", PERSON, json={"role": "viewer", "namespaces": ["default"]})
    local = await site.server.of(role="admin", namespace="default")
    assert [key["name"] for key in (await site.api.get(PERSON))["keys"]] == ["elsewhere"]
    assert (await local.get(PERSON)).json()["keys"] == []


async def test_a_removal_keeps_the_last_admin_key_and_says_so(site):
    [first] = (await site.api.get(KEYS))["items"]
    leaver, admin = (
        await site.join(EMAIL, "admin", "*"),
        await site.join("a@example.com", "admin", "*"),
    )
    await make_key(leaver, "last", namespace="*")
    await admin.delete(f"{KEYS}/{first['id']}")
    removal = (await admin.delete(f"{PERSON}?revoke_keys=true")).json()
    assert [key["name"] for key in removal["keys"]] == ["last"]


async def test_audit_entries_and_acknowledgements_name_the_person(site):
    browser = await site.join()
    await site.admin.put("/api/v1/monitors/backup", json={})
    await site.admin.post("/api/v1/monitors/backup/reports", json={"status": "failed"})
    incident = (await browser.post("/api/v1/incidents/1/acknowledge")).json()
    assert incident["acknowledged_by"] == EMAIL
    await try_everything(site, site.admin)
    own = [entry["action"] for entry in await log(site.server, actor=EMAIL)]
    assert sorted(own) == ["incident.acknowledge", "person.set_password", "session.create"]
    entries = await log(site.server, subject=EMAIL, actor="first-admin")
    assert [(entry["action"], entry["namespace"], entry["after"]) for entry in entries] == [
        ("person.invite", "default", {"role": "operator"}),
        ("person.update", "default", None),
        ("person.update", "shop", {"role": "viewer"}),
        ("person.reset", "shop", {"role": "viewer"}),
        ("person.remove", "shop", None),
    ]


async def test_a_leaver_whom_0_4_0_left_only_a_session_can_be_removed(site, store):
    browser = await site.single_sign_on("leaver", "root")
    await store._db.write(lambda conn: conn.exec_driver_sql("DELETE FROM access_people"))
    [first] = await store.list_keys()
    old_key = replace(first, name="old", created_by="Leaver")
    await store.replace_key(old_key, if_hash=first.hash)
    removal = (await site.admin.delete(f"{PEOPLE}/leaver")).json()
    assert [key["name"] for key in removal["keys"]] == ["old"]
    assert not await is_signed_in(browser)


async def test_only_active_keys_are_reported_as_left_behind(site):
    browser = await site.join(EMAIL, "admin", "*")
    await make_key(browser, "lasting")
    await make_key(browser, "expired", expires_in="1s")
    site.api.clock.now += 1_000
    services = site.api.context.services
    removal = await services.people.remove(EMAIL, revoke_keys=False)
    assert [key.name for key in removal.kept] == ["lasting"]
    ended = (await site.admin.post(END, json={"user": EMAIL.upper()})).text
    assert ("lasting" in ended, "expired" in ended) == (True, False)


async def test_a_person_is_signed_out_by_the_name_of_an_earlier_session(site):
    browsers = [await site.single_sign_on("kim", "shop", name=name) for name in ("Old", "New")]
    await site.admin.post(END, json={"user": "old"})
    assert [await is_signed_in(browser) for browser in browsers] == [False, False]


async def test_somebody_whose_rule_is_removed_loses_session_and_links_and_can_be_invited(
    site, store
):
    lead = await site.single_sign_on("lead", "shop", email=EMAIL, email_verified=True)
    link = await site.invite("new@example.com", "viewer", "shop", by=lead)
    async with site_on(store, "admin@*:groups=root") as restarted:
        restarted.api.clock.now += 1
        assert not await is_signed_in(restarted.server.client(Cookie=lead.headers["Cookie"]))
        assert (await restarted.use(link)).is_client_error
        assert (await restarted.invite()).status_code == 201


async def test_a_key_has_no_password_to_change(site):
    body = {"current_password": PHRASE, "password": OTHER_PHRASE}
    assert (await site.admin.post(f"{PASSWORD}/change", json=body)).json()["code"] == "no_password"


async def test_a_new_role_keeps_the_namespaces_unless_it_names_others(site):
    await site.invite(EMAIL, "viewer", "shop", "billing")
    for more, namespaces in (({}, ["billing", "shop"]), ({"namespaces": ["shop", "*"]}, ["*"])):
        changed = await site.admin.patch(PERSON, json={"role": "editor", **more})
        assert changed.json()["roles"] == dict.fromkeys(namespaces, "editor")


async def test_a_key_whose_rate_limit_is_off_may_invite(site):
    key = await site.server.of(name="hr", role="admin", rate_limit="off")
    assert (await site.invite(by=key)).json()["invited_by"] == "hr"


async def test_only_accounts_count_towards_their_limit(site, monkeypatch):
    monkeypatch.setattr(people, "MAX_ACCOUNTS", 1)
    await site.single_sign_on("kim", "shop", email="kim@example.com", email_verified=True)
    assert (await site.invite()).status_code == 201


async def test_an_id_names_its_owner_although_somebody_has_it_as_a_name(site):
    account = (await site.invite()).json()["id"]
    await site.single_sign_on("kim", "shop", name=account)
    assert (await site.api.get(f"{PEOPLE}/{account}"))["id"] == account


async def test_an_admin_of_two_namespaces_revokes_a_leavers_keys_in_both(site):
    leaver = await site.join(EMAIL, "admin", "billing", "shop")
    for namespace in ("billing", "shop"):
        leaver.headers["Tocsin-Namespace"] = namespace
        await make_key(leaver, namespace)
    admin = await site.join("lead@example.com", "admin", "billing", "shop")
    removal = (await admin.delete(f"{PERSON}?revoke_keys=true")).json()
    assert [key["name"] for key in removal["revoked_keys"]] == ["billing", "shop"]
    for action in ("person.set_password", "person.remove"):
        entries = await log(site.server, subject=EMAIL, action=action)
        assert [entry["namespace"] for entry in entries] == ["billing", "shop"]


async def test_only_a_global_admin_sees_somebody_without_a_role(site, store):
    await site.single_sign_on("kim", "shop")
    async with site_on(store, "admin@*:groups=root") as restarted:
        restarted.api.clock.now += 1
        assert await restarted.people(await restarted.server.of(role="admin")) == []
        await restarted.api.ask("DELETE", f"{PEOPLE}/kim")
    [entry] = await log(site.server, action="person.remove")
    assert entry["namespace"] == "*"


async def test_signing_out_a_name_reaches_all_who_have_it_and_lists_their_keys(site):
    browsers = [
        await site.single_sign_on(subject, "shop", name=name)
        for subject, name in (("u1", "Kim"), ("u2", "kim"), ("u3", "Kimberly"))
    ]
    await make_key(site.server.client(await make_key(browsers[1], "direct")), "indirect")
    await make_key(browsers[2], "unrelated")
    ended = (await site.admin.post(END, json={"user": "KIM"})).json()
    assert (ended["ended"], [key["name"] for key in ended["keys"]]) == (2, ["direct", "indirect"])
    assert [await is_signed_in(browser) for browser in browsers] == [False, False, True]


async def test_a_reset_lasts_a_week_until_the_invitation_is_accepted_and_then_a_day(site):
    await site.invite()
    for days in (7, 1):
        link = await site.reset()
        assert link.json()["link_expires_at"] == format_instant(build.NOW + days * DAY)
        await site.use(link)
