"""People and their attempts to sign in."""

import asyncio
from dataclasses import replace

import msgspec

from tests.store.access.accounts import EMAIL, account, identity, open_session
from tests.support.build import HOUR, NOW
from tocsin.domain.access.people import Person
from tocsin.domain.access.permissions import Role
from tocsin.domain.access.roles import Roles


async def test_an_address_has_one_account_beside_any_users_of_single_sign_on(store):
    users = [Person.from_sign_in(identity("https://login.example.com"), NOW) for _ in range(2)]
    for user in (*users, replace(users[0], signed_in_at=NOW + 1)):
        await store.record_sign_in(user)
    assert await store.find_account(EMAIL) is None
    assert (await store.get_person(users[0].id)).signed_in_at == NOW + 1
    rivals = [account() for _ in range(3)]
    added = await asyncio.gather(*(store.add_account(rival, audit=()) for rival in rivals))
    assert (
        await store.find_account(EMAIL)
        == rivals[added.index(True)]
        == await store.find_account_by_link("link")
    )
    assert (sum(added), len(await store.list_people())) == (1, 3)
    assert await store.get_person("no id") is await store.find_account("a\0") is None


async def test_of_simultaneous_passwords_one_is_stored_and_ends_the_sessions(store):
    await store.add_account(person := account(), audit=())
    await open_session(store, person, "before")
    changes = (replace(person, password_hash=text, link=None) for text in "abc")
    assert (
        sum(await asyncio.gather(*(store.replace_account(change, audit=()) for change in changes)))
        == 1
    )
    assert await store.find_session("before") is await store.find_account_by_link("link") is None


async def test_a_new_password_ends_the_links_that_the_account_has_issued(store):
    await store.add_account(lead := account(), audit=())
    [other] = lead.membership_links
    invited = replace(
        lead,
        identity=msgspec.structs.replace(identity(), name="new@example.com"),
        link=replace(lead.link, issuer_id=lead.id),
        membership_links=(replace(other, issuer_id=lead.id), other),
    )
    await store.add_account(invited, audit=())
    await store.replace_account(replace(lead, password_hash=other.hash), audit=())
    after = await store.get_person(invited.id)
    assert (after.link, after.membership_links) == (None, (other,))


async def test_a_deletion_needs_the_current_version_and_is_final(store):
    await store.add_account(person := account(), audit=())
    await open_session(store, person, "open")
    await store.replace_account(replace(person, roles=Roles.of({"a": Role.ADMIN})), audit=())
    assert not await store.delete_person(person, ["open"], audit=())
    assert await store.find_session("open")
    assert await store.delete_person(await store.get_person(person.id), ["open"], audit=())
    await store.record_sign_in(person)
    assert (await store.list_people(), await store.find_session("open")) == ([], None)


async def test_a_demotion_of_a_user_changes_only_the_given_sessions_and_ends_their_links(store):
    user = Person.from_sign_in(identity("https://login.example.com"), NOW)
    invited = account()
    await store.add_account(
        replace(invited, link=replace(invited.link, issuer_id=user.id)), audit=()
    )
    for name in ("ended", "restricted", "kept"):
        await open_session(store, user, name)
    kept = await store.find_session("kept")
    demoted = replace(
        user, identity=msgspec.structs.replace(user.identity, removed_from=frozenset({"pay"}))
    )
    await store.demote_user(
        demoted, None, {"ended": None, "restricted": demoted.identity}, audit=()
    )
    assert await store.get_person(user.id) == demoted
    assert (await store.find_session("restricted")).identity == demoted.identity.encode()
    assert await store.find_session("kept") == kept
    assert await store.find_session("ended") is await store.find_account_by_link("link") is None


async def test_simultaneous_attempts_never_exceed_a_limit(store):
    def take(limits, now=NOW):
        return store.take_attempt(limits, now=now, window=HOUR)

    results = await asyncio.gather(*(take({"a": 3, "b": 4}) for _ in range(8)))
    assert (results.count(None), results.count(NOW + HOUR)) == (3, 5)
    await store.refund_attempt(["a"])
    assert [await take({"a": 3, "b": 4}) for _ in range(2)] == [None, NOW + HOUR]
    assert await take({"a": 1}, NOW + HOUR) is None


async def test_a_block_by_several_counters_ends_with_the_last(store):
    for counter, now in (("a", NOW), ("b", NOW + 2), ("c", NOW + 1)):
        assert await store.take_attempt({counter: 1}, now=now, window=HOUR) is None
    limits = dict.fromkeys("abc", 1)
    assert await store.take_attempt(limits, now=NOW + 3, window=HOUR) == NOW + 2 + HOUR
