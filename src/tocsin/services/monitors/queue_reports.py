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
) -> str | None:
    """Store a report from a queue unless it is a duplicate; errors are the same as over HTTP.

    Returns why its monitor's definition was refused, which no response tells the producer.
    """
    data, warning = _parse_body(message.body), None
    sender = Sender(source=message.queue, queued=message)
    match data:
        case {"scheduler_id": str() | int() as raw, **fields}:
            scheduler_id = str(raw).strip()
            if fields.keys() <= {"timestamp"}:
                await schedulers.record_heartbeat(scheduler_id, sender=sender)
                return None
            try:
                program = await schedulers.record_status(scheduler_id, data, sender=sender)
            except NotFound:
                # The scheduler is unknown. An HTTP client would get 404 and register, but the
                # sender of a queue message gets no response, so register it here.
                warning = (await schedulers.register(data)).warning
                program = await schedulers.record_status(scheduler_id, data, sender=sender)
            name = program.monitor.name
            _log_ignored_fields(name, program.ignored_fields)
        case {"name": str(name), **fields}:
            try:
                recorded = await reports.record_report(name, fields, sender=sender)
            except Conflict as error:
                if error.code != "conflict":  # With this code, the report is stored.
                    raise
                warning = str(error)
            else:
                _log_ignored_fields(name, recorded.ignored_fields)
                warning = recorded.warning
        case _:
            reason = "must be an object with a monitor's name, or with a scheduler_id"
            raise InvalidInput.of("body", reason, "required")
    if warning:
        log.warning("sqs.definition_ignored", monitor=name, error=warning)
    return warning and f"{name}: {warning}"


def _parse_body(body: str) -> object:
    """Parse a message, without the envelope that SNS adds by default."""
    try:
        match data := orjson.loads(body):
            case {"Type": "Notification", "TopicArn": str(), "Message": str(inner)}:
                return orjson.loads(inner)
    except ValueError as error:
        raise InvalidInput.of("body", f"is not JSON: {error}", "invalid") from None
    return data


def _log_ignored_fields(monitor: str, names: Sequence[str]) -> None:
    if names:
        log.warning("sqs.fields_ignored", monitor=monitor, fields=", ".join(names)[:1_000])
