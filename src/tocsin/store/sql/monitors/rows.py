"""Row conversion for monitors."""

from functools import lru_cache
from operator import attrgetter
from typing import Any

import msgspec
import structlog
from sqlalchemy import select

from tocsin.domain.duration import parse_duration
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.codec import monitor_spec_from_json, monitor_spec_text
from tocsin.domain.monitors.model import Monitor, MonitorOrigin, MonitorSpec, SourceEntry
from tocsin.domain.monitors.start_end_pairing import is_delayed
from tocsin.domain.monitors.state import MonitorState, Report, ReportStatus, SkipReason, Transition
from tocsin.domain.schedule.zones import zone_offsets
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.sql.common.codecs import Codec, StructCodec
from tocsin.store.sql.common.rows import fold_case, load_json, sanitize_text
from tocsin.store.sql.monitors.tables import monitors, watches

log = structlog.stdlib.get_logger("tocsin.store")


FIND_MONITORS = select(monitors, watches.c.reports, watches.c.data).join_from(
    monitors, watches, watches.c.monitor_id == monitors.c.id
)


class _ReportData(msgspec.Struct, omit_defaults=True, rename={"client_time": "told_at"}):
    """The fields of a monitor report that are stored as JSON instead of in their own columns."""

    client_time: int | None = None
    run: str = ""
    exit_status: int | None = None
    duration: int | None = None
    error: str | None = None
    details: str | None = None
    source: str | None = None
    ignored: bool = False
    host: str | None = None
    skip_reason: SkipReason | None = None
    delay: int | None = None


_REPORT = StructCodec(_ReportData)
_data_of = attrgetter(*_ReportData.__struct_fields__)
_ORIGINS = {origin.value: origin for origin in MonitorOrigin}

MONITOR_STATE = StructCodec(MonitorState)
TRANSITION = Codec(Transition)


def report_row(monitor_id: str, report: Report) -> tuple[Any, ...]:
    """Encode a ``reports`` row."""
    stored = _ReportData(*_data_of(report))
    stored.delay = report.delay if is_delayed(report) else None
    data = _REPORT.dump(stored)
    return monitor_id, report.id, report.at, report.status._value_, len(report.body or b""), data


def report_from_row(row: Any) -> Report:
    """Decode a ``reports`` row, without the body."""
    data = msgspec.structs.asdict(_REPORT.load(row.data))
    return Report(id=row.id, at=row.at, status=ReportStatus(row.said), size=row.size, **data)


def state_row(state: MonitorState) -> dict[str, Any]:
    """Encode the columns of ``watches`` that hold a state."""
    return {
        "health": state.health.value,
        "due_at": state.due_at,
        "look_at": state.check_at,
        "data": MONITOR_STATE.dump(state),
    }


def monitor_row(monitor: Monitor) -> dict[str, Any]:
    """Encode a ``monitors`` row."""
    spec = monitor.spec
    return {
        "id": monitor.id,
        "namespace": monitor.namespace,
        "name": monitor.name,
        "ping_id": monitor.ping_id,
        "slug": sanitize_text(monitor.slug),
        "scheduler_id": None
        if monitor.scheduler_id is None
        else sanitize_text(monitor.scheduler_id),
        "origin": monitor.origin.value,
        "version": monitor.version,
        "created_at": monitor.created_at,
        "updated_at": monitor.updated_at,
        "search": fold_case(
            "\n".join((monitor.name, spec.title, spec.description, spec.owner or ""))
        ),
        "spec": monitor_spec_text(monitor),
    }


def monitor_from_row(row: Any) -> Monitor:
    """Decode a ``monitors`` row; raises ``StoreCorrupt`` for bad data or an unknown time zone."""
    try:
        spec, entry = _decode_spec(row.spec)
        return Monitor(
            id=row.id,
            namespace=row.namespace,
            name=row.name,
            spec=spec,
            entry=entry,
            ping_id=row.ping_id,
            slug=row.slug,
            scheduler_id=row.scheduler_id,
            origin=_ORIGINS[row.origin],
            version=row.version,
            created_at=row.created_at,
            updated_at=row.updated_at,
        )
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise StoreCorrupt(f"the stored monitor {row.name!r} cannot be read: {error}") from error


def decode_monitor(row: Any) -> MonitorWithState:
    """Decode a ``monitors`` row that is joined with its state."""
    return MonitorWithState(
        monitor=monitor_from_row(row), state=MONITOR_STATE.load(row.data), reports=row.reports
    )


def try_decode_monitor(row: Any) -> MonitorWithState | StoreCorrupt:
    """Decode a monitor with its state; if it is unreadable, log the error and return it."""
    try:
        return decode_monitor(row)
    except StoreCorrupt as error:
        log.error("monitor.unreadable", monitor=row.name, error=str(error))  # noqa: TRY400
        return error


def parse_monitor_retention(text: str) -> Millis | None:
    """Extract only the retention from a stored monitor definition."""
    try:
        return parse_duration(own) if (own := load_json(text).get("retention")) else None
    except ValueError, TypeError, AttributeError:
        return None


@lru_cache(maxsize=10_000)
def _decode_spec(text: str) -> tuple[MonitorSpec, SourceEntry | None]:
    """Decode a monitor definition, cached across reports and identical monitors."""
    data = load_json(text)
    spec = monitor_spec_from_json(data)
    if spec.schedule is not None:
        zone_offsets(spec.schedule.timezone)
    return spec, msgspec.convert(data["entry"], SourceEntry) if "entry" in data else None
