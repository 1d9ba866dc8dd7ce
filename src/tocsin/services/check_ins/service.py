"""Finds, creates or updates the monitor of a check-in, and records the check-in as its report."""

from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

import structlog

from tocsin.domain.alerts.detection.safety_net import MAX_HINT
from tocsin.domain.errors import Conflict, Forbidden, InvalidInput, NotFound, RateLimitExceeded
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.check_ins import build_task_id
from tocsin.domain.monitors.diagnosis import MAX_ERROR
from tocsin.domain.monitors.model import Monitor, MonitorOrigin
from tocsin.domain.monitors.state import Report, ReportStatus
from tocsin.services.check_ins.translation import CheckIn, build_definition, describe_refusal
from tocsin.services.common.scope import CallerScope
from tocsin.services.monitors.definitions import find_differing_fields
from tocsin.services.monitors.json_reports import sanitize_text
from tocsin.services.monitors.names import candidate_names, derive_name
from tocsin.services.monitors.ping_urls import MAX_CACHED, PingKeyLookup
from tocsin.services.monitors.report_batching import ReportIngester
from tocsin.services.monitors.sent_definitions import create_without_refused, sync_unless_refused
from tocsin.services.monitors.service import MonitorService
from tocsin.store.port import MonitorDefinitionStore
from tocsin.store.port.monitors import MonitorWithState

log = structlog.stdlib.get_logger("tocsin")

IGNORED_ENVIRONMENTS = frozenset({"development", "dev", "local", "test", "testing"})


class _Known(NamedTuple):
    """A task's monitor, which spares its next check-ins a read of the store."""

    monitor_id: str
    version: int
    tags: tuple[str, ...]
    config: int | None
    """The hash of the settings that this version was compared with."""
    note: str | None
    """Why some of those settings do not apply."""
    advice: str
    """Their schedule and why it is refused, if it is."""


