"""Selection of the line that best explains an error."""

import re

from tocsin.domain.secrets.credential_patterns import mask_credentials

_FRAME = re.compile(r'(?P<indent>[ |]*)File ".*", line \d')


def summary_line(text: str) -> str:
    """Return the exception line of a Python traceback, or else the first non-empty line.

    The first line suits other languages, which print the exception first. Credentials are masked.
    """
    lines = [line for line in text.splitlines() if line.strip()]
    line = _find_exception_line(lines) or (lines[0] if lines else "")
    return mask_credentials(" ".join(line.split()))


def _find_exception_line(lines: list[str]) -> str | None:
    """Return the exception line that follows the last frame of a Python traceback, if any."""
    exception, frame_indent = None, 0
    for line in lines:
        content = line.lstrip(" |")  # exception groups are drawn with bars
        if frame := _FRAME.match(line):
            frame_indent = len(frame["indent"])
        elif len(line) - len(content) < frame_indent:
            exception, frame_indent = content, 0
    if exception is None and lines and lines[0].startswith("Traceback (most recent call last)"):
        return lines[-1]
    return exception
