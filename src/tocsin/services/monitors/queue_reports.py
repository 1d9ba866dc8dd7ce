"""Ingest the monitor reports and scheduler status updates that arrive through a queue."""

from collections.abc import Sequence

import orjson
import structlog

from tocsin.domain.errors import Conflict, InvalidInput, NotFound
from tocsin.services.monitors.json_reports import QueuedMessage, ReportService, Sender
from tocsin.services.monitors.self_registration import RegistrationService

log = structlog.stdlib.get_logger("tocsin.sqs")


async def ingest_message(
    message: QueuedMessage, reports: ReportService, schedulers: RegistrationService
) -> None:
    """Store a report from a queue unless it is a duplicate; errors are the same as over HTTP."""
    try:
        data = orjson.loads(message.body)
    except ValueError as error:
        raise InvalidInput.of("body", f"is not JSON: {error}", "invalid") from None
    sender = Sender(source=message.queue, queued=message)
    match data:
        case {"scheduler_id": str() | int() as raw, **fields}:
            scheduler_id = str(raw).strip()
            if fields.keys() <= {"timestamp"}:
                await schedulers.record_heartbeat(scheduler_id, sender=sender)
                return
            try:
                program = await schedulers.record_status(scheduler_id, data, sender=sender)
            except NotFound:  # An HTTP client would now register, but a producer gets no response.
                await schedulers.register(data)
                program = await schedulers.record_status(scheduler_id, data, sender=sender)
            _log_ignored_fields(program.monitor.name, program.ignored_fields)
        case {"name": str(name), **fields}:
            try:
                recorded = await reports.record_report(name, fields, sender=sender)
            except Conflict as error:  # The report is stored.
                log.warning("sqs.definition_ignored", monitor=name, error=str(error))
            else:
                _log_ignored_fields(name, recorded.ignored_fields)
                if recorded.warning:
                    log.warning("sqs.definition_ignored", monitor=name, error=recorded.warning)
        case _:
            reason = "must be an object with a monitor's name, or with a scheduler_id"
            raise InvalidInput.of("body", reason, "required")


def _log_ignored_fields(monitor: str, names: Sequence[str]) -> None:
    if names:
        log.warning("sqs.fields_ignored", monitor=monitor, fields=", ".join(names)[:1_000])
