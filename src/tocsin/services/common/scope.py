"""The caller's scope in a service: namespace, visible jobs, and the actor for the audit log."""

from collections.abc import Callable, Iterable
from typing import Self

from msgspec.structs import replace

from tocsin.domain.access.audit import SYSTEM, Actor, AuditEntry, AuditSubject, Disclosure
from tocsin.domain.access.holders import as_holder
from tocsin.domain.access.keys import ApiKey
from tocsin.domain.access.permissions import DEFAULT_NAMESPACE, UNLIMITED, Action, Grant, Role
from tocsin.domain.access.sso_users import User
from tocsin.domain.errors import Forbidden
from tocsin.domain.executions.model import Execution
from tocsin.domain.executions.value_masks import build_value_mask, hide_values
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.lifecycle import JobView
from tocsin.domain.jobs.model import Job, Json
from tocsin.domain.secrets.typed_credentials import mask_target
from tocsin.domain.secrets.value_masking import Mask
from tocsin.domain.targets.base import Target
from tocsin.domain.value import Value
from tocsin.store.port import AuditStore
from tocsin.store.port.access import ActionQuery

MAX_PAUSE_ENTRIES = 20
"""How many repetitions of a pause are searched for a note."""


class CallerScope(Value, frozen=True, kw_only=True):
    """A caller's namespace, permissions and identity. The default is the server itself."""

    namespace: str = DEFAULT_NAMESPACE
    grant: Grant = UNLIMITED
    """The caller's permissions."""
    actor: Actor = SYSTEM
    address: str | None = None
    key: ApiKey | None = None
    """The caller's key; ``None`` for a user, and without authentication."""
    user: User | None = None
    token_hash: str | None = None
    """That of the enrolment token with which a host calls."""
    note: str | None = None
    """Why the caller acts; it is added to the audit entries of their actions."""
    planned_jobs: frozenset[str] = frozenset()
    """The names of the jobs that the request is certain to save, which ``on_failure`` may name."""

    @property
    def any_tags(self) -> tuple[str, ...] | None:
        """The caller sees only jobs with at least one of these tags; ``None`` means all jobs."""
        return None if self.grant.tags is None else tuple(sorted(self.grant.tags))

    @property
    def sees_all_jobs(self) -> bool:
        """Whether all jobs of the namespace are visible."""
        return self.grant.tags is None

    @property
    def runner(self) -> str | None:
        """The caller's name if it is a runner, which maintains the jobs that it defines."""
        return self.actor.name if self.actor.type == "runner" else None

    def can_see(self, job: Job) -> bool:
        """Whether the caller can see a job."""
        return job.namespace == self.namespace and self.grant.allows_tags(job.spec.tags)

    def mask(self, job: Job) -> Job:
        """Return a job as the caller may read it: without typed credentials, unless it may edit."""
        if self.grant.allows(Action.DEFINE):
            return job
        target = job.spec.target
        masked = target.from_json(mask_target(target.to_json()))
        return replace(job, spec=replace(job.spec, target=masked))

    def mask_run(self, run: Execution) -> Execution:
        """Likewise, return a run without the outputs and inherited values that are credentials."""
        return run if self.grant.allows(Action.DEFINE) else hide_values(run)

    def mask_log(self, run: Execution) -> Mask:
        """Return the mask that hides the same values in a run's log."""
        is_hidden = not self.grant.allows(Action.DEFINE)
        return build_value_mask(run.context, *run.attempts) if is_hidden else Mask(())

    def as_shown(self, view: JobView) -> JobView:
        """Apply ``mask`` to a view."""
        return view if (job := self.mask(view.job)) is view.job else replace(view, job=job)

    def require_tag(self, tags: Iterable[str]) -> None:
        """Raise ``Forbidden`` if the caller could not see a job with these tags."""
        if not self.grant.allows_tags(tags):
            raise Forbidden(
                "this key is limited to jobs that carry one of the tags "
                f"{', '.join(self.any_tags or ()) or '(none)'}; give the job one of them"
            )

    def require_target(self, target: Target) -> None:
        """Raise ``Forbidden`` if the caller may not manage jobs that have this target."""
        if (action := target.required_action) is not None and not self.grant.allows(action):
            raise Forbidden(
                f"creating, changing or deleting a {target.kind} job needs the permission "
                f"{action}; use an admin, or an editor key whose actions include {action}"
            )

    def for_draft(self) -> CallerScope:
        """Return the scope that writes a draft: for a caller who may not define, an admin's."""
        if self.grant.allows(Action.DEFINE):
            return self
        grant = Grant(role=Role.ADMIN, namespace=self.grant.namespace, tags=self.grant.tags)
        return replace(self, grant=grant)

    def disclosing(self, hashed: str, entry: AuditEntry) -> AuditEntry:
        """Have an entry record that the caller is shown the secret with this hash."""
        shown_to: tuple[str, ...] = (self.token_hash,) if self.token_hash else ()
        if self.user is not None:
            shown_to = (as_holder(self.user.subject),)
        elif self.key is not None:
            shown_to = self.key.valid_hashes(entry.at)
        return replace(entry, disclosure=Disclosure(hash=hashed, shown_to=shown_to))

    def audit_entry(
        self,
        action: str,
        subject: AuditSubject,
        *,
        at: Millis,
        entry_id: str,
        before: Json = None,
        after: Json = None,
        namespace: str | None = None,
    ) -> AuditEntry:
        """Build an audit entry for an action of the caller.

        ``namespace`` applies only if the caller has access to it, so that the store refuses the
        change otherwise.
        """
        if namespace is None or not self.grant.allows_namespace(namespace):
            namespace = self.namespace
        if self.note is not None:
            after = {**(after if isinstance(after, dict) else {}), "note": self.note}
        return AuditEntry(
            id=entry_id,
            at=at,
            actor=self.actor,
            action=action,
            subject=subject,
            namespace=namespace,
            address=self.address,
            before=before,
            after=after,
        )


