"""Remove terminal control sequences from output, which often contains untrusted text."""

import json
import os
from collections.abc import Iterable
from typing import IO, Any, TextIO

from rich.console import Console, ConsoleOptions, RenderableType
from rich.segment import Segment

from tocsin.domain.control_characters import CONTROL_CHARACTERS


def sanitize(text: str) -> str:
    """Replace terminal control characters with U+FFFD."""
    return CONTROL_CHARACTERS.sub("\ufffd", text)


def to_safe_json(value: Any, *, indent: int | None = None) -> str:
    """Serialize a value as JSON with terminal control characters escaped."""
    return escape_controls(json.dumps(value, ensure_ascii=False, indent=indent))


def escape_controls(text: str) -> str:
    """Escape terminal control characters in JSON text."""
    return CONTROL_CHARACTERS.sub(lambda found: f"\\u{ord(found[0]):04x}", text)


def write_utf8(text: str, stream: TextIO) -> None:
    """Print text as UTF-8 in any locale. On a terminal, replace control characters."""
    stream.flush()
    safe = sanitize(text) if stream.isatty() else text
    stream.buffer.write(f"{safe}\n".encode())
    stream.flush()


def discard_output(stream: IO[str]) -> None:
    """Redirect a stream to the null device after its reader closed the pipe."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())


class SanitizingConsole(Console):
    """A console that replaces control characters in printed text.

    A broken pipe sets ``pipe_closed`` instead of ending the command.
    """

    pipe_closed = False

    def on_broken_pipe(self) -> None:
        """Record that the pipe's reader has exited, and discard further output."""
        self.pipe_closed = True
        discard_output(self.file)

    def render(
        self, renderable: RenderableType, options: ConsoleOptions | None = None
    ) -> Iterable[Segment]:
        """Render output as rich segments, replacing terminal control characters."""
        for segment in super().render(renderable, options):
            if segment.control is None and CONTROL_CHARACTERS.search(segment.text):
                yield Segment(sanitize(segment.text), segment.style)
            else:
                yield segment
