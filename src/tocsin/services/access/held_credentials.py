"""Listing and revoking the credentials that somebody holds beyond their remaining roles."""

from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol, TypeAlias

import msgspec

from tocsin.domain.access import holders
from tocsin.domain.access.credentials import Credential, CredentialKind
from tocsin.domain.access.holders import Departure
from tocsin.domain.access.keys import ApiKey
from tocsin.domain.access.people import Link, administers, keys_made_by
from tocsin.domain.access.permissions import ALL_NAMESPACES
from tocsin.domain.errors import Conflict, Forbidden, NotFound
from tocsin.domain.instant import Millis
from tocsin.services.access.account_changes import AccountChanges
from tocsin.services.access.directory import Directory
from tocsin.services.access.left_credentials import Notice, add_notices
from tocsin.services.common.scope import CallerScope
from tocsin.store.port import MaintenanceStore, RestoreStore

Revoke: TypeAlias = Callable[[CallerScope, str], Awaitable[object]]
"""Ends the credential with an id, within the rights of a caller."""


class _Store(MaintenanceStore, RestoreStore, Protocol): ...


class Holding(NamedTuple):
    """A credential, and what stops working if it is revoked."""

    credential: Credential
    effect: str


@dataclass(kw_only=True, slots=True)
class Review:
    """The credentials that give more than a person's remaining roles."""

    held: list[Holding] = field(default_factory=list)
    revoked: list[Holding] = field(default_factory=list)
    unknown: list[Holding] = field(default_factory=list)
    """Nothing records who has these."""
    elsewhere: list[Holding] = field(default_factory=list)
    """Held in namespaces that the caller cannot see, who may learn only their number."""


class HeldCredentialService(AccountChanges):
    """Accounts for the credentials of a person who is removed or demoted."""

    def __init__(
        self,
        *,
        store: _Store,
        directory: Directory,
        revokers: Mapping[CredentialKind, Revoke],
        now: Callable[[], Millis],
        new_id: Callable[[], str],
    ) -> None:
        super().__init__(directory=directory, now=now, new_id=new_id)
        self._inventory = store
        self._revokers = revokers

    async def review(self, departure: Departure) -> Review:
        """List the credentials that work now, and change nothing."""
        now, review = self._now(), Review()
        keys = {key.id: key for key in await self._store.list_keys()}
        stored = [found for found in await self._inventory.list_credentials(now) if found.hashes]
        stored += await self._list_links(keys)
        records = await self._store.load_holders(
            {value for found in stored for value in found.hashes}
        )
        person = departure.person
        own = {holders.as_holder(person.id), holders.as_holder(person.identity.subject)}
        # A key from before these records names at least its creator.
        for made in keys_made_by(departure.identities, [*keys.values()]):
            own.update(made.valid_hashes(now))
        for credential in stored:
            key = keys.get(credential.id)
            if departure.keeps(holders.find_rights(credential, key)):
                continue
            holding = Holding(credential, holders.describe_revocation(credential, key))
            traced = holders.trace_holders(credential.hashes, records)
            is_visible = administers(self._rights, credential.namespace)
            if not own.isdisjoint(traced):
                (review.held if is_visible else review.elsewhere).append(holding)
            elif is_visible and not all(map(holders.is_known, traced)):
                review.unknown.append(holding)
        return review

    async def settle(self, departure: Departure, *, revoke: bool) -> Review:
        """After a departure, notify the other admins, and revoke what the caller may if asked."""
        review, now = await self.review(departure), self._now()
        hidden = defaultdict(list)
        for (kind, namespace, name, *_), _ in review.elsewhere:
            hidden[None if namespace == ALL_NAMESPACES else namespace].append(
                f"{kind.replace('_', ' ')} {name}"
            )
        leaver = departure.person.name
        notices = [Notice(namespace, leaver, names, now) for namespace, names in hidden.items()]
        await add_notices(self._inventory, notices, now)
        if not revoke:
            return review
        for credential, _ in review.held:
            # A link has no revoker, because it ends with the key or role that issued it.
            if end := self._revokers.get(credential.kind):
                scope = self._scope_in(credential.namespace)
                scope = msgspec.structs.replace(scope, namespace=credential.namespace)
                with suppress(Forbidden, Conflict, NotFound):
                    await end(scope, credential.id)
        # Whatever could not be revoked, or was made in the meantime, is still listed as held.
        after = await self.review(departure)
        valid = {credential for credential, _ in after.held}
        after.revoked = [holding for holding in review.held if holding.credential not in valid]
        # A runner's key is replaced by one that nobody is shown, which is not a further unknown.
        after.unknown = review.unknown
        return after

    async def _list_links(self, keys: Mapping[str, ApiKey]) -> list[Credential]:
        """List the links that work, once for each namespace, with their issuer as the value."""
        now, people = self._now(), await self._store.list_people()
        linked, found = await self._directory.find_valid_links(people, now), list[Credential]()

        def find_issuer(link: Link) -> tuple[str, ...]:
            if link.issuer_id is None:
                return (link.hash,)
            key = keys.get(link.issuer_id)
            return key.valid_hashes(now) if key else (holders.as_holder(link.issuer_id),)

        for person in people:
            links = [(person.link, person.roles)] if person.link and person.id in linked else []
            for offer in person.membership_links:
                links += [(offer, offer.roles)] * await self._directory.is_valid(offer, now)
            found += (
                Credential(CredentialKind.LINK, name, person.name, link.hash, find_issuer(link))
                for link, roles in links
                for name in roles
            )
        return found
