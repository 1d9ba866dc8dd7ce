"""Rendering of monitors and their history in the JSON format of the healthchecks.io API."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.monitors.due_times import due_after_report
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import Report, ReportStatus, Transition
from tocsin.services.monitors.healthchecks_api import derive_unique_key, to_check_fields
from tocsin.store.port.monitors import MonitorWithState

_STATUSES = {
    Health.NEW: "new",
    Health.UP: "up",
    Health.LATE: "grace",
    Health.DOWN: "down",
    Health.UNKNOWN: "new",
    Health.PAUSED: "paused",
}
_TYPES = {
    ReportStatus.STARTED: "start",
    ReportStatus.SUCCEEDED: "success",
    ReportStatus.ENDED: "log",
    ReportStatus.SKIPPED: "log",
    ReportStatus.FAILED: "fail",
    ReportStatus.HEARTBEAT: "log",
    ReportStatus.LOG: "log",
}
_METHODS = frozenset({"GET", "HEAD", "POST", "PUT"})


@dataclass(frozen=True, kw_only=True, slots=True)
class CheckRenderContext:
    """The per-request values needed to render monitors as healthchecks.io checks."""

    now: Millis
    version: int
    """The healthchecks API version."""
    base: str
    """This server's base URL."""
    channels: Mapping[str, str] | None
    """Channel ids by name; ``None`` for read-only keys, which get no ping URLs."""
    badges: str | None
    """The base URL of the namespace's badges, if they are public."""

    def check_url(self, record: MonitorWithState) -> str:
        """Return a check's API URL; read-only keys get a URL without the secret ping UUID."""
        ref = derive_unique_key(record) if self.channels is None else record.monitor.ping_id
        return f"{self.base}/api/v{self.version}/checks/{ref}"


def check_json(record: MonitorWithState, view: CheckRenderContext) -> dict[str, Any]:
    """Render a monitor as a check object of the healthchecks.io API."""
    monitor, state = record.monitor, record.state
    health = state.health_at(view.now)
    started = any(not run.expired for run in state.runs)
    last_ping = max(state.succeeded_at or 0, state.failed_at or 0) or None
    if started and health is Health.UP:  # A start does not change the status of a check.
        if last_ping is None:
            health = Health.NEW
        elif (due_after_report(monitor.spec, last_ping) or view.now) < view.now:
            health = Health.LATE
    rendered: dict[str, Any] = {
        **to_check_fields(record, view.channels),
        "n_pings": record.reports,
        "status": "started" if started and view.version == 1 else _STATUSES[health],
        "started": started,
        "last_ping": _format_timestamp(last_ping),
        "next_ping": _format_timestamp(
            state.due_at if health in {Health.UP, Health.LATE} else None
        ),
    }
    if state.duration is not None:
        rendered["last_duration"] = state.duration // SECOND
    if view.badges is not None:
        rendered["badge_url"] = f"{view.badges}/{monitor.name}.svg?states=2"
    if view.channels is None:
        rendered["unique_key"] = derive_unique_key(record)
    else:
        url = view.check_url(record)
        rendered |= {
            "uuid": monitor.ping_id,
            "ping_url": f"{view.base}/ping/{monitor.ping_id}",
            "update_url": url,
            "pause_url": f"{url}/pause",
            "resume_url": f"{url}/resume",
        }
    return rendered


def pings_json(
    record: MonitorWithState, reports: Sequence[Report], view: CheckRenderContext
) -> list[dict[str, Any]]:
    """Render a monitor's reports, given newest first, as pings of the healthchecks.io API."""
    rendered = []
    starts: dict[str, Millis] = {}
    for index, report in reversed(list(enumerate(reports))):
        number = record.reports - index
        address, method, program = _parse_source(report.source or "")
        ping: dict[str, Any] = {
            "type": "ign" if report.ignored else _TYPES[report.status],
            "date": _to_datetime(report.at).isoformat(),
            "n": number,
            "scheme": view.base.partition(":")[0],
            "remote_addr": address,
            "method": method,
            "ua": program,
            "rid": report.run or None,
            "body_url": f"{view.check_url(record)}/pings/{number}/body" if report.size else None,
        }
        if report.status is ReportStatus.STARTED:
            starts[report.run] = starts.get(report.run, report.at) if report.run else report.at
        elif report.status in {ReportStatus.SUCCEEDED, ReportStatus.FAILED}:
            began = starts.pop(report.run, None)
            duration = report.duration
            if duration is None and began is not None:
                duration = report.at - began
            if duration is not None:
                ping["duration"] = duration / SECOND
        rendered.append(ping)
    return rendered[::-1]


def status_changes_json(
    transitions: Sequence[Transition], since: Millis, until: Millis
) -> list[dict[str, Any]]:
    """Render a check's up and down transitions, newest first."""
    flips: list[dict[str, Any]] = []
    before = None
    for change in reversed(transitions):
        if change.health not in {Health.UP, Health.DOWN} or change.health is before:
            continue
        before = change.health
        if since <= change.at < until:
            flips.append(
                {"timestamp": _format_timestamp(change.at), "up": int(before is Health.UP)}
            )
    return flips[::-1]


def badges_json(address: str) -> dict[str, str]:
    """Return a status badge's URLs, for each format with two states (up, down) or three (late)."""
    return {
        f"{form}{'3' if states == '3' else ''}": f"{address}.{form}?states={states}"
        for form in ("svg", "json", "shields")
        for states in ("2", "3")
    }


def _parse_source(source: str) -> tuple[str, str, str]:
    """Split a report's ``source`` text into client address, HTTP method and user agent."""
    address, _, rest = source.partition(" ")
    method, _, program = rest.partition(" ")
    return (address, method, program) if method in _METHODS else (address, "POST", rest)


def _to_datetime(at: Millis) -> datetime:
    return datetime.fromtimestamp(at / SECOND, UTC)


def _format_timestamp(at: Millis | None) -> str | None:
    return None if at is None else _to_datetime(at // SECOND * SECOND).isoformat()
