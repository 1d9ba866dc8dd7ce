"""The options ``--expect`` and ``--usual``, and their rows in a job's or monitor's details."""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from rich.text import Text

if TYPE_CHECKING:
    from tocsin.cli.display.output import DetailView

EXPECT_HELP = (
    "Fail a run unless a number in its output meets this bound, such as 'bytes>=1000000'; "
    "repeatable; '' for none."
)
USUAL_HELP = (
    "Warn if this number in the output, or 'duration', is far from its usual values; repeatable; "
    "'' for none."
)


def parse_bounds(values: Sequence[str]) -> list[str]:
    """Return the values of ``--expect``. They are not split, because ``1,000`` is an error."""
    return [value for value in values if value]


def add_number_rows(table: DetailView, item: Mapping[str, Any]) -> None:
    """Add the bounds and usual numbers of a job or monitor, and their last values."""
    for label, field in (("Expect", "expect"), ("Usual", "usual")):
        if entries := item.get(field):
            table.add(label, Text(", ".join(entries)))
    for index, number in enumerate(item.get("numbers") or ()):
        style = "yellow" if number["warning"] else ""
        line = Text(number["warning"] or f"{number['name']}: {number['summary']}", style=style)
        table.add("" if index else "Numbers", line)
