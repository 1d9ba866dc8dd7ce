"""An account to store, and its sessions."""

import uuid

from tests.support.build import HOUR, NOW
from tocsin.domain.access.keys import Session
from tocsin.domain.access.people import OWN_ISSUER, Link, MembershipLink, Person
from tocsin.domain.access.permissions import Role
from tocsin.domain.access.roles import Roles
from tocsin.domain.access.sso_users import Identity

EMAIL = "ops@example.com"


def identity(issuer=OWN_ISSUER):
    return Identity(
        issuer=issuer, subject=str(uuid.uuid4()), name=EMAIL, email=EMAIL, conditions=frozenset()
    )


def account():
    link = Link(hash="link", expires_at=NOW + HOUR, issuer_id="admin")
    roles = {"a": Role.EDITOR, "b": Role.VIEWER}
    offer = MembershipLink(
        hash="offer", expires_at=NOW, issuer_id=None, roles=Roles.of({"c": Role.ADMIN})
    )
    return Person(
        identity=identity(),
        roles=Roles.of(roles),
        link=link,
        membership_links=(offer,),
        created_at=NOW,
    )


async def open_session(store, person, hashed):
    await store.add_session(
        Session(
            hash=hashed,
            key_id=person.id,
            key_hash=person.session_stamp,
            created_at=NOW,
            expires_at=NOW + HOUR,
            address="",
        )
    )
