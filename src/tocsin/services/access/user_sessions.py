"""The browser sessions of single sign-on users, for administrators."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Annotated

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.access.audit import AuditSubject
from tocsin.domain.access.keys import ApiKey, KeyStatus, Session
from tocsin.domain.access.permissions import ALL_NAMESPACES
from tocsin.domain.access.sso_users import Identity
from tocsin.domain.instant import Millis
from tocsin.services.common.scope import AuditedService
from tocsin.services.common.validation import STRICT, validate_input
from tocsin.store.port import AccessStore


@with_config(STRICT)
class EndSessionsIn(TypedDict):
    """The user to sign out everywhere."""

    user: Annotated[
        str,
        Field(min_length=1, max_length=255, description="The name, in any letter case, or `sub`."),
    ]


@dataclass(frozen=True, kw_only=True, slots=True)
class EndedSessions:
    """The result of signing a user out."""

    count: int
    keys: Sequence[ApiKey]
    """The active API keys that the user created, which stay valid."""


class UserSessionService(AuditedService[AccessStore]):
    """Lists and ends sessions. The ``forget`` callback clears this node's session cache."""

    def __init__(
        self,
        *,
        store: AccessStore,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        forget: Callable[[], None],
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._forget = forget

    async def list(self) -> Sequence[tuple[Identity, Session]]:
        """Return the open sessions with their users, oldest first."""
        sessions = await self._store.list_user_sessions(self._now())
        return [(Identity.decode(one.identity or ""), one) for one in sessions]

    async def end(self, data: object) -> EndedSessions:
        """End all sessions of a user, who may have none."""
        user = validate_input(EndSessionsIn, data)["user"]
        count, names = 0, {user.casefold()}
        for identity, session in await self.list():
            if user == identity.subject or user.casefold() == identity.name.casefold():
                subject = AuditSubject(type="session", id=session.audit_id, name=identity.name)
                entry = self._new_audit_entry("session.revoke", subject, namespace=ALL_NAMESPACES)
                count += await self._store.delete_session(session.hash, audit=[entry])
                names.add(identity.name.casefold())
        self._forget()
        keys = [
            key
            for key in await self._store.list_keys()
            if key.created_by.casefold() in names and key.status(self._now()) is KeyStatus.ACTIVE
        ]
        return EndedSessions(count=count, keys=keys)
