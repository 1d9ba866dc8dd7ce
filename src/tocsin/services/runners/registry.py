"""Registration of runners and management of their keys."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Annotated, Any, Protocol, Required

from msgspec.structs import replace
from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.access.audit import AuditEntry, AuditSubject, Disclosure
from tocsin.domain.access.holders import NOBODY
from tocsin.domain.access.keys import secret_hash
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import (
    CapacityExceeded,
    Conflict,
    FieldProblem,
    Forbidden,
    InvalidInput,
    NotFound,
)
from tocsin.domain.instant import Millis
from tocsin.domain.runners.model import LABEL, LABEL_RULE, MAX_LABELS, Instances, Runner
from tocsin.services.access.random_secrets import new_runner_key
from tocsin.services.common.if_match import MAX_ATTEMPTS, VersionCondition, require_version
from tocsin.services.common.scope import AuditedService, CallerScope
from tocsin.services.common.upgrade_guard import require_format
from tocsin.services.common.validation import STRICT, validate_input
from tocsin.services.runners.schedules import ScheduleService
from tocsin.services.runners.visibility import filter_visible_runners
from tocsin.store.port import AuditStore, JobStore, NodeReader, RunnerStore

MAX_RUNNERS = 10_000
"""Per namespace; the list is not paginated."""

Labels = Annotated[
    list[Annotated[str, Field(max_length=100)]],
    Field(max_length=MAX_LABELS, description="Jobs select runners by these, or by name."),
]
AllowSchedules = Annotated[
    bool, Field(description="Whether the schedules in the runner's file become jobs.")
]


class _Store(AuditStore, JobStore, NodeReader, RunnerStore, Protocol): ...


@with_config(STRICT)
class RunnerIn(TypedDict, total=False):
    """A runner to register."""

    name: Required[Annotated[str, Field(pattern=f"^{LABEL.pattern}$")]]
    labels: Labels | None
    allow_schedules: AllowSchedules | None


@with_config(STRICT)
class RunnerChangeIn(TypedDict, total=False):
    """The fields of a runner to change."""

    labels: Labels
    allow_schedules: AllowSchedules


@dataclass(frozen=True, kw_only=True, slots=True)
class RunnerWithKey:
    """A runner with its key, which is shown only once."""

    runner: Runner
    key: str


class RunnerService(AuditedService[_Store]):
    """Manages runners, and calls ``changed`` when one is added, changed or removed."""

    def __init__(
        self,
        *,
        store: _Store,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        changed: Callable[[Runner], None],
        removed: Callable[[Runner], Awaitable[None]],
        drained: Callable[[Runner], Awaitable[None]],
        schedules: ScheduleService,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._changed = changed
        self._removed = removed
        self._drained = drained
        self._schedules = schedules

    async def all(self) -> Sequence[Runner]:
        """List the namespace's runners that the caller may see, by name."""
        found = await self._store.list_runners(self._scope.namespace)
        return await filter_visible_runners(self._store, self._scope, found)

    async def get(self, name: str) -> Runner:
        """Return a runner; raises ``NotFound`` if it is unknown, or hidden from the caller."""
        named = await self._store.list_runners(self._scope.namespace, name=name)
        found = await filter_visible_runners(self._store, self._scope, named)
        if not found:
            raise _not_found(name)
        return found[0]

    async def add(self, data: object, *, key: str | None = None) -> RunnerWithKey:
        """Register a runner. A host that enrols brings its own ``key``.

        Raises ``InvalidInput``, or ``CapacityExceeded`` at the limit.
        """
        fields = validate_input(RunnerIn, data)
        await require_format(self._store, "runner", fields)
        require_right_to_allow(self._scope, fields)
        enrolled, key = key is not None, key or new_runner_key()
        runner = Runner(
            namespace=self._scope.namespace,
            name=fields["name"],
            labels=read_labels(fields.get("labels") or ()),
            allow_schedules=bool(fields.get("allow_schedules")),
            key_hash=secret_hash(key),
            created_at=self._now(),
            instances=Instances(expected=enrolled),
        )
        if await self._store.count_runners(runner.namespace) >= MAX_RUNNERS:
            message = f"the namespace has {MAX_RUNNERS:,} runners, which is the limit; remove some"
            raise CapacityExceeded(message, limit="runners")
        await self._require_exclusive_names(runner)
        entry = self._audit_entry("runner.create", runner.name, after=runner)
        entry = self._scope.disclosing(runner.key_hash, entry)
        if not await self._store.add_runner(runner, audit=[entry]):
            message = f"the runner {runner.name!r} already exists; rotate its key to get a new one"
            raise InvalidInput.of("name", message, "name_taken")
        self._changed(runner)
        return RunnerWithKey(runner=runner, key=key)

    async def change(
        self, name: str, data: object, *, match: VersionCondition | None = None
    ) -> Runner:
        """Change a runner. If it may no longer maintain jobs, they become ordinary ones.

        Raises ``NotFound``, ``InvalidInput``, or ``Conflict`` if its revision fails ``match``.
        """
        for _ in range(MAX_ATTEMPTS):
            before = await self.get(name)
            require_version(match, name, before.revision)
            fields = validate_input(RunnerChangeIn, data)
            wanted = replace(
                before,
                labels=read_labels(fields.get("labels", before.labels)),
                allow_schedules=fields.get("allow_schedules", before.allow_schedules),
            )
            if wanted == before:
                return before
            if not before.allow_schedules:
                require_right_to_allow(self._scope, fields)
                await require_format(self._store, "runner", fields, {})
            elif not wanted.allow_schedules:
                await self._schedules.require_reach(before, self._scope)
            await self._require_exclusive_names(wanted)
            after = await self._store.change_runner(
                before.namespace,
                name,
                labels=wanted.labels,
                allow_schedules=wanted.allow_schedules,
                if_revision=before.revision,
                audit=[self._audit_entry("runner.update", name, before=before, after=wanted)],
            )
            if after is not None:
                self._changed(before)
                if before.allow_schedules and not after.allow_schedules:
                    await self._schedules.release_jobs(after, self._scope)
                return after
        raise Conflict(f"{name!r} is being edited concurrently; try again")

    async def rotate(self, name: str, *, is_shown: bool = True) -> RunnerWithKey:
        """Replace a runner's key immediately. Runs in progress can be reported with the new key.

        A caller who only revokes the old key, and discards the new one, clears ``is_shown``.
        """
        before = await self.get(name)
        key, entry = new_runner_key(), self._audit_entry("runner.rotate", name)
        if is_shown:
            entry = self._scope.disclosing(secret_hash(key), entry)
        else:
            entry = replace(entry, disclosure=Disclosure(hash=secret_hash(key), shown_to=(NOBODY,)))
        after = await self._store.change_runner(
            before.namespace, name, key_hash=secret_hash(key), audit=[entry]
        )
        if after is None:
            raise _not_found(name)
        self._changed(before)
        return RunnerWithKey(runner=after, key=key)

    async def set_drained(self, name: str, *, drained: bool) -> Runner:
        """Drain or resume a runner; idempotent. Its running commands continue."""
        before, now = await self.get(name), self._now()
        action = "runner.drain" if drained else "runner.resume"
        if before.drained is drained:
            await self._record_note(action, AuditSubject(type="runner", name=name))
            return before
        after = await self._store.set_runner_drained(
            before.namespace,
            name,
            now if drained else None,
            audit=[self._audit_entry(action, name)],
        )
        if after is None:
            raise _not_found(name)
        self._changed(before)
        if drained:
            await self._drained(after)
        return after

    async def remove(self, name: str) -> None:
        """Remove a runner and the jobs that it maintains, and end its runs.

        Raises ``NotFound``, or ``Conflict`` if another job waits for one of them.
        """
        before = await self.get(name)
        entry = self._audit_entry("runner.delete", name, before=before)
        await self._schedules.delete_runner(before, self._scope, entry)
        self._changed(before)
        await self._removed(before)

    async def _require_exclusive_names(self, runner: Runner) -> None:
        """Keep a runner's jobs on its host: they select it by name, which no label may equal."""
        pairs = [
            (named, runner)
            for label in runner.labels
            for named in await self._store.list_runners(runner.namespace, name=label)
        ]
        if runner.allow_schedules:
            pairs += [
                (runner, registered)
                for registered in await self._store.list_runners(runner.namespace)
            ]
        for named, other in pairs:
            if named.allow_schedules and named.name != other.name and named.name in other.labels:
                raise InvalidInput.of(
                    "allow_schedules" if named is runner else "labels",
                    f"the schedules of the runner {named.name} would also run on {other.name}, "
                    f"with the label {named.name}; use another label or name",
                    "conflict",
                )

    def _audit_entry(
        self,
        action: str,
        name: str,
        *,
        before: Runner | None = None,
        after: Runner | None = None,
    ) -> AuditEntry:
        def fields(runner: Runner | None) -> dict[str, Any] | None:
            if runner is None:
                return None
            shown = any(runner.allow_schedules for runner in (before, after) if runner)
            allowed = {"allow_schedules": runner.allow_schedules} if shown else {}
            return {"labels": list(runner.labels), **allowed}

        return self._new_audit_entry(
            action, AuditSubject(type="runner", name=name), fields(before), fields(after)
        )


def require_right_to_allow(scope: CallerScope, fields: Mapping[str, object]) -> None:
    """Raise ``Forbidden`` if a caller who may not define command jobs would let a runner do so."""
    if fields.get("allow_schedules") and not scope.grant.allows(Action.COMMAND):
        raise Forbidden("allowing a runner's schedules needs the permission command")


def read_labels(labels: Sequence[str]) -> tuple[str, ...]:
    """Validate and deduplicate labels; raises ``InvalidInput``."""
    problems = [
        FieldProblem(
            field=f"labels.{index}", message=f"must be a valid label: {LABEL_RULE}", code="pattern"
        )
        for index, label in enumerate(labels)
        if not LABEL.fullmatch(label)
    ]
    if problems:
        raise InvalidInput(problems)
    return tuple(dict.fromkeys(labels))


def _not_found(name: str) -> NotFound:
    return NotFound(f"there is no runner {name[:100]!r}")
