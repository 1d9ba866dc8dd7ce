"""The display of the health of jobs and monitors."""

from rich.text import Text

from tocsin.cli.display.output import Item
from tocsin.domain.wording.alert_types import get_alert_words

HEALTH_STYLES = {
    "new": "cyan",
    "up": "green",
    "late": "yellow",
    "down": "bold red",
    "unknown": "magenta",
    "paused": "yellow",
}


def label_problem(item: Item, field: str) -> str:
    """Return the server's label for the alert type in ``field``. Up to 0.7.0, it sent none."""
    return str(item.get("label") or get_alert_words(item.get(field, "")).label)


def format_health(subject: Item) -> Text:
    """Format a health followed by the reason for it, such as ``down missed``."""
    name = str(subject.get("health"))
    reason = str(subject.get("reason") or "").replace("_", " ")
    if subject.get("missed_since"):
        reason = f"missed, before that {reason}"
    return Text(f"{name} {reason}".rstrip(), style=HEALTH_STYLES.get(name, ""))