class ScopedService:
    """Base class for services that can be cheaply bound to a caller's namespace and permissions."""

    _scope: CallerScope = CallerScope()

    def with_scope(self, scope: CallerScope) -> Self:
        """Return a copy of the service that uses a caller's namespace and permissions."""
        bound = object.__new__(type(self))
        bound.__dict__.update(self.__dict__)
        bound._scope = scope
        return bound

    def with_note(self, note: str | None) -> Self:
        """Return a copy of the service that records why the caller acts."""
        return self.with_scope(replace(self._scope, note=(note or "").strip() or None))


class AuditedService[StoreT: AuditStore](ScopedService):
    """Base class for services that record their changes in the audit log."""

    def __init__(
        self, *, store: StoreT, now: Callable[[], Millis], new_id: Callable[[], str]
    ) -> None:
        self._store = store
        self._now = now
        self._new_id = new_id

    async def _record_note(self, action: str, subject: AuditSubject) -> None:
        """Store the caller's note, if there is one, for an action that changed nothing."""
        if self._scope.note is not None:
            await self._store.add_audit([self._new_audit_entry(action, subject)])

    async def _find_pause(self, subject_type: str, key: str) -> AuditEntry | None:
        """Return the audit entry that explains the current pause of a job, monitor or pool.

        If the pause was repeated, that is the last one with a note, or else the first.
        """
        pause = f"{subject_type}.pause"
        query = ActionQuery(
            namespace=self._scope.namespace,
            subject_type=subject_type,
            subjects=[key],
            actions=(pause, f"{subject_type}.resume"),
            limit=MAX_PAUSE_ENTRIES,
        )
        found = None
        for entry in await self._store.list_actions(query):
            if entry.action != pause:
                break
            found = entry
            # A pause can end without an entry, but each begins with a change of status.
            if entry.note or (isinstance(entry.before, dict) and "status" in entry.before):
                break
        return found

    def _new_audit_entry(
        self,
        action: str,
        subject: AuditSubject,
        before: Json = None,
        after: Json = None,
        *,
        namespace: str | None = None,
    ) -> AuditEntry:
        return self._scope.audit_entry(
            action,
            subject,
            at=self._now(),
            entry_id=self._new_id(),
            before=before,
            after=after,
            namespace=namespace,
        )
