"""SQL storage for people."""

from collections.abc import Collection, Sequence
from typing import Any

from sqlalchemy import ColumnElement, Connection, Row, delete, select, update
from typing_extensions import override

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.access.people import Link, Person
from tocsin.domain.access.permissions import Role
from tocsin.domain.access.sso_users import Identity
from tocsin.store.port.people import PeopleStore
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.access.tables import people, sessions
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
        _write_audit(tx, audit, account)
        return True

    @override
    @write_transaction
    def replace_account(
        self, tx: Transaction, account: Person, *, audit: Sequence[AuditEntry]
    ) -> bool:
        row = _to_row(account) | {"version": account.version + 1}
        del row["signed_in_at"]
        if not put_if_version(tx.conn, people, row, account.version):
            return False
        outdated = sessions.c.key_hash != account.session_stamp
        tx.conn.execute(delete(sessions).where(sessions.c.key_id == account.id, outdated))
        _write_audit(tx, audit, account)
        return True

    @override
    @write_transaction
    def record_sign_in(self, tx: Transaction, person: Person) -> None:
        if person.is_account or not insert_if_new(tx.conn, people, _to_row(person)):
            latest = {"identity": person.identity.encode(), "signed_in_at": person.signed_in_at}
            tx.conn.execute(update(people).filter_by(id=person.id).values(latest))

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
        _write_audit(tx, audit, person)
        return True


def _write_audit(tx: Transaction, audit: Sequence[AuditEntry], person: Person) -> None:
    """Write the entries; raises ``WrongNamespace`` if a namespace of the account has none."""
    write_audit(tx, audit, set(person.namespaces) - {entry.namespace for entry in audit})


def _find(conn: Connection, condition: ColumnElement[bool]) -> Person | None:
    row = conn.execute(select(people).where(condition)).first()
    return None if row is None else _from_row(row)


def _to_row(person: Person) -> dict[str, Any]:
    link = person.link
    return {
        "id": person.id,
        "identity": person.identity.encode(),
        "account_email": person.name if person.is_account else None,
        "role": person.role and person.role.value,
        "namespaces": dump_json(list(person.namespaces)),
        "password_hash": person.password_hash,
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
    return Person(
        identity=Identity.decode(row.identity),
        role=row.role and Role(row.role),
        namespaces=tuple(load_json(row.namespaces)),
        password_hash=row.password_hash,
        link=link,
        invited_by=row.invited_by,
        created_at=row.created_at,
        signed_in_at=row.signed_in_at,
        version=row.version,
    )
