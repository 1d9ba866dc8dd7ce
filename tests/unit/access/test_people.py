"""A person's status, rights and keys."""

import pytest

from tests.support.access.access import build_key
from tests.support.tables import table
from tocsin.domain.access.people import OWN_ISSUER, Link, Person, keys_made_by, person_id
from tocsin.domain.access.permissions import Grant, Role
from tocsin.domain.access.roles import Roles
from tocsin.domain.access.sso_users import Identity, User


def identity(issuer=OWN_ISSUER, subject="u1", name="Kim"):
    return Identity(issuer=issuer, subject=subject, name=name, conditions=frozenset())


@table(
    ("issuer", "password", "now", "status"),
    {
        "a valid link is an invitation": (OWN_ISSUER, None, 9, "invited"),
        "an unused link expires": (OWN_ISSUER, None, 10, "expired"),
        "a password counts despite an open link": (OWN_ISSUER, "hash", 9, "active"),
        "a password outlasts the link": (OWN_ISSUER, "hash", 10, "active"),
        "single sign-on needs no password": ("provider", None, 10, "active"),
    },
)
def test_an_account_without_a_password_has_the_status_of_its_link(issuer, password, now, status):
    link = Link(hash="", expires_at=10, issuer_id=None)
    person = Person(identity=identity(issuer), created_at=0, password_hash=password, link=link)
    assert person.status(now) == status


def test_a_person_is_identified_by_issuer_and_subject():
    others = identity("a", name="Lee"), identity("b"), identity("a", "u2")
    assert [person_id(other) == person_id(identity("a")) for other in others] == [
        True,
        False,
        False,
    ]


@pytest.mark.parametrize(
    ("held", "named", "chosen"),
    [
        ("* shop", "shop", "shop"),
        ("shop *", "billing", "*"),
        ("* default", None, "default"),
        ("billing default", None, "default"),
        ("billing shop", None, "billing"),
    ],
)
def test_the_role_in_a_namespace_comes_before_the_global_one(held, named, chosen):
    roles = dict(zip(held.split(), (Role.VIEWER, Role.EDITOR), strict=True))
    assert User(subject="u1", name="Kim", roles=Roles.of(roles)).grant_for(named) == Grant(
        role=roles[chosen], namespace=chosen
    )


@pytest.mark.parametrize(
    ("issuer", "expected"),
    [
        (OWN_ISSUER, ["first", "second", "third"]),
        ("provider", ["old", "first", "second", "third", "of-old"]),
    ],
)
def test_keys_are_traced_through_generations_and_old_ones_by_a_providers_name(issuer, expected):
    keys = [
        build_key("old", id="z", created_by="KIM", created_at=0),
        build_key("first", id="c", creator_id="u1", created_at=1),
        build_key("second", id="b", creator_id="c", created_at=2),
        build_key("third", id="a", creator_id="b", created_at=3),
        build_key("of-old", creator_id="z", created_at=4),
        build_key("of-namesake", creator_id="u2", created_by="Kim"),
    ]
    assert [key.name for key in keys_made_by([identity(issuer)], keys)] == expected
