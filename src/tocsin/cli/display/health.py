"""The display of the health of jobs and monitors."""

from rich.text import Text

from tocsin.cli.display.output import Item

HEALTH_STYLES = {
    "new": "cyan",
    "up": "green",
    "late": "yellow",
    "down": "bold red",
    "unknown": "magenta",
    "paused": "yellow",
}


def format_health(subject: Item) -> Text:
    """Format a health followed by the reason for it, such as ``down (missed)``."""
    name = str(subject.get("health"))
    reason = str(subject.get("reason") or "").replace("_", " ")
    if subject.get("missed_since"):
        reason = f"missed, before that {reason}"
    return Text(f"{name} ({reason})" if reason else name, style=HEALTH_STYLES.get(name, ""))
