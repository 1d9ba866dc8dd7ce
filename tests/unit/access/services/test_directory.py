"""Whose links still work, and which people the directory lists."""

import pytest

from tests.support.access.access import build_key, build_session
from tests.support.build import NOW
from tocsin.domain.access.people import OWN_ISSUER, Link, Person
from tocsin.domain.access.permissions import UNLIMITED, Grant, Role
from tocsin.domain.access.roles import Roles
from tocsin.domain.access.sso_users import Identity
from tocsin.services.access.directory import Directory


def identity(name, issuer="provider"):
    return Identity(issuer=issuer, subject=name, name=name, conditions=frozenset())


@pytest.mark.parametrize(
    ("fields", "works"),
    [
        ({"expires_at": NOW + 1}, True),
        ({"expires_at": NOW}, False),
        ({"revoked_at": NOW}, False),
        ({"grant": Grant(role=Role.ADMIN, namespace="shop")}, False),
        ({"grant": Grant(role=Role.EDITOR, namespace="*")}, False),
    ],
)
async def test_a_link_works_while_its_own_key_is_an_active_admin(store, fields, works):
    invited = []
    for key in (
        build_key("kim", **{"grant": UNLIMITED} | fields),
        build_key("lee", grant=UNLIMITED),
    ):
        await store.add_key(key)
        link = Link(hash="", expires_at=NOW + 1, issuer_id=key.id)
        invited.append(
            Person(
                identity=identity(key.name, OWN_ISSUER),
                created_at=NOW,
                roles=Roles.of(dict.fromkeys(("billing", "shop"), Role.VIEWER)),
                link=link,
            )
        )
    assert await Directory(store).find_valid_links(invited, NOW) == (
        {"kim", "lee"} if works else {"lee"}
    )
    assert await Directory(store).find_valid_links(invited, NOW + 1) == set()


async def test_people_are_listed_by_name_whatever_its_case(store):
    for name in ("cy", "Bo", "al", "Di"):
        await store.record_sign_in(Person.from_sign_in(identity(name), NOW))
    assert [entry.person.name for entry in await Directory(store).list(NOW)] == [
        "al",
        "Bo",
        "cy",
        "Di",
    ]


async def test_open_sessions_stand_for_a_user_of_single_sign_on_but_not_for_an_account(store):
    for age, owner, left in (
        (1, identity("kim"), 1),
        (2, identity("kim"), 1),
        (3, identity("expired"), 0),
        (4, identity("removed", OWN_ISSUER), 1),
    ):
        await store.add_session(
            build_session(
                str(age), identity=owner.encode(), created_at=NOW - age, expires_at=NOW + left
            )
        )
    [entry] = await Directory(store).list(NOW)
    assert (entry.person.name, entry.person.signed_in_at, len(entry.sessions)) == (
        "kim",
        NOW - 1,
        2,
    )
