"""Finding the credentials that somebody holds beyond their roles, and warning of them."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import chain
from typing import NamedTuple

from tocsin.domain.access import holders
from tocsin.domain.access.credentials import Credential, CredentialKind
from tocsin.domain.access.holders import Departure
from tocsin.domain.access.keys import ApiKey
from tocsin.domain.access.people import Link, Person, administers, keys_made_by
from tocsin.domain.access.permissions import Action
from tocsin.services.access.account_changes import AccountChanges
from tocsin.services.access.directory import departure_of
from tocsin.services.access.left_credentials import Notice, load_notices, update_notices


class Holding(NamedTuple):
    """A credential, and what stops working if it is revoked."""

    credential: Credential
    effect: str


@dataclass(kw_only=True, slots=True)
class Review:
    """The credentials that give more than a person's remaining roles."""

    known: list[Holding] = field(default_factory=list)
    revoked: list[Holding] = field(default_factory=list)
    unknown: list[Holding] = field(default_factory=list)
    """Nothing records who has these."""
    elsewhere: list[Holding] = field(default_factory=list)
    """Those in namespaces that the caller cannot see, who may learn only their number."""
    justified: set[str] = field(default_factory=set)
    """The hashes of the values that they hold within their remaining roles."""
    consider: list[str] = field(default_factory=list)
    """What else they may know or control."""


class CredentialReviewService(AccountChanges):
    """Accounts for the credentials of a person who is removed or demoted."""

    async def review(self, departure: Departure) -> Review:
        """List the credentials that work now, and change nothing."""
        now, actions = self._now(), departure.find_past_actions(self._rights)
        review = Review(
            consider=[kind for kind, need in holders.KINDS_TO_CONSIDER.items() if need in actions]
        )
        could_see_any = bool(actions - {Action.READ})
        keys = {key.id: key for key in await self._store.list_keys()}
        stored = [found for found in await self._store.list_credentials(now) if found.hashes]
        stored += await self._list_links(keys)
        records = await self._store.load_holders(
            {value for found in stored for value in found.hashes}
        )
        own = departure.holders
        # A key from before these records names at least its creator.
        for made in keys_made_by(departure.identities, [*keys.values()]):
            own.update(made.valid_hashes(now))
        for credential in stored:
            key = keys.get(credential.id) if credential.kind is CredentialKind.KEY else None
            traced = {value: holders.trace_holders(value, records) for value in credential.hashes}
            seen = tuple(value for value, found in traced.items() if found & own)
            if departure.roles.includes(holders.find_rights(credential, key)):
                review.justified.update(seen)
                continue
            narrowed = credential._replace(hashes=seen or credential.hashes)
            holding = Holding(narrowed, holders.describe_revocation(narrowed, key))
            is_visible = administers(self._rights, credential.namespace)
            is_traced = all(map(holders.is_known, chain(*traced.values())))
            if seen:
                (review.known if is_visible else review.elsewhere).append(holding)
            elif is_visible and could_see_any and not is_traced:
                review.unknown.append(holding)
        return review

    async def warn(self, departure: Departure) -> Review:
        """Review a departure, and warn the namespaces of which the caller is not an admin."""
        review = await self.review(departure)
        hidden = (value for credential, _ in review.elsewhere for value in credential.hashes)
        await update_notices(self._store, add={Notice(value, departure.name) for value in hidden})
        return review

    async def withdraw_warnings(self, person: Person) -> None:
        """End the warnings about the credentials that a person's roles justify again."""
        notices = await load_notices(self._store)
        if own := {notice for notice in notices if notice.person == person.name}:
            entry = self._directory.entry_of(person)
            review = await self.review(departure_of([entry], entry.roles))
            outdated = {notice for notice in own if notice.hash in review.justified}
            await update_notices(self._store, remove=outdated)

    async def _list_links(self, keys: Mapping[str, ApiKey]) -> list[Credential]:
        """List the links that work, once for each namespace, with their issuer as the value."""
        now, people = self._now(), await self._store.list_people()
        links = [(person.name, person.link, person.roles) for person in people if person.link]
        for person in people:
            links += ((person.name, offer, offer.roles) for offer in person.membership_links)
        by_hash = {link.hash: (link, roles) for _, link, roles in links}
        valid = await self._directory.find_valid(by_hash, now)

        def find_issuer(link: Link) -> tuple[str, ...]:
            if link.issuer_id is None:
                return (link.hash,)
            key = keys.get(link.issuer_id)
            return key.valid_hashes(now) if key else (holders.as_holder(link.issuer_id),)

        return [
            Credential(CredentialKind.LINK, namespace, name, link.hash, find_issuer(link))
            for name, link, roles in links
            if link.hash in valid
            for namespace in roles
        ]
