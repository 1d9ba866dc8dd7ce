"""The display of the health of jobs and monitors."""

from rich.text import Text

from tocsin.cli.common.times import now_ms
from tocsin.cli.display.output import Item
from tocsin.domain.instant import parse_instant

HEALTH_STYLES = {
    "new": "cyan",
    "up": "green",
    "late": "yellow",
    "down": "bold red",
    "unknown": "magenta",
    "paused": "yellow",
}


def find_missed_since(monitor: Item) -> str | None:
    """Return when the first run was due that a monitor has missed after its last failure."""
    deadline = monitor.get("deadline_at")
    has_failed = monitor.get("reason") == "failed" and not monitor.get("runs")
    is_overdue = has_failed and deadline and parse_instant(deadline) < now_ms()
    return monitor.get("due_at") if is_overdue else None


def format_health(subject: Item) -> Text:
    """Format a health followed by the reason for it, such as ``down missed``."""
    name = str(subject.get("health"))
    reason = str(subject.get("reason") or "").replace("_", " ")
    if subject.get("missed_since") or find_missed_since(subject):
        reason = f"missed, before that {reason}"
    return Text(f"{name} {reason}".rstrip(), style=HEALTH_STYLES.get(name, ""))
