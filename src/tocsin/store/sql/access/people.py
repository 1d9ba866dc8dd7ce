"""SQL storage for people."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any, Self, override

import msgspec
from sqlalchemy import ColumnElement, Connection, Row, delete, select, update

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.access.people import Link, MembershipLink, Person, may_manage
from tocsin.domain.access.permissions import Grant, Role, rank
from tocsin.domain.access.roles import Roles, list_changed
from tocsin.domain.access.second_factor import SecondFactor
from tocsin.domain.access.sso_users import Identity, User
from tocsin.domain.instant import Millis
from tocsin.store.port.people import PeopleStore
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.access.tables import credential_holders, people, sessions
from tocsin.store.sql.common.base import StoreBase, read_transaction, write_transaction
from tocsin.store.sql.common.ids import is_id, sorted_chunks
from tocsin.store.sql.common.rows import dump_json, load_json, sanitize_text
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import insert_if_new, put_if_version


class SqlPeople(StoreBase, PeopleStore):
    """The SQL implementation of ``PeopleStore``."""

    @override
    @read_transaction
    def list_people(self, conn: Connection) -> Sequence[Person]:
        return [_from_row(row) for row in conn.execute(select(people))]

    @override
    @read_transaction
    def get_person(self, conn: Connection, person_id: str) -> Person | None:
        return _find(conn, people.c.id == person_id) if is_id(person_id) else None

    @override
    @read_transaction
    def find_account(self, conn: Connection, email: str) -> Person | None:
        return _find(conn, people.c.account_email == sanitize_text(email))

    @override
    @read_transaction
    def find_account_by_link(self, conn: Connection, hashed: str) -> Person | None:
        return _find(conn, people.c.link_hash == hashed)

    @override
    @write_transaction
    def add_account(self, tx: Transaction, account: Person, *, audit: Sequence[AuditEntry]) -> bool:
        if not insert_if_new(tx.conn, people, _to_row(account)):
            return False
        _write_audit(tx, audit, account.roles)
        return True

    @override
    @write_transaction
    def replace_account(
        self, tx: Transaction, account: Person, *, audit: Sequence[AuditEntry]
    ) -> bool:
        old = _find(tx.conn, people.c.id == account.id)
        if old is None or not _replace(tx.conn, account):
            return False
        has_new_password = account.password_hash != old.password_hash
        if has_new_password:
            end_links_of(tx.conn, account.id)
        elif account.roles != old.roles:
            end_links_of(tx.conn, account.id, unless_within=account.user)
        outdated = sessions.c.key_hash != account.session_stamp
        tx.conn.execute(delete(sessions).where(sessions.c.key_id == account.id, outdated))
        affected = list_changed(old.roles, account.roles)
        for link in account.membership_links:
            affected.update(() if link in old.membership_links else link.roles)
        if account.session_stamp != old.session_stamp or account.link not in {None, old.link}:
            affected.update(account.roles)
        _write_audit(tx, audit, affected)
        return True

    @override
    @write_transaction
    def record_sign_in(self, tx: Transaction, person: Person) -> None:
        if person.is_account:
            latest = {"signed_in_at": person.signed_in_at}
            tx.conn.execute(update(people).filter_by(id=person.id).values(latest))
        else:
            _put_user(tx.conn, person)

    @override
    @write_transaction
    def demote_user(
        self,
        tx: Transaction,
        person: Person,
        rights: User | None,
        sessions: Mapping[str, Identity | None],
        *,
        audit: Sequence[AuditEntry],
    ) -> None:
        _put_user(tx.conn, person)
        end_links_of(tx.conn, person.id, unless_within=rights)
        _replace_sessions(tx.conn, sessions)
        write_audit(tx, audit, ())

    @override
    @write_transaction
    def delete_person(
        self,
        tx: Transaction,
        person: Person,
        hashes: Collection[str],
        *,
        audit: Sequence[AuditEntry],
    ) -> bool:
        deleted = tx.conn.execute(delete(people).filter_by(id=person.id, version=person.version))
        if person.is_account and not deleted.rowcount:
            return False
        for chunk in sorted_chunks(hashes):
            tx.conn.execute(delete(sessions).where(sessions.c.hash.in_(chunk)))
        _write_audit(tx, audit, person.roles)
        return True

    @override
    @read_transaction
    def load_holders(
        self, conn: Connection, hashes: Collection[str]
    ) -> Mapping[str, Collection[str]]:
        found: dict[str, set[str]] = {}
        while hashes:
            further = set()
            for chunk in sorted_chunks(hashes):
                query = select(credential_holders).where(credential_holders.c.hash.in_(chunk))
                for hashed, holder in conn.execute(query):
                    found.setdefault(hashed, set()).add(holder)
                    further.add(holder)
            hashes = [holder for holder in further if holder not in found]
        return found


def end_links_of(conn: Connection, issuer_id: str, *, unless_within: User | None = None) -> None:
    """Delete the links that a key or person has issued, or only those beyond some rights."""

    def stays(link: Link, roles: Mapping[str, Role]) -> bool:
        is_within = unless_within is not None and may_manage(unless_within, roles)
        return link.issuer_id != issuer_id or is_within

    may_have_one = (people.c.link_issuer_id == issuer_id) | people.c.membership_links.is_not(None)
    locked = select(people).where(may_have_one).order_by(people.c.id).with_for_update()
    for old in map(_from_row, conn.execute(locked).all()):
        offers = tuple(link for link in old.membership_links if stays(link, link.roles))
        link = old.link if old.link and stays(old.link, old.roles) else None
        if (account := replace(old, link=link, membership_links=offers)) != old:
            _replace(conn, account)


def _put_user(conn: Connection, person: Person) -> None:
    if not insert_if_new(conn, people, _to_row(person)):
        latest = {"identity": person.identity.encode(), "signed_in_at": person.signed_in_at}
        conn.execute(update(people).filter_by(id=person.id).values(latest))


def _replace_sessions(conn: Connection, identities: Mapping[str, Identity | None]) -> None:
    for hashed in sorted(identities):
        if identity := identities[hashed]:
            conn.execute(update(sessions).filter_by(hash=hashed).values(identity=identity.encode()))
        else:
            conn.execute(delete(sessions).filter_by(hash=hashed))


def _replace(conn: Connection, account: Person) -> bool:
    row = _to_row(account) | {"version": account.version + 1}
    del row["signed_in_at"]
    return put_if_version(conn, people, row, account.version)


def _write_audit(tx: Transaction, audit: Sequence[AuditEntry], affected: Collection[str]) -> None:
    """Write the entries; raises ``WrongNamespace`` if an affected namespace has none."""
    write_audit(tx, audit, set(affected) - {entry.namespace for entry in audit})


def _find(conn: Connection, condition: ColumnElement[bool]) -> Person | None:
    row = conn.execute(select(people).where(condition)).first()
    return None if row is None else _from_row(row)


class _StoredOffer(msgspec.Struct, kw_only=True, omit_defaults=True):
    """A membership link as the column ``membership_links`` has it."""

    hash: str
    expires_at: Millis
    issuer_id: str | None
    roles: dict[str, Role]
    limited_roles: tuple[Grant, ...] = ()

    @classmethod
    def of(cls, link: MembershipLink) -> Self:
        return cls(
            hash=link.hash,
            expires_at=link.expires_at,
            issuer_id=link.issuer_id,
            roles=dict(link.roles),
            limited_roles=link.roles.grants if link.roles.is_limited else (),
        )

    def to_link(self) -> MembershipLink:
        roles = Roles(self.limited_roles) or Roles.of(self.roles)
        return MembershipLink(
            hash=self.hash, expires_at=self.expires_at, issuer_id=self.issuer_id, roles=roles
        )


def _encode(value: object) -> str:
    return msgspec.json.encode(value).decode()


def _to_row(person: Person) -> dict[str, Any]:
    link, offers, factor = person.link, person.membership_links, person.second_factor
    return {
        "id": person.id,
        "identity": person.identity.encode(),
        "account_email": person.name if person.is_account else None,
        "role": min(person.roles.values(), key=rank).value if person.roles else None,
        "namespaces": dump_json(list(person.roles)),
        "mixed_roles": dump_json(dict(person.roles)) if person.has_mixed_roles else None,
        "membership_links": _encode([_StoredOffer.of(offer) for offer in offers])
        if offers
        else None,
        "limited_roles": _encode(person.roles.grants) if person.roles.is_limited else None,
        "password_hash": person.password_hash,
        "second_factor": _encode(factor) if factor else None,
        "link_hash": link and link.hash,
        "link_expires_at": link and link.expires_at,
        "link_issuer_id": link and link.issuer_id,
        "invited_by": person.invited_by,
        "created_at": person.created_at,
        "signed_in_at": person.signed_in_at,
        "version": person.version,
    }


def _from_row(row: Row[Any]) -> Person:
    link = row.link_hash and Link(
        hash=row.link_hash, expires_at=row.link_expires_at, issuer_id=row.link_issuer_id
    )
    mixed = load_json(row.mixed_roles or "{}")
    offers = msgspec.json.decode(row.membership_links or "[]", type=list[_StoredOffer])
    return Person(
        identity=Identity.decode(row.identity),
        roles=Roles(msgspec.json.decode(row.limited_roles or "[]", type=list[Grant]))
        or Roles.of({name: Role(mixed.get(name, row.role)) for name in load_json(row.namespaces)}),
        membership_links=tuple(offer.to_link() for offer in offers),
        password_hash=row.password_hash,
        second_factor=row.second_factor
        and msgspec.json.decode(row.second_factor, type=SecondFactor),
        link=link,
        invited_by=row.invited_by,
        created_at=row.created_at,
        signed_in_at=row.signed_in_at,
        version=row.version,
    )
