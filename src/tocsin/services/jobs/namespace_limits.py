"""Limits on the number of jobs in a namespace, and on how often they fire."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Annotated, Protocol, Self, override

from msgspec.structs import replace
from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.access.permissions import ALL_NAMESPACES, is_namespace
from tocsin.domain.duration import format_duration, parse_duration
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.instant import DAY, SECOND, Millis
from tocsin.domain.schedule import Schedule
from tocsin.services.common.documents import (
    READ_ONLY,
    ConfigurationStore,
    DocumentContent,
    DocumentService,
)
from tocsin.services.common.durations import require_duration
from tocsin.services.common.schemas import Duration
from tocsin.services.common.scope import CallerScope
from tocsin.services.common.validation import STRICT, validate_input
from tocsin.services.jobs.minimum_interval import LOWEST_MIN_INTERVAL, require_min_interval
from tocsin.store.port import DocumentStore, JobStore
from tocsin.store.port.documents import Document, DocumentKind

MAX_AGE: Millis = 2 * SECOND
"""How long a node may miss a limit that was changed through another node."""


class _Store(ConfigurationStore, JobStore, Protocol): ...


@with_config(STRICT)
class LimitIn(TypedDict, total=False):
    """The limits of a namespace. Set one or both; the server's own limits apply as well."""

    name: Annotated[str | None, Field(description="The namespace; required with POST.")]
    max_jobs: Annotated[
        int | None,
        Field(ge=0, le=1_000_000_000, description="Maximum jobs, excluding deleted ones."),
    ]
    min_interval: Annotated[
        Duration,
        Field(description="Minimum time between a job's runs, 1s to 1d; checked on saving."),
    ]


@dataclass(frozen=True, kw_only=True, slots=True)
class NamespaceLimits:
    """The limits of all namespaces that have any."""

    max_jobs: Mapping[str, int]
    min_intervals: Mapping[str, Millis]

    def check_schedule(
        self, namespace: str, schedule: Schedule, previous: Schedule | None = None
    ) -> None:
        """Raise ``InvalidInput`` if a new or changed schedule fires too often for a namespace."""
        if minimum := self.min_intervals.get(namespace):
            source = f"the limit of the namespace {namespace}"
            try:
                require_min_interval(schedule, minimum, previous, source=source)
            except InvalidInput as error:
                raise error.with_prefix("schedule") from None


class LimitCache:
    """Caches the limits, so that creating a job needs no further read."""

    def __init__(
        self,
        store: DocumentStore,
        now: Callable[[], Millis],
        server_interval: Millis = LOWEST_MIN_INTERVAL,
    ) -> None:
        self._store = store
        self._server_interval = server_interval
        self._now = now
        self._cached: tuple[Millis, NamespaceLimits] | None = None
        self._generation = 0

    async def get(self) -> NamespaceLimits:
        """Return the limits as of at most ``MAX_AGE`` ago."""
        now, generation = self._now(), self._generation
        if self._cached is not None and 0 <= now - self._cached[0] < MAX_AGE:
            return self._cached[1]
        max_jobs, min_intervals = {}, {}
        for limit in await self._store.list_documents(ALL_NAMESPACES, DocumentKind.LIMIT):
            if isinstance(count := limit.data["max_jobs"], int):
                max_jobs[limit.name] = count
            if isinstance(interval := limit.data["min_interval"], str):
                min_intervals[limit.name] = parse_duration(interval)
        limits = NamespaceLimits(max_jobs=max_jobs, min_intervals=min_intervals)
        if generation == self._generation:
            self._cached = now, limits
        return limits

    async def find_schedule_problems(
        self, namespace: str, schedule: Schedule
    ) -> Sequence[FieldProblem]:
        """Return why a schedule fires too often for the jobs of the server or of a namespace."""
        try:
            require_min_interval(schedule, self._server_interval)
        except InvalidInput as error:
            return error.with_prefix("schedule").problems
        try:
            (await self.get()).check_schedule(namespace, schedule)
        except InvalidInput as error:
            return error.problems
        return ()

    def clear(self) -> None:
        """Forget the limits, including those that are being read."""
        self._cached = None
        self._generation += 1


class LimitService(DocumentService[_Store]):
    """Stores each namespace's limits under its name. They belong to the whole installation."""

    kind = DocumentKind.LIMIT

    def __init__(
        self,
        *,
        store: _Store,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        cache: LimitCache,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._cache = cache

    @override
    def with_scope(self, scope: CallerScope) -> Self:
        return super().with_scope(replace(scope, namespace=ALL_NAMESPACES))

    @override
    async def list(self) -> Sequence[Document]:
        """List the limits of the namespaces that the caller can access."""
        return [
            limit
            for limit in await super().list()
            if self._scope.grant.allows_namespace(limit.name)
        ]

    @override
    async def find(self, name: str) -> Document | None:
        return await super().find(name) if self._scope.grant.allows_namespace(name) else None

    async def count_jobs(self) -> Mapping[str, int]:
        """Return the number of jobs in each namespace that has any."""
        return (await self._store.storage_usage()).by_namespace

    @override
    async def validate(self, name: str, data: object, before: Document | None) -> DocumentContent:
        fields = validate_input(LimitIn, data, READ_ONLY | {"jobs"})
        if not is_namespace(name):
            message = "must be the name of a namespace, such as team-a"
            raise InvalidInput.of("name", message, "pattern")
        max_jobs, interval = fields.get("max_jobs"), fields.get("min_interval")
        if max_jobs is None and interval is None:
            message = "is required without min_interval; to lift both, delete the limit"
            raise InvalidInput.of("max_jobs", message, "required")
        text = None
        if interval is not None:
            minimum = require_duration(interval, "min_interval", LOWEST_MIN_INTERVAL, DAY)
            text = format_duration(minimum)
        return DocumentContent(data={"max_jobs": max_jobs, "min_interval": text})

    @override
    async def _after_save(self) -> None:
        self._cache.clear()

    @override
    async def delete(self, name: str) -> None:
        await super().delete(name)
        self._cache.clear()
