"""The output of a command with ``all_runners``, in which each line begins with a runner's name."""

import re
from collections.abc import Collection
from typing import Final

LINE_SEPARATOR: Final = " | "

_CURSOR_MOVEMENT = re.compile(rb"\x1b\[\d*[ABEFGK]")


def split_shared_lines(data: bytes) -> list[bytes]:
    """Split a runner's output into lines that cannot redraw their prefix or another runner's line.

    Only the last state of a progress bar is kept. If the bar is unfinished, it ends with a carriage
    return, for ``select_shared_lines``.
    """
    *whole, rest = _CURSOR_MOVEMENT.sub(b"", data).split(b"\n")
    lines = [line.rstrip(b"\r").rpartition(b"\r")[2] for line in whole]
    _, redrawn, state = rest.rstrip(b"\r").rpartition(b"\r")
    return [*lines, state + redrawn] if state else lines


def select_shared_lines(output: str, runners: Collection[str] | None = None) -> str:
    """Return the lines of some runners or of all, without outdated states of progress bars."""
    kept: list[str] = []
    continued: set[str] = set()
    for line in reversed(output.removesuffix("\n").split("\n")):
        name = line.partition(LINE_SEPARATOR)[0]
        if (runners is None or name in runners) and not (line.endswith("\r") and name in continued):
            kept.append(f"{line}\n")
        continued.add(name)
    return "".join(reversed(kept))
