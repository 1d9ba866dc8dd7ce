"""The browser sessions of people, for administrators."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Annotated

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.access.audit import AuditSubject
from tocsin.domain.access.keys import ApiKey, KeyStatus, Session
from tocsin.domain.access.people import keys_made_by
from tocsin.domain.access.permissions import ALL_NAMESPACES
from tocsin.domain.access.sso_users import Identity
from tocsin.domain.instant import Millis
from tocsin.services.access.directory import Directory
from tocsin.services.common.scope import AuditedService
from tocsin.services.common.validation import STRICT, validate_input
from tocsin.store.port import AccessStore


@with_config(STRICT)
class EndSessionsIn(TypedDict):
    """The user to sign out everywhere."""

    user: Annotated[
        str,
        Field(min_length=1, max_length=255, description="A name or address in any case, or `sub`."),
    ]


@dataclass(frozen=True, kw_only=True, slots=True)
class EndedSessions:
    """The result of signing a user out."""

    is_known: bool
    count: int
    keys: Sequence[ApiKey]
    """The active API keys that the user created, which stay valid."""


class UserSessionService(AuditedService[AccessStore]):
    """Lists and ends sessions. The ``forget`` callback clears this node's session cache."""

    def __init__(
        self,
        *,
        directory: Directory,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        forget: Callable[[], None],
    ) -> None:
        super().__init__(store=directory.store, now=now, new_id=new_id)
        self._directory = directory
        self._forget = forget

    async def list(self) -> Sequence[tuple[Identity, Session]]:
        """Return the open sessions with their users, oldest first."""
        sessions = await self._store.list_user_sessions(self._now())
        return [(Identity.decode(session.identity or ""), session) for session in sessions]

    async def end(self, data: object) -> EndedSessions:
        """End all sessions of everybody who is known by a name or address."""
        user = validate_input(EndSessionsIn, data)["user"]
        now, count = self._now(), 0
        found = [entry for entry in await self._directory.list(now) if entry.is_known_as(user)]
        for entry in found:
            for session in entry.sessions:
                subject = AuditSubject(type="session", id=session.audit_id, name=entry.person.name)
                audit = self._new_audit_entry("session.revoke", subject, namespace=ALL_NAMESPACES)
                if await self._store.delete_session(session.hash, audit=[audit]):
                    count += 1
        self._forget()
        every = await self._store.list_keys()
        identities = [identity for entry in found for identity in entry.identities]
        made = {key.id for key in keys_made_by(identities, every)}
        keys = [
            key
            for key in every
            # The creator may have been removed, or have sent only JWTs.
            if (key.id in made or key.created_by.casefold() == user.casefold())
            and key.status(now) is KeyStatus.ACTIVE
        ]
        return EndedSessions(is_known=bool(found), count=count, keys=keys)
