"""Short builders of monitors and their states, for tables of cases. Enums are given by value."""

from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any

from msgspec.structs import asdict

from tests.support.build import DAY, MINUTE, NOW, cron
from tests.support.fields import assert_fields
from tests.support.monitors.monitors import monitor, report
from tocsin.domain.alerts.detection.safety_net import Outcome
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Health, Monitor, SourceEntry
from tocsin.domain.monitors.state import (
    MonitorState,
    MonitorUpdate,
    Report,
    ReportStatus,
    Run,
    Unproven,
    Unresolved,
)

HOURLY = cron("0 * * * *")
"""Its default grace is six minutes, and a report may come five minutes early."""
ADAPTER = {"entry": SourceEntry(source="web1", key="backup", fields=(), tags=())}
CHECK_IN = {"scheduler_id": "sentry:backup"}


def minute(number: int) -> Millis:
    """The instant that is this many minutes after ``NOW``."""
    return NOW + number * MINUTE


def hourly(**fields: Any) -> Monitor:
    """A monitor that is ten days old, and due at each full hour unless it gets a ``schedule``."""
    return monitor(**{"name": "backup", "schedule": HOURLY, "created_at": NOW - 10 * DAY} | fields)


def monitor_state(health: str = "up", trouble: str | None = None, **fields: Any) -> MonitorState:
    """A state that has had its health for a day."""
    fields.setdefault("since", NOW - DAY)
    return MonitorState(
        health=Health(health), trouble=AlertType(trouble) if trouble else None, **fields
    )


def down_with(trouble: str, **fields: Any) -> dict[str, Any]:
    """The fields of a state that is down and has an alert."""
    return {"health": "down", "trouble": trouble, "alerting": True} | fields


def open_run(started_at: Millis = NOW, **fields: Any) -> Run:
    """A run with the id ``a``, which has sent only its start."""
    return Run(started_at=started_at, **{"id": "a", "seen_at": started_at} | fields)


def sent(status: str, at: Millis = NOW, **fields: Any) -> Report:
    """A report."""
    return report(ReportStatus(status), at, **fields)


def unproven(outcome: str = "unknown", **fields: Any) -> Unproven:
    """One scheduled time without proof, an hour ago."""
    return Unproven(
        outcome=Outcome(outcome), **{"count": 1, "since": minute(-60), "at": minute(-60)} | fields
    )


def unresolved(trouble: str = "failed", **fields: Any) -> Unresolved:
    """A problem that began an hour ago, before a pause."""
    return Unresolved(trouble=AlertType(trouble), **{"count": 1, "since": minute(-60)} | fields)


def assert_update(update: MonitorUpdate | None, expected: Mapping[str, Any] | None) -> None:
    """Assert fields of an update and of its state.

    ``signs`` and ``warning_signs`` list the kinds of its signals, and ``changes`` the new healths.
    """
    assert_fields(
        update
        and SimpleNamespace(
            **asdict(update),
            **asdict(update.state),
            has_warned=update.state.has_warned,
            signs=[signal.sign for signal in update.signals],
            warning_signs=[signal.sign for signal in update.warnings],
            changes=[change.health for change in update.transitions],
        ),
        expected,
    )
