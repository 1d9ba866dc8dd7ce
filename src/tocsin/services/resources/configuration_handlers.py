"""The handlers for secrets and for named configuration, such as channels and pools."""

from collections.abc import AsyncIterator, Collection, Iterable, Sequence
from functools import cached_property
from typing import Any, override

from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import format_instant
from tocsin.domain.resources.kinds import plural
from tocsin.domain.resources.references import Reference
from tocsin.domain.schedule.open_days import decode_open_days
from tocsin.pacing import cooperatively
from tocsin.services.calendars.service import CalendarService
from tocsin.services.common.documents import DocumentService
from tocsin.services.resources.steps import (
    Handler,
    Resource,
    Step,
    StepAction,
    to_save,
)
from tocsin.services.secrets.service import SecretView
from tocsin.store.port.documents import Document


class DocumentHandler(Handler[Document]):
    """Handles any kind that has a ``DocumentService``."""

    @cached_property
    def _service(self) -> DocumentService:
        service: DocumentService = getattr(self._services, plural(self.kind))
        return service.with_scope(self._scope)

    @property
    @override
    def read_only(self) -> Collection[str]:
        return self._service.response_fields

    @override
    async def all(self) -> AsyncIterator[Resource[Document]]:
        for document in await self._service.list():
            yield document_resource(document)

    @override
    async def save(self, steps: Sequence[Step[Document]]) -> None:
        async for step, definition in cooperatively(to_save(steps)):
            with step.catching():
                document, _ = await self._service.put(
                    step.name, definition, match=step.planned_version, creation=step.creation
                )
                step.after = document_resource(document)

    @override
    async def delete(self, name: str) -> None:
        await self._service.delete(name)

    @override
    def export(self, stored: Document) -> dict[str, Any]:
        return self._service.definition(stored)

    @override
    def compared(self, stored: Document) -> dict[str, Any]:
        return self._service.compared_fields(stored)

    @override
    def masked(self, stored: Document) -> dict[str, Any]:
        return self._service.audit_fields(stored)

    @override
    def references(self, stored: Document) -> Iterable[Reference]:
        return self._service.references(stored)

    @override
    def may_break_users(self, before: Document, after: Document) -> bool:
        return self._service.may_break_users(before, after)

    @override
    def warning(self, step: Step[Document]) -> str | None:
        if step.after is None:
            return None
        before = None if step.before is None else step.before.stored
        return "; ".join(self._service.find_warnings(before, step.after.stored)) or None

    @override
    async def check_references(self, stored: Document) -> None:
        await self._service.validate(stored.name, dict(stored.data), stored)


class ChannelHandler(DocumentHandler):
    """Also fills in each omitted ``default``, which would otherwise depend on the history."""

    @override
    async def save(self, steps: Sequence[Step[Document]]) -> None:
        defined = [step for step in steps if step.definition is not None]
        omitted = [step for step in defined if (step.definition or {}).get("default") is None]
        explicit = {step.name for step in defined} - {step.name for step in omitted}
        defaults = {
            channel.name for channel in await self._service.list() if channel.data["default"]
        }
        # The first channel is a default, unless all defaults are outside the file.
        others = defaults - explicit
        has_default = not others or any(step.name in others for step in steps)
        async for step in cooperatively(defined):
            if step in omitted:
                was_default = step.name in defaults
                # The present default stays while its successor is refused.
                stays = was_default and defined[0].error is not None
                default = has_default if step is defined[0] else stays
                step.definition = {**(step.definition or {}), "default": default}
                if was_default and not default:
                    step.warning = "write `default: true` to keep it a default channel"
            await super().save([step])


class PoolHandler(DocumentHandler):
    """Also handles a pool's pause, which is stored apart from its definition."""

    _paused: Collection[str] = ()
    """The names of the pools that were paused when they were last listed."""

    @property
    @override
    def read_only(self) -> Collection[str]:
        return {*super().read_only, "status"}

    @override
    async def all(self) -> AsyncIterator[Resource[Document]]:
        usage = await self._services.pools.usage(self._scope.namespace)
        self._paused = {name for name in usage if usage[name].paused}
        async for resource in super().all():
            yield resource

    @override
    def export(self, stored: Document) -> dict[str, Any]:
        status = {"status": "paused"} if stored.name in self._paused else {}
        return status | super().export(stored)

    @override
    def warning(self, step: Step[Document]) -> str | None:
        if step.paused and step.before and step.name not in self._paused:
            return "is not paused: `status` applies only on creation; see 'tocsin pools pause'"
        return None


class CalendarHandler(DocumentHandler):
    """Checks a new weekend against the schedules as they are after the plan."""

    @cached_property
    def _service(self) -> CalendarService:
        return self._services.calendars.with_scope(self._scope).for_plan()

    @override
    def may_break_users(self, before: Document, after: Document) -> bool:
        return not _weekend(after) <= _weekend(before)

    @override
    def find_conflict(self, after: Document, reference: Reference) -> str | None:
        breaks = self._service.leaves_no_runs(_weekend(after), reference)
        return "the weekend would leave it without runs" if breaks else None


def _weekend(calendar: Document) -> frozenset[int]:
    return decode_open_days(str(calendar.data["open_days"])).weekend


def document_resource(document: Document) -> Resource[Document]:
    """Wrap a document."""
    created = format_instant(document.created_at)
    return Resource(name=document.name, id=created, version=document.version, stored=document)


class SecretHandler(Handler[SecretView]):
    """Handles external secrets. A file never holds a value."""

    refers_to = ()

    @property
    @override
    def read_only(self) -> Collection[str]:
        return {"version", "created_at", "updated_at", "error", "previous_until", "used_by"}

    @override
    async def all(self) -> AsyncIterator[Resource[SecretView]]:
        for view in await self._services.secrets.list(self._scope.namespace):
            yield _secret_resource(view)

    @override
    async def save(self, steps: Sequence[Step[SecretView]]) -> None:
        secrets = self._services.secrets.with_scope(self._scope)
        async for step, definition in cooperatively(to_save(steps)):
            with step.catching():
                if "source" not in definition:
                    message = "a file gives a source, not a value; see 'tocsin secrets set'"
                    raise InvalidInput.of("source", f"is required: {message}", "required")
                fields = {name: value for name, value in definition.items() if name != "name"}
                view, _ = await secrets.set(
                    self._scope.namespace, step.name, fields, created_at=step.creation.time
                )
                step.after = _secret_resource(view)

    @override
    async def delete(self, name: str) -> None:
        await self._services.secrets.with_scope(self._scope).delete(self._scope.namespace, name)

    @override
    def export(self, stored: SecretView) -> dict[str, Any]:
        return {"source": stored.source} | ({"in_body": True} if stored.in_body else {})

    @override
    def left_out(self, stored: SecretView, now: int) -> str | None:
        return None if stored.source else ""

    @override
    def masked(self, stored: SecretView) -> dict[str, Any]:
        return self.export(stored)

    @override
    def warning(self, step: Step[SecretView]) -> str | None:
        if step.action is StepAction.UPDATE and step.before and not step.before.stored.source:
            return "this discards its stored value"
        return None

    @override
    def may_break_users(self, before: SecretView, after: SecretView) -> bool:
        return True  # The new value may not be the key or certificate that is expected.


def _secret_resource(view: SecretView) -> Resource[SecretView]:
    created = format_instant(view.created_at)
    return Resource(name=view.name, id=created, version=view.version, stored=view)
