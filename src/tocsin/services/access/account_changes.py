"""What every change of an account needs: the caller's rights, links, and audit entries."""

from collections.abc import Callable, Mapping, Sequence

import msgspec

from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.access.keys import secret_hash
from tocsin.domain.access.people import Link, Person, grant_in, may_manage
from tocsin.domain.access.permissions import ALL_NAMESPACES, Grant, Role
from tocsin.domain.access.roles import Roles
from tocsin.domain.access.sso_users import User
from tocsin.domain.errors import Conflict, Forbidden
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Json
from tocsin.services.access.directory import Directory, DirectoryStore
from tocsin.services.access.people_schemas import MembershipIn
from tocsin.services.access.random_secrets import new_token
from tocsin.services.access.role_limits import describe_limits, read_memberships
from tocsin.services.common.scope import AuditedService, CallerScope
from tocsin.services.common.upgrade_guard import require_format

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

    def _read_roles(self, fields: MembershipIn) -> Roles:
        namespaces = fields.get("namespaces", [self._scope.namespace])
        roles = dict.fromkeys(namespaces, Role(fields["role"]))
        return read_memberships(roles, dict.fromkeys(namespaces, fields), Roles())

    async def _require_format(self, roles: Roles) -> None:
        """Refuse limits while a node that does not know them would grant the whole role."""
        for namespace in roles:
            await require_format(self._store, "person", describe_limits(roles.only({namespace})))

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
        self, action: str, person: Person, before: Roles, after: Roles
    ) -> Sequence[AuditEntry]:
        """Build an entry for each namespace in which the person had or gets a role."""
        return [
            self._scope_in(name).audit_entry(
                action,
                AuditSubject(type="person", id=person.id, name=person.name),
                at=self._now(),
                entry_id=self._new_id(),
                before=_describe(before, name),
                after=_describe(after, name),
                namespace=name,
            )
            for name in sorted({*before, *after} or {ALL_NAMESPACES})
        ]


def _describe(roles: Roles, namespace: str) -> Json:
    own = roles.only({namespace})
    return {"role": own[namespace].value, **describe_limits(own)} if own else None


def contention_error(person: Person) -> Conflict:
    """Return the error for an account that has changed since it was read."""
    return Conflict(f"{person.name} is being edited concurrently; try again", code="contended")
