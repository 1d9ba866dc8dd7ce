"""The API for programs that register their own monitors."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

import orjson

from tocsin.domain.duration import MAX_DURATION
from tocsin.domain.errors import Conflict, FieldProblem, InvalidInput, NotFound
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.check_ins import takes_check_ins
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.state import MonitorState, Report, ReportStatus
from tocsin.services.common.nesting import MAX_DEPTH, nesting_depth
from tocsin.services.common.scope import CallerScope, ScopedService
from tocsin.services.common.validation import add_problem, require_object
from tocsin.services.monitors.json_reports import Sender, error_summary, sanitize_text
from tocsin.services.monitors.lenient_parsing import coerce_text, read_number, read_timestamp
from tocsin.services.monitors.names import candidate_names, derive_name
from tocsin.services.monitors.report_batching import ReportIngester
from tocsin.services.monitors.self_registration_fields import extract_schedule, find_ignored_fields
from tocsin.services.monitors.sent_definitions import create_without_refused, sync_unless_refused
from tocsin.services.monitors.service import MonitorService
from tocsin.store.port import MonitorDefinitionStore
from tocsin.store.port.monitors import MonitorQuery, MonitorWithState

MAX_ID_LENGTH = 200
MAX_DETAILS = 16_384
STATUSES = {
    "pending": ReportStatus.LOG,
    "running": ReportStatus.STARTED,
    "completed": ReportStatus.SUCCEEDED,
    "failed": ReportStatus.FAILED,
}
_STATUS_NAMES = {
    ReportStatus.LOG: "pending",
    ReportStatus.STARTED: "running",
    ReportStatus.HEARTBEAT: "running",
} | {said: word for word, said in STATUSES.items()}
MAX_LISTED = 10_000


@dataclass(frozen=True, kw_only=True, slots=True)
class RegisteredProgram:
    """A self-registered program, represented by its monitor and the monitor's state."""

    monitor: Monitor
    state: MonitorState
    warning: str | None = None
    """Why a registration did not apply the definition, or a part of it."""
    ignored_fields: tuple[str, ...] = ()
    """The fields of the request that had no effect."""

    @property
    def timestamp(self) -> Millis | None:
        """The time of the program's last report, using the program's timestamp if it sent one."""
        state = self.state
        if state.pending_at is not None or state.seen_at is None or state.seen_at == state.beat_at:
            return state.pending_at or state.seen_at
        return min(state.client_times.get(STATUSES[self.status], state.seen_at), state.seen_at)

    @property
    def status(self) -> str:
        """The last reported status: pending, running, failed or completed."""
        state = self.state
        if state.pending_at is not None:
            return "pending"
        if any(not run.expired for run in state.runs):
            return "running"
        failed, succeeded = state.failed_at, state.succeeded_at
        if failed is not None and (succeeded is None or failed > succeeded):
            return "failed"
        return "pending" if succeeded is None else "completed"


