"""Audit log entries."""

from dataclasses import replace

from tocsin.domain.instant import Millis
from tocsin.domain.value import Json, Value


class JsonText(str):
    """A value that is already serialized as JSON."""

    __slots__ = ()


class Actor(Value, frozen=True, kw_only=True):
    """The author of an audited action."""

    type: str
    """``key``, ``user``, ``runner``, ``enrolment_token``, ``hook``, ``system`` (Tocsin itself)
    or ``anonymous`` (authentication is off)."""
    id: str | None = None
    name: str = ""


SYSTEM = Actor(type="system", name="tocsin")
ANONYMOUS = Actor(type="anonymous", name="anonymous")


class AuditSubject(Value, frozen=True, kw_only=True):
    """The object of an audited action."""

    type: str
    """``job``, ``jobs`` (a batch), ``execution``, ``key``, ``session``, ``secret``, ``signing``,
    ``person``, ``audit`` (the log itself) or ``node``."""
    id: str | None = None
    name: str = ""


class Disclosure(Value, frozen=True, kw_only=True):
    """The record of who was shown the value of a credential; see ``holders.py``."""

    hash: str
    shown_to: tuple[str, ...]


class AuditEntry(Value, frozen=True, kw_only=True):
    """An immutable audit log entry."""

    id: str
    """A UUIDv7, so that entries sort by time."""
    at: Millis
    actor: Actor
    action: str
    """The kind of subject and what was done to it: ``job.create``, ``key.revoke``."""
    subject: AuditSubject
    namespace: str
    """The request's namespace, which the store requires of the subject; ``*`` for global keys."""
    address: str | None = None
    """Where the request came from."""
    before: Json = None
    """The previous value, if any, with secrets masked."""
    after: Json = None
    disclosure: Disclosure | None = None
    """Stored in the same transaction, but apart from the log, whose entries expire."""

    @property
    def note(self) -> str | None:
        """Why the actor did it, in their words."""
        note = self.after.get("note") if isinstance(self.after, dict) else None
        return note if isinstance(note, str) else None

    def with_count(self, count: int) -> AuditEntry:
        """Return a copy with the number of affected items added to the ``before`` data."""
        before = self.before if isinstance(self.before, dict) else {}
        return replace(self, before={**before, "count": count})
