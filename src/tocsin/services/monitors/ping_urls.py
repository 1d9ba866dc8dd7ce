"""Handle pings: requests to a monitor's secret URL, with which a program reports a run."""

from collections.abc import Awaitable, Callable
from enum import Enum, auto
from typing import TypeAlias

from msgspec.structs import replace

from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import MonitorOrigin, MonitorSpec
from tocsin.domain.monitors.state import Report, ReportStatus
from tocsin.domain.value import Value
from tocsin.group_commit import GroupCommit
from tocsin.services.common.scope import CallerScope
from tocsin.services.common.validation import require_name
from tocsin.services.monitors.healthchecks_fields import DEFAULT_CHECK, monitor_fields
from tocsin.services.monitors.json_reports import error_summary, sanitize_text
from tocsin.services.monitors.names import candidate_names
from tocsin.services.monitors.report_batching import MAX_REPORTS_PER_COMMIT, ReportIngester
from tocsin.services.monitors.service import MonitorService
from tocsin.store.port import MonitorDefinitionStore
from tocsin.store.port.monitors import MonitorWithState

MAX_CACHED = 200_000
"""Maximum cached ping ids."""

PingKeyLookup: TypeAlias = Callable[[str], Awaitable[CallerScope | None]]
"""Returns a ping key's scope; ``None`` if it is invalid."""


class PingResult(Enum):
    """The outcome of a ping."""

    OK = auto()
    CREATED = auto()
    NOT_FOUND = auto()
    AMBIGUOUS = auto()


class Ping(Value, frozen=True, kw_only=True):
    """A received ping."""

    ping_id: str | None
    """``None`` if ``key`` and ``slug`` identify the monitor."""
    key: str = ""
    slug: str = ""
    create: bool = False
    """Whether to create a monitor for an unknown slug."""
    status: ReportStatus
    unknown_word: str = ""
    """The query parameter that leaves the result unknown, such as ``status=partial``."""
    exit_status: int | None = None
    run: str = ""
    body: bytes | None = None
    address: str = ""
    method: str = ""
    program: str = ""


class PingService:
    """Finds the monitor that a ping URL identifies, and records the ping as a report."""

    def __init__(
        self,
        *,
        store: MonitorDefinitionStore,
        monitors: MonitorService,
        ingester: ReportIngester,
        by_key: PingKeyLookup | None,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
    ) -> None:
        self._store = store
        self._monitors = monitors
        self._ingester = ingester
        self._by_key = by_key
        self._now = now
        self._new_id = new_id
        self._finding: GroupCommit[str, MonitorWithState | None] = GroupCommit(
            store.find_by_ping_ids, max_size=MAX_REPORTS_PER_COMMIT
        )
        """Batches concurrent lookups while the cache is cold."""
        self._monitor_ids: dict[str, str] = {}
        """Monitor ids by ping id."""

    async def ingest(self, ping: Ping) -> PingResult:
        """Record a ping as a report of its monitor.

        Raises ``RateLimitExceeded`` for too many pings, and ``StoreError`` if the write fails.
        """
        if ping.ping_id is not None:
            return await self._ingest_by_ping_id(ping, ping.ping_id)
        scope = await self._authenticate(ping.key)
        if scope is None:
            return PingResult.NOT_FOUND
        found = await self._find_or_create_by_slug(scope, ping)
        if isinstance(found, PingResult):
            return found
        current, created = found
        updated = await self._ingester.ingest(
            current.monitor.id, self._build_report(ping), scope.namespace
        )
        if updated is None:
            return PingResult.NOT_FOUND
        return PingResult.CREATED if created else PingResult.OK

    async def find_spec(self, ping: Ping) -> MonitorSpec | None:
        """Return the settings of a ping's monitor; ``None`` unless exactly one monitor matches."""
        if ping.ping_id is not None:
            current = await self._finding.submit(ping.ping_id)
            return None if current is None else current.monitor.spec
        scope = await self._authenticate(ping.key)
        found = [] if scope is None else await self._find_visible_monitors(scope, ping.slug)
        return found[0].monitor.spec if len(found) == 1 else None

    async def _authenticate(self, key: str) -> CallerScope | None:
        """Return the scope of a ping's key. If authentication is off, any key may do everything."""
        return CallerScope() if self._by_key is None else await self._by_key(key)

    async def _ingest_by_ping_id(self, ping: Ping, ping_id: str) -> PingResult:
        monitor_id = remembered = self._monitor_ids.get(ping_id)
        if monitor_id is None:
            found = await self._finding.submit(ping_id)
            if found is None:
                return PingResult.NOT_FOUND
            monitor_id = found.monitor.id
        updated = await self._ingester.ingest(monitor_id, self._build_report(ping), None)
        if updated is None or updated.monitor.ping_id != ping_id:
            # The ping id has changed, so stop accepting the old one.
            self._monitor_ids.pop(ping_id, None)
            if updated is None and remembered is not None:
                # Look the ping id up again, because another monitor may have it now.
                return await self._ingest_by_ping_id(ping, ping_id)
        elif remembered is None:
            if len(self._monitor_ids) >= MAX_CACHED and ping_id not in self._monitor_ids:
                self._monitor_ids.clear()
            self._monitor_ids[ping_id] = monitor_id
        return PingResult.NOT_FOUND if updated is None else PingResult.OK

    async def _find_or_create_by_slug(
        self, scope: CallerScope, ping: Ping
    ) -> tuple[MonitorWithState, bool] | PingResult:
        found = await self._find_visible_monitors(scope, ping.slug)
        if len(found) > 1:
            return PingResult.AMBIGUOUS
        if found:
            return found[0], False
        if not ping.create:
            return PingResult.NOT_FOUND
        require_name(ping.slug, "slug")
        monitors = self._monitors.with_scope(scope)
        for name in candidate_names(ping.slug):
            data = {**monitor_fields(DEFAULT_CHECK), "name": name, "slug": ping.slug}
            try:
                return await monitors.create(data, origin=MonitorOrigin.REPORT), True
            except InvalidInput as error:
                if not error.is_name_taken:
                    raise
                if others := await self._find_visible_monitors(scope, ping.slug):
                    return others[0], False  # A concurrent ping created it.
                if error.problems[0].field == "slug":
                    raise
        raise InvalidInput.of("slug", "is too similar to the names of other monitors", "name_taken")

    async def _find_visible_monitors(self, scope: CallerScope, slug: str) -> list[MonitorWithState]:
        return [
            current
            for current in await self._store.find_by_slug(scope.namespace, sanitize_text(slug))
            if scope.grant.allows_tags(current.monitor.spec.tags)
        ]

    def _build_report(self, ping: Ping) -> Report:
        report = Report(
            id=self._new_id(),
            status=ping.status,
            at=self._now(),
            run=ping.run,
            exit_status=ping.exit_status,
            method=ping.method,
            host=ping.address or None,
            body=ping.body,
            source=sanitize_text(f"{ping.address} {ping.method} {ping.program}".strip())[:200],
        )
        if not ping.unknown_word:
            return report
        word = error_summary(ping.unknown_word)
        return replace(
            report,
            error=f"the ping said {word}",
            hint=f"Instead of {word}, send status=ok or status=failed.",
            has_unknown_word=True,
        )
