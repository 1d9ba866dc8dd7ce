"""After a removal or a demotion, no credential that the person was shown works unless listed."""

import pytest

from tests.api.access.accounts import EMAIL, PASSWORD, PEOPLE, SESSION, make_key, token_of
from tests.api.harness import JOBS, KEYS
from tocsin.domain.access.credentials import CredentialKind
from tocsin.domain.instant import DAY, MINUTE
from tocsin.services.access.left_credentials import check_left_credentials

API, PERSON = "/api/v1", f"{PEOPLE}/{EMAIL}"


async def post(client, path, **body):
    return (await client.post(path, json=body)).raise_for_status().json()


def names(credentials):
    return {(found["kind"], found["name"]) for found in credentials}


async def collect(site, leaver):
    """Have somebody obtain every kind; return a function that tries which still work."""
    client, enrolled = site.server.client, f"tcs_runner_{'x' * 43}"
    await site.api.create(name="pay")
    await post(site.admin, f"{API}/runners", name="rotated")
    ci = await site.server.make(name="ci", role="editor")
    laptop = client(await make_key(leaver, "laptop"))
    gone = await post(laptop, f"{API}/enrolment-tokens")
    await post(client(gone["token"]), f"{API}/runner/enrol", name="enrolled", key=enrolled)
    await laptop.delete(f"{API}/enrolment-tokens/{gone['id']}")
    token = await post(leaver, f"{API}/enrolment-tokens")
    hook = (await post(laptop, f"{JOBS}/pay/hook"))["url"]
    link = {"token": token_of((await site.invite("a@example.com", by=laptop)).json())}
    keys = {
        "laptop": laptop,
        "ci": client((await post(leaver, f"{KEYS}/{ci['id']}/rotate"))["key"]),
    }
    runners = {
        "enrolled": enrolled,
        "added": (await post(leaver, f"{API}/runners", name="added"))["key"],
        "rotated": (await post(leaver, f"{API}/runners/rotated/rotate"))["key"],
    }

    async def find_working():
        responses = {
            ("trigger_url", "pay"): await client().post(hook),
            ("link", "a@example.com"): await client().post(f"{PASSWORD}/link", json=link),
            ("enrolment_token", token["id"]): await client(token["token"]).post(
                f"{API}/runner/enrol", json={}
            ),
        }
        for name, key in keys.items():
            responses["key", name] = await key.get(SESSION)
        for name, key in runners.items():
            responses["runner", name] = await client(key).post(f"{API}/runner/poll", json={"x": 1})
        return {name for name, got in responses.items() if got.status_code not in {401, 404}}

    return find_working


@pytest.mark.slow(except_for=["DELETE-True"])
@pytest.mark.parametrize("revoke", [False, True])
@pytest.mark.parametrize("method", ["DELETE", "PATCH"])
async def test_whatever_still_works_is_listed(site, method, revoke):
    lead = await site.join("lead@example.com", "admin")
    colleagues = site.server.client(await make_key(lead, "of-the-lead"))
    find_working = await collect(site, await site.join(EMAIL, "admin"))
    shown = await find_working()
    assert {kind for kind, _ in shown} == set(CredentialKind) - {"person", "session"}
    assert len(shown) == 8
    assert names((await lead.get(PERSON)).json()["credentials"]["held"]) == shown

    body = {"role": "viewer"} if method == "PATCH" else None
    response = await lead.request(method, PERSON, params={"revoke": revoke}, json=body)
    listed = response.json()["credentials"]
    assert await find_working() == names(listed["held"]) == (set() if revoke else shown)
    assert names(listed["revoked"]) == (shown if revoke else set())
    assert listed["unknown"] == []
    assert (await colleagues.get(SESSION)).is_success


async def test_a_demotion_lists_only_what_exceeds_the_new_role_and_can_be_previewed(site):
    find_working = await collect(site, await site.join(EMAIL, "admin"))
    shown, preview = await find_working(), f"{PERSON}?dry_run=true&revoke=true"
    listed = (await site.admin.patch(preview, json={"role": "editor"})).json()["credentials"]
    assert shown - names(listed["held"]) == {("key", "ci"), ("trigger_url", "pay")}
    assert ((await site.api.get(PERSON))["role"], await find_working()) == ("admin", shown)
    assert (await site.admin.patch(PERSON, json={"role": "admin"})).json()["credentials"] is None


async def test_credentials_without_a_record_are_unknown_and_stay(site, store):
    find_working = await collect(site, await site.join(EMAIL, "admin"))
    await store._db.write(lambda conn: conn.exec_driver_sql("DELETE FROM credential_holders"))
    listed = (await site.admin.delete(f"{PERSON}?revoke=true")).json()["credentials"]
    assert names(listed["revoked"]) == {("key", "laptop"), ("link", "a@example.com")}
    assert names(listed["unknown"]) == await find_working() | {("key", "first-admin")}


async def test_a_key_that_another_admin_rotated_is_held_until_the_overlap_ends(site):
    key = await post(await site.join(EMAIL, "admin"), KEYS, name="ci", role="editor")
    lead = await site.join("lead@example.com", "admin")
    await post(lead, f"{KEYS}/{key['id']}/rotate", overlap="1m")
    for expected in ({("key", "ci")}, set()):
        assert names((await lead.get(PERSON)).json()["credentials"]["held"]) == expected
        site.api.clock.now += MINUTE


