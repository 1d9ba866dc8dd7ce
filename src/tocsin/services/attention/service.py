"""What needs attention, as far as the caller may see it."""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Annotated, Protocol

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.access.audit import AuditSubject
from tocsin.domain.attention.headline import Overview
from tocsin.domain.attention.items import AttentionList, Named
from tocsin.domain.attention.pauses import SILENCE, Pause
from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.model import State
from tocsin.domain.wording.reasons import OpenWarning
from tocsin.services.common.scope import AuditedService
from tocsin.services.common.validation import STRICT, validate_input
from tocsin.store.port import AttentionStore, AuditStore, ExecutionQuery, ExecutionStore

MAX_IDS = 1_000
_RETRIES_READ = 20


class _Store(AttentionStore, AuditStore, ExecutionStore, Protocol): ...


@with_config(STRICT)
class ConfirmPausesIn(TypedDict, total=False):
    """Which of the long pauses are intended. Send one of the two fields."""

    ids: Annotated[list[Annotated[str, Field(max_length=200)]], Field(max_length=MAX_IDS)]
    all: bool


class AttentionService(AuditedService[_Store]):
    """Reads the list of what needs attention, and takes intended pauses off it."""

    async def list_items(self, limit: int) -> AttentionList:
        """List the most urgent items."""
        return await self._store.list_attention(
            self._scope.namespace, now=self._now(), any_tags=self._scope.any_tags, limit=limit
        )

    async def get_overview(self, limit: int) -> Overview:
        """Return one item for each trouble, of which the first ``limit`` are complete."""
        namespace, tags, now = self._scope.namespace, self._scope.any_tags, self._now()
        retries = ExecutionQuery(
            namespace=namespace,
            any_tags=tags,
            states=(State.PENDING, State.CLAIMED),
            attempted=True,
            limit=_RETRIES_READ,
            bounded=True,
        )
        # The others do not affect what is reported as wrong, so they need not share its snapshot.
        troubles, counts, retrying = await asyncio.gather(
            self._store.list_troubles(namespace, now=now, any_tags=tags, limit=limit),
            self._store.count_subjects(namespace, now=now, any_tags=tags),
            self._store.list_executions(retries),
        )
        return Overview(
            items=troubles.items,
            unlisted=troubles.unlisted,
            jobs=counts.jobs,
            monitors=counts.monitors,
            retrying=list(dict.fromkeys(run.job_name for run in retrying.items)),
            is_limited=tags is not None,
        )

    async def list_warnings(self, subjects: Sequence[Named]) -> Mapping[str, Sequence[OpenWarning]]:
        """Return the open warnings of jobs or monitors that the caller has read, by id."""
        return await self._store.list_warnings(self._scope.namespace, subjects)

    async def list_pauses(self) -> Sequence[Pause]:
        """List what has been paused for over a week, oldest first."""
        return await self._store.list_long_pauses(
            self._scope.namespace, now=self._now(), any_tags=self._scope.any_tags
        )

    async def confirm_pauses(self, data: object) -> Sequence[Pause]:
        """Record that long pauses are intended (``ConfirmPausesIn``), and return them.

        An id that is not listed is ignored, because somebody else may have resumed it.
        """
        fields = validate_input(ConfirmPausesIn, data)
        ids = set(fields.get("ids", ()))
        if bool(ids) == fields.get("all", False):
            raise InvalidInput.of("ids", "send either the ids of some pauses, or all: true")
        pauses = [pause for pause in await self.list_pauses() if not ids or pause.subject.id in ids]
        audit = [
            self._new_audit_entry(
                f"{kind}.confirm_pause",
                AuditSubject(type=kind, id=None if kind == SILENCE else key, name=name),
            )
            for kind, key, name, _ in (pause.subject for pause in pauses)
        ]
        if pauses:
            await self._store.confirm_pauses(
                self._scope.namespace, pauses, now=self._now(), audit=audit
            )
        return pauses
