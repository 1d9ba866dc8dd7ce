"""Adding an existing account to another team, through a link that its owner opens."""

from dataclasses import asdict, replace

import msgspec

from tocsin.domain.access.keys import secret_hash
from tocsin.domain.access.people import MembershipLink, Person, normalize_email
from tocsin.domain.access.roles import Roles, list_changed
from tocsin.domain.errors import Conflict, NotFound
from tocsin.services.access.account_changes import INVITATION_LIFETIME
from tocsin.services.access.credential_review import CredentialReviewService
from tocsin.services.access.people_schemas import MembershipIn, MembershipLinkIn
from tocsin.services.common.validation import validate_input

MAX_LINKS = 50
"""Unused membership links of one account. A further one replaces the oldest."""


class MembershipService(CredentialReviewService):
    """Offers memberships, and starts those that are accepted."""

    async def offer(self, ref: str, data: object) -> tuple[MembershipLink, str]:
        """Create a link for an account of any team; return the link and its token."""
        roles = self._read_roles(validate_input(MembershipIn, data))
        self._require_may_grant(roles)
        await self._require_format(roles)
        store = self._store
        account = await store.find_account(normalize_email(ref)) or await store.get_person(ref)
        if account is None or not account.is_account:
            raise NotFound(f"there is no account {ref!r}; `tocsin people invite` creates one")
        plain, token = self._new_link(INVITATION_LIFETIME)
        link = MembershipLink(**asdict(plain), roles=roles)
        links = (*account.without_offers_in(roles).membership_links, link)[-MAX_LINKS:]
        audit = self._audit("person.offer", account, Roles(), roles)
        await self._save(replace(account, membership_links=links), audit)
        return link, token

    async def check_link(self, data: object) -> Roles:
        """Return the roles of a link without using it up; raises ``NotFound``."""
        hashed = secret_hash(validate_input(MembershipLinkIn, data)["token"])
        for account in await self._store.list_people():
            if link := await self._find_link(account, hashed):
                return link.roles
        raise NotFound("this link was used or is no longer valid; ask its sender for a new one")

    async def accept(self, data: object) -> Roles:
        """Give the caller's own account the roles of a link, and return those."""
        hashed = secret_hash(validate_input(MembershipLinkIn, data)["token"])
        user = self._scope.user
        old = await self._store.get_person(user.subject) if user and user.is_account else None
        if old is None:
            message = "sign in with the password of the account for which this link was made"
            raise Conflict(message, code="no_password")
        if (link := await self._find_link(old, hashed)) is None:
            raise NotFound(
                f"this link was used, is no longer valid, or is not for {old.name}; ask its sender "
                "for a new one"
            )
        account = old.with_roles(joined := old.roles.joined(link.roles))
        before = old.roles.only(list_changed(old.roles, account.roles))
        member = self.with_scope(msgspec.structs.replace(self._scope, user=account.user))
        await self._save(account, member._audit("person.join", account, before, joined))
        await self.withdraw_warnings(account)
        return link.roles

    async def _find_link(self, account: Person, hashed: str) -> MembershipLink | None:
        link = next((link for link in account.membership_links if link.hash == hashed), None)
        return link if link and await self._directory.is_valid(link, self._now()) else None