async def test_the_credentials_of_a_former_team_are_counted_but_not_named(site):
    await make_key(await site.join(EMAIL, "admin", "old"), "laptop")
    await site.admin.patch(PERSON, json={"role": "viewer", "namespaces": ["new"]})
    lead = await site.join("lead@example.com", "admin", "new")
    response = await lead.delete(f"{PERSON}?revoke=true")
    assert (response.json()["credentials"]["elsewhere"], "laptop" in response.text) == (1, False)


async def test_after_a_rotation_only_the_value_that_the_leaver_knows_ends(site):
    old = await post(await site.join(EMAIL, "admin"), KEYS, name="ci", role="admin")
    new = await post(site.admin, f"{KEYS}/{old['id']}/rotate")
    link = await site.invite("a@example.com", by=site.server.client(old["key"]))
    listed = (await site.admin.delete(f"{PERSON}?revoke=true")).json()["credentials"]
    assert "previous value" in listed["revoked"][0]["effect"]
    for key, status in ((old, 401), (new, 200)):
        assert (await site.server.client(key["key"]).get(SESSION)).status_code == status
    assert (await site.use(link)).status_code == 404


@pytest.mark.parametrize("method", ["DELETE", "PATCH"])
async def test_their_invitations_are_listed_as_ended_and_do_not_return(site, method):
    link = await site.invite("a@example.com", by=await site.join(EMAIL, "admin"))
    body = {"role": "viewer"} if method == "PATCH" else None
    listed = (await site.admin.request(method, PERSON, json=body)).json()["credentials"]
    await site.admin.patch(PERSON, json={"role": "admin"})
    assert (await site.use(link)).status_code == 404
    assert names(listed["revoked"]) == {("link", "a@example.com")}


async def test_nobody_holds_the_key_of_a_revoked_runner(site):
    await post(await site.join(EMAIL, "admin"), f"{API}/runners", name="db-1")
    lead = await site.join("lead@example.com", "admin")
    await lead.delete(f"{PERSON}?revoke=true")
    listed = (await lead.get(f"{PEOPLE}/lead@example.com")).json()["credentials"]
    assert listed["held"] == listed["unknown"] == []


async def test_a_former_teams_warning_lasts_as_long_as_the_credentials_work(site, store):
    leaver = await site.join(EMAIL, "admin", "old")
    keys = [await post(leaver, KEYS, name=name, role="admin") for name in ("laptop", "deploy")]
    await site.admin.patch(PERSON, json={"role": "viewer", "namespaces": ["new"]})
    await (await site.join("lead@example.com", "admin", "new")).delete(PERSON)
    site.api.clock.now += 30 * DAY
    for key, named in zip(keys, ("key deploy, key laptop", "key deploy"), strict=True):
        [problem] = await check_left_credentials(store, (), site.api.clock.now)
        assert (problem.namespace, problem.cause.partition(": ")[2]) == ("old", named)
        await post(site.admin, f"{KEYS}/{key['id']}/rotate", overlap="0s")
    assert await check_left_credentials(store, (), site.api.clock.now) == []


async def test_a_runner_that_is_named_like_a_key_is_still_listed(site):
    leaver = await site.join(EMAIL, "admin")
    key = await post(leaver, KEYS, name="dashboard", role="viewer")
    await post(leaver, f"{API}/runners", name=key["id"])
    listed = (await site.admin.patch(PERSON, json={"role": "viewer"})).json()["credentials"]
    assert names(listed["held"]) == {("runner", key["id"])}


async def test_a_membership_link_is_listed_while_it_works(site):
    await site.invite("a@example.com", "viewer", "other")
    leaver = await site.join(EMAIL, "admin")
    await post(leaver, f"{PEOPLE}/a@example.com/memberships", role="viewer")
    for expected in ({("link", "a@example.com")}, set()):
        assert names((await site.api.get(PERSON))["credentials"]["held"]) == expected
        site.api.clock.now += 7 * DAY


@pytest.mark.parametrize(
    ("role", "expected"),
    [
        ("viewer", []),
        ("operator", ["ping URLs"]),
        ("editor", ["ping URLs", "secrets", "channels that they added"]),
    ],
)
async def test_a_removal_mentions_only_what_the_role_could_see(site, role, expected):
    await site.join(EMAIL, role)
    listed = (await site.admin.delete(PERSON)).json()["credentials"]
    assert (listed["consider"], bool(listed["unknown"])) == (expected, role != "viewer")


async def test_a_viewer_who_was_an_admin_may_know_anything_of_that_team(site):
    await site.join(EMAIL, "viewer", "default", "other")
    for role in ("admin", "viewer"):
        await site.admin.patch(PERSON, json={"roles": {"default": role}})
        await site.sign_in()
    listed = (await site.api.get(PERSON))["credentials"]
    assert ("key", "first-admin") in names(listed["unknown"])
    assert "the signing key" in listed["consider"]
    other = await site.server.of(role="admin", namespace="other")
    listed = (await other.get(PERSON)).json()["credentials"]
    assert listed["unknown"] == listed["consider"] == []


async def test_a_viewer_whom_an_older_version_has_stored_may_have_been_an_admin(site, store):
    await site.join(EMAIL, "viewer")
    forget = "UPDATE access_people SET identity = replace(identity, 'past_roles', 'other')"
    await store._db.write(lambda conn: conn.exec_driver_sql(forget))
    await site.admin.patch(PERSON, json={"role": "viewer"})
    listed = (await site.api.get(PERSON))["credentials"]
    assert ("key", "first-admin") in names(listed["unknown"])
