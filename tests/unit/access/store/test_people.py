"""What a change of one account, key or counter leaves alone."""

from dataclasses import replace
from functools import partial

from tests.support.access.access import build_key, build_session
from tests.support.build import (
    HOUR,
    NOW,
)
from tocsin.domain.access.people import OWN_ISSUER, Link, Person
from tocsin.domain.access.permissions import Role
from tocsin.domain.access.roles import Roles
from tocsin.domain.access.sso_users import Identity
from tocsin.services.common.ids import Uuid7


async def add_account(store, name, **fields):
    email = f"{name}@example.com"
    identity = Identity(
        issuer=OWN_ISSUER,
        subject=Uuid7(lambda: NOW)(),
        name=email,
        email=email,
        conditions=frozenset(),
    )
    person = Person(
        identity=identity, roles=Roles.of({"default": Role.EDITOR}), created_at=NOW, **fields
    )
    await store.add_account(person, audit=())
    return person


async def test_a_new_password_ends_no_session_of_somebody_else(store):
    ann = await add_account(store, "ann")
    await store.add_session(other := build_session("other"))

    await store.replace_account(replace(ann, password_hash=other.hash), audit=())

    assert await store.find_session(other.hash) == other


async def test_a_sign_in_and_an_edit_do_not_undo_each_other(store):
    ann, bob = await add_account(store, "ann"), await add_account(store, "bob")

    await store.record_sign_in(replace(ann, signed_in_at=NOW))
    await store.replace_account(replace(ann, roles=Roles.of({"default": Role.VIEWER})), audit=())
    assert (await store.get_person(ann.id)).signed_in_at == NOW
    await store.record_sign_in(replace(ann, signed_in_at=NOW + 1))
    assert (await store.get_person(ann.id)).roles == {"default": Role.VIEWER}
    assert await store.get_person(bob.id) == bob


async def test_only_a_rotation_deletes_links_and_only_those_of_its_key(store):
    await store.add_key(key := build_key())
    link = partial(Link, expires_at=NOW + HOUR)
    ann = await add_account(store, "ann", link=link(hash="a", issuer_id=key.id))
    bob = await add_account(store, "bob", link=link(hash="b", issuer_id=build_key().id))

    await store.replace_key(replace(key, name="renamed"), if_hash=key.hash)
    assert await store.find_account_by_link("a") == ann
    await store.replace_key(replace(key, hash="new"), if_hash=key.hash)
    assert not await store.replace_account(ann, audit=())
    assert [await store.find_account_by_link(hashed) for hashed in "ab"] == [None, bob]


async def test_a_refund_takes_one_attempt_from_each_named_counter(store):
    take = partial(store.take_attempt, window=HOUR)
    await take(dict.fromkeys("abc", 2), now=NOW)
    await take({"a": 2}, now=NOW)

    await store.refund_attempt(["a", "b"])

    assert [await take({name: 1}, now=NOW + 1) for name in "abbc"] == [
        NOW + HOUR,
        None,
        NOW + 1 + HOUR,
        NOW + HOUR,
    ]
