"""Applying the roles that the provider reports at a sign-in to what a person had before."""

from dataclasses import replace

import msgspec

from tocsin.domain.access.people import person_id
from tocsin.domain.access.permissions import Grant, Role
from tocsin.domain.access.roles import is_demotion, list_changed
from tocsin.domain.access.sso_users import Identity
from tocsin.services.access.credential_review import CredentialReviewService
from tocsin.services.access.directory import DirectoryEntry, departure_of
from tocsin.services.common.scope import CallerScope

_NO_ADMIN = CallerScope(grant=Grant(role=Role.VIEWER))
"""No admin sees the review of a sign-in, so every namespace that it concerns is warned."""


class SsoRoleChanges(CredentialReviewService):
    """Treats a sign-in that lowers somebody's roles as a demotion."""

    async def apply(self, identity: Identity, *, is_partial: bool = False) -> Identity:
        """Apply a sign-in, even one without a role; return the identity with its past roles.

        If the provider has left claims out, the person keeps what those had shown before.
        """
        entries = await self._directory.list(self._now())
        old = next((entry for entry in entries if entry.person.id == person_id(identity)), None)
        past = old.person.identity.having_had(old.roles).past_roles if old else frozenset()
        if old and is_partial:
            conditions = identity.conditions | old.person.identity.conditions
            identity = msgspec.structs.replace(identity, conditions=conditions)
        roles = self._directory.roles_of(identity)
        identity = msgspec.structs.replace(identity, past_roles=past).having_had(roles)
        if old is None:
            return identity
        earlier = () if is_partial else map(self._directory.roles_of, old.identities)
        if any(is_demotion(granted, roles) for granted in earlier):
            await self._demote(old, identity)
        await self.withdraw_warnings(replace(old.person, identity=identity))
        return identity

    async def _demote(self, old: DirectoryEntry, identity: Identity) -> None:
        person, roles = replace(old.person, identity=identity), self._directory.roles_of(identity)
        # The warning comes first. If the node fails after it, the next sign-in repeats both steps.
        departure = replace(departure_of([old], roles), name=person.name)
        await self.with_scope(_NO_ADMIN).warn(departure)

        def restrict(earlier: Identity) -> Identity:
            if not is_demotion(self._directory.roles_of(earlier), roles):
                return earlier
            # An earlier session must not gain a role, which may depend on how this one signed in.
            conditions = earlier.conditions & identity.conditions
            return msgspec.structs.replace(earlier, conditions=conditions)

        changed = list_changed(old.roles, roles)
        audit = self._audit("person.update", person, old.roles.only(changed), roles.only(changed))
        await self._directory.demote_user(person, old.sessions, restrict, audit)