class RegistrationService(ScopedService):
    """Creates monitors for external schedulers that register themselves, and stores reports."""

    def __init__(
        self,
        *,
        store: MonitorDefinitionStore,
        monitors: MonitorService,
        ingester: ReportIngester,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
    ) -> None:
        self._store = store
        self._monitors = monitors
        self._ingester = ingester
        self._now = now
        self._new_id = new_id

    def with_scope(self, scope: CallerScope) -> RegistrationService:
        """Return a copy of the service that uses a caller's namespace and permissions."""
        bound = super().with_scope(scope)
        bound._monitors = self._monitors.with_scope(scope)
        return bound

    async def register(self, data: object) -> RegisteredProgram:
        """Register a program, or update its monitor."""
        fields = require_object(data)
        problems: list[FieldProblem] = []
        scheduler_id = _read_text(fields, "scheduler_id", problems, MAX_ID_LENGTH)
        service = _read_text(fields, "service_name", problems, MAX_ID_LENGTH)
        job = _read_text(fields, "job_name", problems, MAX_ID_LENGTH)
        if problems:
            raise InvalidInput(problems)
        definition: dict[str, Any] = {
            "title": f"{service}: {job}"[:200],
            "owner": coerce_text(fields.get("owner_email"), 200),
            "mention": coerce_text(fields.get("alert_user_id"), 100),
            "stale_after": "10m",
            "metadata": {"service_name": service, "job_name": job},
        }
        if schedule := extract_schedule(fields, self._now()):
            definition["schedule"] = schedule[1]
        refusal: Exception | None
        found = await self._find_monitor(scheduler_id)
        if found is None:
            found, refusal = await self._create_monitor(scheduler_id, definition)
        else:
            self._ingester.check_rate_limit(found.monitor.id)
            definition["name"] = found.monitor.name
            try:
                found, refusal = await sync_unless_refused(self._monitors, found, definition)
            except Conflict as error:  # Programs register at startup, and an error may stop them.
                refusal = error
        warning = None if refusal is None else sanitize_text(str(refusal))
        ignored = find_ignored_fields(fields, found.monitor, self._now())
        return RegisteredProgram(
            monitor=found.monitor, state=found.state, warning=warning, ignored_fields=ignored
        )

    async def record_status(
        self, scheduler_id: str, data: object, *, sender: Sender
    ) -> RegisteredProgram:
        """Record a program's status; raises ``NotFound`` if it is unregistered."""
        fields = require_object(data)
        word = fields.get("status")
        status = STATUSES.get(word.strip().lower()) if isinstance(word, str) else None
        if status is None:
            choices = ", ".join(STATUSES)
            raise InvalidInput.of("status", f"must be one of {choices}", "not_one_of")
        now = self._now()
        report = Report(
            id=self._new_id(),
            status=status,
            at=now,
            client_time=read_timestamp(fields.get("timestamp"), now),
            duration=_read_duration(fields.get("execution_time_ms")),
            error=error_summary(coerce_text(fields.get("error_message"), 100_000)),
            details=_encode_details(fields.get("metadata")),
            continues=status is ReportStatus.STARTED,
            pending=status is ReportStatus.LOG,
            host=sender.host,
            source=sender.source,
        )
        optional = {
            "timestamp": report.client_time,
            "execution_time_ms": report.duration,
            "metadata": report.details,
        }
        reported = {"status", "error_message"}
        reported.update(name for name, value in optional.items() if value is not None)
        program = await self._ingest_report(scheduler_id, report, sender)
        ignored = find_ignored_fields(fields, program.monitor, now, reported=reported)
        return replace(program, ignored_fields=ignored)

    async def record_heartbeat(
        self, scheduler_id: str, data: object = None, *, sender: Sender
    ) -> RegisteredProgram:
        """Record a program's heartbeat; no field of ``data`` has an effect."""
        now = self._now()
        report = Report(
            id=self._new_id(),
            status=ReportStatus.HEARTBEAT,
            at=now,
            host=sender.host,
            source=sender.source,
        )
        program = await self._ingest_report(scheduler_id, report, sender)
        fields = data if isinstance(data, dict) else {}
        return replace(program, ignored_fields=find_ignored_fields(fields, program.monitor, now))

    async def get(self, scheduler_id: str) -> RegisteredProgram:
        """Return a registered program; raises ``NotFound`` if the id is unknown."""
        found = await self._find_monitor(scheduler_id)
        if found is None:
            raise _not_registered_error(scheduler_id)
        return RegisteredProgram(monitor=found.monitor, state=found.state)

    async def list(self) -> Sequence[RegisteredProgram]:
        """List the registered programs."""
        query = MonitorQuery(registered=True, limit=MAX_LISTED, now=self._now())
        page = await self._monitors.page(query)
        return [
            RegisteredProgram(monitor=current.monitor, state=current.state)
            for current in page.items
            if not takes_check_ins(current.monitor)
        ]

    async def history(
        self, scheduler_id: str, limit: int
    ) -> tuple[RegisteredProgram, Sequence[Report]]:
        """Return a registered program and its newest reports."""
        found = await self.get(scheduler_id)
        return found, await self._store.list_reports(found.monitor.id, limit=limit)

    async def _ingest_report(
        self, scheduler_id: str, report: Report, sender: Sender
    ) -> RegisteredProgram:
        found = await self.get(scheduler_id)
        updated = await self._ingester.ingest(
            found.monitor.id, sender.apply_queue_metadata(report), self._scope.namespace
        )
        if updated is None:
            raise _not_registered_error(scheduler_id)
        return RegisteredProgram(monitor=updated.monitor, state=updated.state)

    async def _find_monitor(self, scheduler_id: str) -> MonitorWithState | None:
        scope = self._scope
        found = await self._store.find_by_scheduler_id(
            scope.namespace, sanitize_text(scheduler_id)[:MAX_ID_LENGTH]
        )
        if found is None or not scope.grant.allows_tags(found.monitor.spec.tags):
            return None
        return found

    async def _create_monitor(
        self, scheduler_id: str, definition: dict[str, Any]
    ) -> tuple[MonitorWithState, InvalidInput | None]:
        """Create a program's monitor, with an unused name derived from the program's id."""
        for name in candidate_names(derive_name(scheduler_id, "scheduler")):
            try:
                return await create_without_refused(
                    self._monitors, {**definition, "name": name}, scheduler_id
                )
            except InvalidInput as error:
                if not error.is_name_taken:
                    raise
                found = await self._find_monitor(scheduler_id)
                if found is not None:
                    # A concurrent request of the same program has just created the monitor.
                    return found, None
        raise InvalidInput.of(
            "scheduler_id", "is too similar to the names of other monitors", "name_taken"
        )


def status_name(report: Report) -> str:
    """Return the registration API's name for a report's status, such as ``running``."""
    return _STATUS_NAMES[report.status]


def _encode_details(details: object) -> str | None:
    """Encode a report's attached JSON. If it is too long or too deep, the report counts without."""
    try:
        text = orjson.dumps(details).decode()
    except orjson.JSONEncodeError:
        return None
    return None if details is None or len(text) > MAX_DETAILS else text


def read_details(text: str | None) -> Any:
    """Decode a report's attached JSON, unless it could be too deep to encode within a response."""
    if text is None:
        return None
    details = orjson.loads(text)
    return orjson.Fragment(text) if nesting_depth(details, MAX_DEPTH) > MAX_DEPTH else details


def _read_text(
    fields: Mapping[str, Any], name: str, problems: list[FieldProblem], max_length: int
) -> str:
    value = fields.get(name)
    if isinstance(value, int) and not isinstance(value, bool):
        value = str(value)
    if not isinstance(value, str) or not value.strip():
        add_problem(problems, name, "is required", "required")
        return ""
    if len(value) > max_length:
        message = f"must be at most {max_length:,} characters"
        add_problem(problems, name, message, "too_long")
    return sanitize_text(value.strip())


def _read_duration(value: object) -> Millis | None:
    number = read_number(value)
    return None if number is None or number > MAX_DURATION else round(number)


def _not_registered_error(scheduler_id: str) -> NotFound:
    return NotFound(f"no scheduler is registered as {scheduler_id[:100]!r}")
