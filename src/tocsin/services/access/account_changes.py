"""What every change of an account needs: the caller's rights, links, and audit entries."""

from collections.abc import Callable, Mapping, Sequence

import msgspec

from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.access.keys import secret_hash
from tocsin.domain.access.people import Link, Person, grant_in, may_manage
from tocsin.domain.access.permissions import ALL_NAMESPACES, Grant, Role, without_covered
from tocsin.domain.access.sso_users import User
from tocsin.domain.errors import Conflict, Forbidden
from tocsin.domain.instant import DAY, Millis
from tocsin.services.access.directory import Directory, DirectoryStore
from tocsin.services.access.people_schemas import MembershipIn
from tocsin.services.access.random_secrets import new_token
from tocsin.services.common.scope import AuditedService, CallerScope

INVITATION_LIFETIME: Millis = 7 * DAY


class AccountChanges(AuditedService[DirectoryStore]):
    """Base class for the services that change accounts."""

    def __init__(
        self, *, directory: Directory, now: Callable[[], Millis], new_id: Callable[[], str]
    ) -> None:
        super().__init__(store=directory.store, now=now, new_id=new_id)
        self._directory = directory

    @property
    def _rights(self) -> Grant | User:
        return self._scope.user or self._scope.grant

    def _scope_in(self, namespace: str) -> CallerScope:
        return msgspec.structs.replace(self._scope, grant=grant_in(self._rights, namespace))

    def _read_roles(self, fields: MembershipIn) -> dict[str, Role]:
        namespaces = fields.get("namespaces", [self._scope.namespace])
        return without_covered(dict.fromkeys(namespaces, Role(fields["role"])))

    def _require_may_grant(self, roles: Mapping[str, Role]) -> None:
        if not may_manage(self._rights, roles):
            raise Forbidden(
                "you cannot grant more than you have: this needs an admin of each namespace, "
                "with all actions of the role and no limit to tags"
            )
        key = self._scope.key
        if key is not None and (key.expires_at is not None or key.rate_limit not in {None, "off"}):
            raise Forbidden(
                "an account would escape your key's expiry or rate limit; sign in as an admin, or "
                "use a key without either"
            )

    def _new_link(self, lifetime: Millis) -> tuple[Link, str]:
        token, key, user = new_token(), self._scope.key, self._scope.user
        issuer_id = key.id if key else user.person_id if user else None
        now = self._now()
        expires_at = now + lifetime
        # The caller may hold only the key's old secret, which the link must not outlive.
        if key and key.old_until and key.old_until > now:
            expires_at = min(expires_at, key.old_until)
        return Link(hash=secret_hash(token), expires_at=expires_at, issuer_id=issuer_id), token

    async def _save(self, account: Person, audit: Sequence[AuditEntry]) -> None:
        if not await self._store.replace_account(account, audit=audit):
            raise contention_error(account)

    def _audit(
        self, action: str, person: Person, before: Mapping[str, Role], after: Mapping[str, Role]
    ) -> Sequence[AuditEntry]:
        """Build an entry for each namespace in which the person had or gets a role."""
        return [
            self._scope_in(name).audit_entry(
                action,
                AuditSubject(type="person", id=person.id, name=person.name),
                at=self._now(),
                entry_id=self._new_id(),
                before={"role": before[name].value} if name in before else None,
                after={"role": after[name].value} if name in after else None,
                namespace=name,
            )
            for name in sorted({*before, *after} or {ALL_NAMESPACES})
        ]


def contention_error(person: Person) -> Conflict:
    """Return the error for an account that has changed since it was read."""
    return Conflict(f"{person.name} is being edited concurrently; try again", code="contended")
