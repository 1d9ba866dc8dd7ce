"""The store contract for people."""

from collections.abc import Collection, Mapping, Sequence
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.access.people import Person
from tocsin.domain.access.sso_users import Identity, User


class PeopleStore(Protocol):
    """Storage for people. A change needs an audit entry in each namespace that it affects."""

    async def list_people(self) -> Sequence[Person]:
        """List everybody, in no particular order."""

    async def get_person(self, person_id: str) -> Person | None:
        """Return a person by id."""

    async def find_account(self, email: str) -> Person | None:
        """Return the account with this normalized address; never a user of single sign-on."""

    async def find_account_by_link(self, hashed: str) -> Person | None:
        """Return the account whose link has this hash, even if the link has expired."""

    async def add_account(self, account: Person, *, audit: Sequence[AuditEntry]) -> bool:
        """Store a new account, unless one has its address; return whether it was stored."""

    async def replace_account(self, account: Person, *, audit: Sequence[AuditEntry]) -> bool:
        """Replace an account that still has this version, and raise the version; return success.

        A new password ends the sessions of the old one, and the links that the account has issued.
        A lower role ends those that it could no longer issue. ``signed_in_at`` is unchanged.
        """

    async def record_sign_in(self, person: Person) -> None:
        """Store ``signed_in_at``. A user of single sign-on is added, or gets this identity."""

    async def demote_user(
        self,
        person: Person,
        rights: User | None,
        sessions: Mapping[str, Identity | None],
        *,
        audit: Sequence[AuditEntry],
    ) -> None:
        """Store a user of single sign-on whose identity now gives only these rights, or none.

        Each session, by hash, gets its new identity, or ends if that is ``None``. The links that
        the user could no longer issue are deleted.
        """

    async def delete_person(
        self, person: Person, hashes: Collection[str], *, audit: Sequence[AuditEntry]
    ) -> bool:
        """Delete a person and the sessions with these hashes.

        Returns ``False``, and changes nothing, for an account that no longer has this version.
        """

    async def load_holders(self, hashes: Collection[str]) -> Mapping[str, Collection[str]]:
        """Return who was shown each value with these hashes, and in turn those values' holders.

        The records are the ``disclosure`` of audit entries. A hash without a record is left out.
        """
