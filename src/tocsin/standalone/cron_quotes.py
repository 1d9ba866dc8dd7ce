"""Recognition of a cron expression that the shell has split, because it had no quotes."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

NEEDS_QUOTES = '--cron needs quotes around its expression: --cron "0 2 * * *"'

_OTHER_FIELDS = 4


def is_split_cron(value: str, following: Sequence[str]) -> bool:
    """Whether the value of ``--cron`` and the arguments that follow it are one expression.

    The shell may have replaced each ``*`` with the names of all files, which then repeat.
    """
    fields = following[:_OTHER_FIELDS]
    if len(value.split()) != 1 or value.startswith("@") or len(fields) < _OTHER_FIELDS:
        return False
    if any(field.startswith("-") for field in fields):
        return False
    hour = fields[0]
    return not hour.strip("0123456789*/,-") or hour in following[1:]
