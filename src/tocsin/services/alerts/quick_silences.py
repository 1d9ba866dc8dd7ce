"""Quick silences, with which an operator briefly mutes the alerts of specific jobs or monitors."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Annotated, Protocol, Required, override

from pydantic import Field, with_config

from tocsin.domain.alerts.incident import Subject, SubjectKind
from tocsin.domain.alerts.policy.codec import silence_definition, silence_from_json
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.alerts.timeline import default_silence_reason
from tocsin.domain.components.problem import owner_of_component
from tocsin.domain.errors import Conflict, Forbidden, InvalidInput, NotFound
from tocsin.domain.instant import DAY, MINUTE, Millis, format_instant
from tocsin.services.alerts.rules_and_silences import SilenceService
from tocsin.services.common.documents import MAX_DOCUMENTS, ConfigurationStore
from tocsin.services.common.durations import require_duration
from tocsin.services.common.notes import NoteIn
from tocsin.services.common.schemas import Duration
from tocsin.services.common.validation import STRICT, validate_input
from tocsin.store.port import JobStore, MonitorDefinitionStore
from tocsin.store.port.documents import Document

MAX_DURATION: Millis = 7 * DAY

MAX_NAMES = 100
"""The names that one silence can hold. A larger incident gets several silences."""

KEPT_SILENCES = MAX_DOCUMENTS // 2
"""Beyond this many silences, ended quick ones are deleted, oldest first."""


class _Store(ConfigurationStore, JobStore, MonitorDefinitionStore, Protocol): ...


@with_config(STRICT)
class QuickSilenceIn(NoteIn, total=False):
    """How long to silence alerts, starting now, and why."""

    duration: Required[Annotated[Duration, Field(description="From 1m to 7d.")]]


class QuickSilenceService(SilenceService[_Store]):
    """Creates and ends quick silences, which briefly mute specific jobs or monitors."""

    @override
    def _is_quick(self, silence: Silence, before: Document | None) -> bool:
        return True

    async def start(
        self, label: str, subjects: Sequence[Subject], data: object
    ) -> Sequence[Document]:
        """Silence the alerts of jobs or monitors. ``label`` becomes part of the silences' names.

        Raises ``InvalidInput`` for an invalid request, and ``Conflict`` if ``subjects`` is empty.
        """
        fields = validate_input(QuickSilenceIn, data)
        duration = require_duration(fields["duration"], "duration", MINUTE, MAX_DURATION)
        note = fields.get("note") or fields.get("reason")
        if (fields.get("reason") or note) != note:
            raise InvalidInput.of("reason", "is another name of note; send only one", "conflict")
        if not subjects:
            raise Conflict("nothing is down in this incident; silence the job or monitor instead")
        now = self._now()
        await self._delete_oldest_ended(now)
        created = []
        for kind in SubjectKind:
            names = sorted({subject.name for subject in subjects if subject.kind is kind})
            for start in range(0, len(names), MAX_NAMES):
                body = {
                    "name": f"quick-{label[:80]}-{self._new_id()[-8:]}",
                    "when": {"kinds": [kind.value], "names": names[start : start + MAX_NAMES]},
                    "starts_at": format_instant(now),
                    "ends_at": format_instant(now + duration),
                    "reason": note or default_silence_reason(self._scope.actor.name),
                }
                created.append(await self.create(body))
        return created

    async def end(self, name: str) -> Document:
        """End a quick silence now; it stays in the history. Idempotent.

        Raises ``NotFound`` if it is unknown, ``Conflict`` if it is not a quick silence, and
        ``Forbidden`` if it covers subjects that the caller cannot see.
        """
        document = await self.get(name)
        silence = silence_from_json(name, document.data)
        if not self._scope.sees_all_jobs:
            selector = silence.scope
            visible = [
                await self._is_visible(kind, name)
                for kind in selector.kinds
                for name in selector.names
            ]
            if not any(visible):
                raise NotFound(f"there is no silence {name[:100]!r}")
            if not all(visible):
                raise Forbidden(f"silence {name!r} covers jobs or monitors outside your tags")
        if not silence.is_quick_silence:
            raise Conflict(f"{name!r} is not a quick silence; an editor can change or delete it")
        now = self._now()
        if silence.ends_at is not None and silence.ends_at <= now:
            return document
        shortened = replace(silence, starts_at=min(silence.starts_at or now, now - 1), ends_at=now)
        ended, _ = await self.put(name, silence_definition(shortened))
        return ended

    async def _is_visible(self, kind: SubjectKind, name: str) -> bool:
        scope = self._scope
        if kind is SubjectKind.JOB:
            view = await self._store.get_job(scope.namespace, name, now=self._now())
            return view is not None and scope.can_see(view.job)
        if kind is SubjectKind.COMPONENT:
            owner = owner_of_component(name)
            return owner is not None and await self._is_visible(*owner)
        found = await self._store.find_monitor(scope.namespace, name)
        return found is not None and scope.grant.allows_tags(found.monitor.spec.tags)

    async def _delete_oldest_ended(self, now: Millis) -> None:
        documents = await self.list()
        stored = (silence_from_json(document.name, document.data) for document in documents)
        ended = sorted(
            (silence.ends_at, silence.name)
            for silence in stored
            if silence.is_quick_silence and silence.ends_at is not None and silence.ends_at <= now
        )
        for _, name in ended[: max(0, len(documents) + 1 - KEPT_SILENCES)]:
            with suppress(NotFound):  # Another request deleted it.
                await self.delete(name)
