"""Listing and revoking the credentials that somebody holds beyond their remaining roles."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import chain
from typing import NamedTuple, assert_never

import msgspec

from tocsin.domain.access import holders
from tocsin.domain.access.credentials import Credential, CredentialKind
from tocsin.domain.access.holders import Departure
from tocsin.domain.access.keys import ApiKey
from tocsin.domain.access.people import Link, administers, keys_made_by
from tocsin.domain.errors import Conflict, Forbidden, NotFound
from tocsin.domain.instant import Millis
from tocsin.services.access.account_changes import AccountChanges
from tocsin.services.access.directory import Directory
from tocsin.services.access.keys import KeyService
from tocsin.services.access.left_credentials import Notice, NoticeStore, add_notices
from tocsin.services.hooks.service import HookService
from tocsin.services.runners.enrolment import EnrolmentService
from tocsin.services.runners.registry import RunnerService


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
        store: NoticeStore,
        directory: Directory,
        keys: KeyService,
        runners: RunnerService,
        enrolment: EnrolmentService,
        hooks: HookService,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
    ) -> None:
        super().__init__(directory=directory, now=now, new_id=new_id)
        self._inventory = store
        self._keys, self._runners, self._enrolment, self._hooks = keys, runners, enrolment, hooks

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
            key = keys.get(credential.id) if credential.kind is CredentialKind.KEY else None
            if departure.keeps(holders.find_rights(credential, key)):
                continue
            traced = {value: holders.trace_holders(value, records) for value in credential.hashes}
            seen = tuple(value for value, found in traced.items() if found & own)
            narrowed = credential._replace(hashes=seen or credential.hashes)
            holding = Holding(narrowed, holders.describe_revocation(narrowed, key))
            is_visible = administers(self._rights, credential.namespace)
            if seen:
                (review.held if is_visible else review.elsewhere).append(holding)
            elif is_visible and not all(map(holders.is_known, chain(*traced.values()))):
                review.unknown.append(holding)
        return review

    async def settle(self, departure: Departure, before: Review, *, revoke: bool) -> Review:
        """After a departure, notify the other admins, and revoke what the caller may if asked.

        ``before`` is its preview, which has the links that the departure itself has ended.
        """
        review = after = await self.review(departure)
        hidden = (value for credential, _ in review.elsewhere for value in credential.hashes)
        await add_notices(
            self._inventory, {Notice(value, departure.person.name) for value in hidden}
        )
        if revoke:
            for credential, _ in review.held:
                with suppress(Forbidden, Conflict, NotFound):
                    await self._revoke(credential)
            # Whatever could not be revoked, or was made in the meantime, is still listed as held.
            after = await self.review(departure)
        valid = dict(after.held)
        earlier = map(Holding._make, dict(before.held + review.held).items())
        after.revoked = [holding for holding in earlier if holding.credential not in valid]
        return after

    async def _revoke(self, credential: Credential) -> None:
        kind, namespace, _, ref, hashes = credential
        scope = msgspec.structs.replace(self._scope_in(namespace), namespace=namespace)
        match kind:
            case CredentialKind.KEY:
                await self._keys.with_scope(scope).end_secrets(ref, hashes)
            case CredentialKind.RUNNER:
                await self._runners.with_scope(scope).rotate(ref, is_shown=False)
            case CredentialKind.ENROLMENT_TOKEN:
                await self._enrolment.with_scope(scope).revoke(ref)
            case CredentialKind.TRIGGER_URL:
                await self._hooks.with_scope(scope).delete(ref)
            case CredentialKind.LINK | CredentialKind.PERSON | CredentialKind.SESSION:
                pass  # These end with the role or key on which they rest.
            case _:
                assert_never(kind)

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
