"""The display of the health of jobs and monitors."""

from rich.text import Text

from tocsin.cli.display.output import Item

_STYLES = {
    "new": "cyan",
    "up": "green",
    "late": "yellow",
    "down": "bold red",
    "unknown": "magenta",
    "paused": "yellow",
}


def format_health(subject: Item) -> Text:
    """Format a health followed by the reason for it, such as ``down missed``."""
    name = str(subject.get("health"))
    reason = str(subject.get("reason") or "").replace("_", " ")
    return Text(f"{name} {reason}".rstrip(), style=_STYLES.get(name, ""))
