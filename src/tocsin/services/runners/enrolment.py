"""Enrolment tokens, with which hosts register themselves as runners for a short time."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Annotated, Any, Protocol

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.access.audit import Actor, AuditSubject
from tocsin.domain.access.keys import secret_hash
from tocsin.domain.errors import CapacityExceeded, InvalidInput, NotFound
from tocsin.domain.instant import DAY, HOUR, MINUTE, Millis, format_instant
from tocsin.domain.runners.model import LABEL, LABEL_RULE, Runner
from tocsin.domain.runners.warnings import wanted_command
from tocsin.services.access.random_secrets import new_key_secret
from tocsin.services.common.durations import require_duration
from tocsin.services.common.schemas import Duration
from tocsin.services.common.scope import AuditedService, CallerScope
from tocsin.services.common.upgrade_guard import require_format
from tocsin.services.common.validation import STRICT, validate_input
from tocsin.services.runners.registry import (
    AllowSchedules,
    Labels,
    RunnerService,
    read_labels,
    require_right_to_allow,
)
from tocsin.store.port import (
    AuditStore,
    DocumentStore,
    JobQuery,
    JobStore,
    NodeReader,
    RunnerReader,
)
from tocsin.store.port.documents import Document, DocumentKind

DEFAULT_LIFETIME: Millis = HOUR
MAX_LIFETIME: Millis = 7 * DAY
MAX_TOKENS = 100
"""Unexpired tokens per namespace."""

_KIND = DocumentKind.ENROLMENT_TOKEN


class _Store(AuditStore, DocumentStore, JobStore, NodeReader, RunnerReader, Protocol): ...


@with_config(STRICT)
class EnrolmentTokenIn(TypedDict, total=False):
    """What the runners that enrol with a token get."""

    labels: Labels | None
    allow_schedules: AllowSchedules | None
    expires_in: Annotated[Duration, Field(description="From 1m to 7d; by default 1h.")]


@dataclass(frozen=True, kw_only=True, slots=True)
class EnrolmentToken:
    """A stored token. Only the hash of its secret is kept."""

    id: str
    namespace: str
    created_at: Millis
    expires_at: Millis
    labels: Sequence[str]
    allow_schedules: bool
    hash: str


class EnrolmentService(AuditedService[_Store]):
    """Creates and revokes enrolment tokens, and registers the hosts that present one."""

    def __init__(
        self,
        *,
        store: _Store,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        runners: RunnerService,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._runners = runners

    async def all(self) -> list[EnrolmentToken]:
        """List the namespace's unexpired tokens, oldest first."""
        tokens = await self._load(self._scope.namespace)
        return [token for token in tokens if token.expires_at > self._now()]

    async def create(self, data: object) -> tuple[EnrolmentToken, str]:
        """Store a token, and return it with its secret. Expired tokens are deleted."""
        fields, now = validate_input(EnrolmentTokenIn, data), self._now()
        lifetime = DEFAULT_LIFETIME
        if fields.get("expires_in") is not None:
            lifetime = require_duration(fields["expires_in"], "expires_in", MINUTE, MAX_LIFETIME)
        granted: dict[str, Any] = {
            "labels": list(read_labels(fields.get("labels") or ())),
            "allow_schedules": bool(fields.get("allow_schedules")),
        }
        require_right_to_allow(self._scope, granted)
        await require_format(self._store, "runner", granted)
        tokens = await self._load(self._scope.namespace)
        expired = [token for token in tokens if token.expires_at <= now]
        if len(tokens) - len(expired) >= MAX_TOKENS:
            message = f"the namespace has {MAX_TOKENS} enrolment tokens, which is the limit"
            raise CapacityExceeded(f"{message}; revoke some", limit="enrolment_tokens")
        for token in expired:
            await self._store.delete_document(_KIND, token.namespace, token.id)
        secret = new_key_secret("enrol")[0]
        document = Document(
            kind=_KIND,
            namespace=self._scope.namespace,
            name=self._new_id(),
            created_at=now,
            updated_at=now,
            data={**granted, "expires_at": now + lifetime, "hash": secret_hash(secret)},
        )
        after = {**granted, "expires_at": format_instant(now + lifetime)}
        entry = self._new_audit_entry(f"{_KIND}.create", _subject(document.name), None, after)
        entry = self._scope.disclosing(secret_hash(secret), entry)
        await self._store.put_document(document, if_version=None, audit=[entry])
        return _read_token(document), secret

    async def revoke(self, token_id: str) -> None:
        """Delete a token; raises ``NotFound``. The runners that enrolled with it stay."""
        audit = [self._new_audit_entry(f"{_KIND}.revoke", _subject(token_id))]
        if not await self._store.delete_document(
            _KIND, self._scope.namespace, token_id, audit=audit
        ):
            raise NotFound(f"there is no enrolment token {token_id[:100]!r}")

    async def authenticate(self, secret: str) -> EnrolmentToken | None:
        """Return the unexpired token with this secret, from any namespace."""
        wanted = secret_hash(secret)
        found = (token for token in await self._load(None) if token.hash == wanted)
        return next((token for token in found if token.expires_at > self._now()), None)

    async def enrol(
        self, token: EnrolmentToken, name: str, key: str, *, address: str | None
    ) -> Runner:
        """Register a runner with the key that its host made; raises ``InvalidInput``."""
        for repeated in (await self._store.find_runners([secret_hash(key)])).values():
            return repeated
        other = "pass another --name"
        if not LABEL.fullmatch(name):
            raise InvalidInput.of("name", f"a name must {LABEL_RULE}; {other}", "pattern")
        runners = await self._store.list_runners(token.namespace)
        if any(runner.name == name for runner in runners):
            message = (
                f"the runner {name} already exists; {other}, or if this host replaces it, pass "
                f"the key from 'tocsin runners rotate {name}' as --token"
            )
            raise InvalidInput.of("name", message, "name_taken")
        # A name counts as a label, so it would give the host more than the token does.
        holders: list[Runner | EnrolmentToken] = [*runners, *await self._load(token.namespace)]
        if any(name in holder.labels for holder in holders):
            raise InvalidInput.of("name", f"{name} is in use as a label; {other}", "name_taken")
        if await self._is_selected(token.namespace, name):
            message = (
                f"a job already selects {name}, and a token gives only its own labels; {other}, "
                f"or pass the key from 'tocsin runners add {name}' as --token"
            )
            raise InvalidInput.of("name", message, "name_taken")
        actor = Actor(type=_KIND.value, id=token.id, name="enrolment token")
        scope = CallerScope(
            namespace=token.namespace, actor=actor, address=address, token_hash=token.hash
        )
        fields = {"labels": list(token.labels), "allow_schedules": token.allow_schedules}
        return (await self._runners.with_scope(scope).add({"name": name, **fields}, key=key)).runner

    async def _is_selected(self, namespace: str, label: str) -> bool:
        """Whether a runner with this label could get the runs and secrets of an existing job."""
        query = JobQuery(namespace=namespace, runner=label, now=self._now())
        while True:
            page = await self._store.list_jobs(query)
            targets = (wanted_command(view.job) for view in page.items)
            if any(label in target.runner for target in targets if target):
                return True
            if page.next is None:
                return False
            query = replace(query, cursor=page.next)

    async def _load(self, namespace: str | None) -> list[EnrolmentToken]:
        return list(map(_read_token, await self._store.list_documents(namespace, _KIND)))


def _read_token(document: Document) -> EnrolmentToken:
    data: Any = document.data
    return EnrolmentToken(
        id=document.name,
        namespace=document.namespace,
        created_at=document.created_at,
        expires_at=data["expires_at"],
        labels=data["labels"],
        allow_schedules=data["allow_schedules"],
        hash=data["hash"],
    )


def _subject(token_id: str) -> AuditSubject:
    return AuditSubject(type=_KIND.value, id=token_id)