class CheckInService:
    """Records check-ins, which name their monitor by their key, environment and slug."""

    def __init__(
        self,
        *,
        store: MonitorDefinitionStore,
        monitors: MonitorService,
        ingester: ReportIngester,
        by_key: PingKeyLookup,
        requires_key: bool,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
    ) -> None:
        self._store = store
        self._monitors = monitors
        self._ingester = ingester
        self._by_key = by_key
        self._requires_key = requires_key
        self._now = now
        self._new_id = new_id
        self._known: dict[tuple[str, str], _Known] = {}
        """By namespace and task id."""
        self._ignored: set[tuple[str, str, str]] = set()

    async def authenticate(self, key: str) -> CallerScope | None:
        """Return the scope of a check-in's key; ``None`` if a valid one is required and it is not.

        Even without authentication, a valid key keeps two applications' monitors apart.
        """
        scope = await self._by_key(key)
        return CallerScope() if scope is None and not self._requires_key else scope

    async def record(
        self, scope: CallerScope, check_in: CheckIn, *, address: str, program: str
    ) -> None:
        """Store a check-in, unless its environment is ignored or its monitor is over its limit.

        Raises ``Forbidden`` if the key may not report to the task's monitor.
        """
        application = scope.actor.name
        if check_in.environment in IGNORED_ENVIRONMENTS:
            if (seen := (scope.namespace, application, check_in.environment)) not in self._ignored:
                self._ignored.add(seen)
                log.info("check_in.ignored", application=application, environment=seen[-1])
            return
        task = scope.namespace, build_task_id(application, check_in.environment, check_in.slug)
        config = hash(repr(check_in.config)) if check_in.config else None
        source = sanitize_text(f"{address} {program}".strip())[:200]
        # After a 429, an SDK would drop the check-ins of all its tasks for a minute.
        with suppress(RateLimitExceeded):
            known = self._known.get(task)
            if (
                not known
                or config not in {None, known.config}
                or not scope.grant.allows_tags(known.tags)
            ):
                known = await self._prepare(scope, task, check_in, config)
            report = self._build_report(check_in, application, known, address, source)
            stored = await self._ingester.ingest(known.monitor_id, report, scope.namespace)
            if stored is None or stored.monitor.version != known.version:
                # The monitor was deleted or changed meanwhile, perhaps through another node.
                known = await self._prepare(scope, task, check_in, config)
                if stored is None:
                    await self._ingester.ingest(known.monitor_id, report, scope.namespace)

    def _build_report(
        self, check_in: CheckIn, application: str, known: _Known, address: str, source: str
    ) -> Report:
        is_start = check_in.status is ReportStatus.STARTED
        error = known.note if is_start else None
        if check_in.status is ReportStatus.FAILED:
            error = f"{application} reported an error; the cause is in its own log"
        return Report(
            id=self._new_id(),
            status=check_in.status,
            at=self._now(),
            run=check_in.run,
            duration=None if is_start else check_in.duration,
            error=error,
            hint=known.advice if check_in.config else None,
            host=address or None,
            source=source,
        )

    async def _prepare(
        self, scope: CallerScope, task: tuple[str, str], check_in: CheckIn, config: int | None
    ) -> _Known:
        """Make sure that a task's monitor exists, and has the check-in's settings if it has any."""
        self._known.pop(task, None)
        definition = build_definition(check_in.config or {}, self._now())
        if scope.grant.tags:
            definition["tags"] = sorted(scope.grant.tags)[:1]
        found, refusal = await self._store.find_by_scheduler_id(*task), None
        if found is None:
            found, refusal = await self._create(scope, task, check_in, definition)
        monitor = found.monitor
        if found.state.defined_by != scope.actor.name or not scope.grant.allows_tags(
            monitor.spec.tags
        ):
            raise Forbidden("this task's monitor belongs to another key; delete that monitor")
        note = str(refusal) if refusal else None
        # A task's start and result may arrive together. If the result, which has no settings, has
        # created the monitor, the start must still apply its own.
        if check_in.config and not refusal:
            self._ingester.check_rate_limit(monitor.id)
            monitor, note = await self._update(scope, found, definition)
        if len(self._known) >= MAX_CACHED:
            self._known.clear()
        why, note = note, note and sanitize_text(f"ignored a setting: {note}")[:MAX_ERROR]
        advice = describe_refusal(check_in.config or {}, self._now())
        if monitor.spec.schedule is None and "schedule" in definition and found.state.advice:
            advice = advice or f"the application's schedule does not apply: {why}"
        elif monitor.spec.schedule is not None and monitor.origin is MonitorOrigin.PERSON:
            advice = None
        advice = sanitize_text(advice or "")[:MAX_HINT]
        known = _Known(monitor.id, monitor.version, monitor.spec.tags, config, note, advice)
        self._known[task] = known
        return known

    async def _create(
        self,
        scope: CallerScope,
        task: tuple[str, str],
        check_in: CheckIn,
        definition: dict[str, Any],
    ) -> tuple[MonitorWithState, InvalidInput | None]:
        """Create a task's monitor, under another name if its own belongs to another monitor."""
        monitors = self._monitors.with_scope(scope)
        words = f"{scope.actor.name}-{check_in.slug}-{check_in.environment}"
        for name in candidate_names(derive_name(words, "task")):
            try:
                return await create_without_refused(monitors, definition | {"name": name}, task[1])
            except InvalidInput as error:
                if not error.is_name_taken:
                    raise
                if found := await self._store.find_by_scheduler_id(*task):
                    return found, None
        raise InvalidInput.of("monitor_slug", "is too similar to the names of other monitors")

    async def _update(
        self, scope: CallerScope, found: MonitorWithState, definition: dict[str, Any]
    ) -> tuple[Monitor, str | None]:
        """Apply a definition; return the monitor, and why it differs from that if it does."""
        monitor = found.monitor
        if monitor.origin is MonitorOrigin.PERSON:
            differing = ", ".join(find_differing_fields(monitor, definition, self._now()))
            return monitor, differing and f"a user has set {differing} differently"
        if monitor.spec.schedule and "schedule" not in definition:
            return monitor, "they have no schedule"
        data = definition | {"name": monitor.name}
        try:
            found, refusal = await sync_unless_refused(
                self._monitors.with_scope(scope), found, data
            )
        except (Conflict, NotFound) as error:
            return monitor, str(error)
        return found.monitor, str(refusal) if refusal else None
