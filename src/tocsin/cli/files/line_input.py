"""Lines of JSON from a file or standard input, piece by piece, as UTF-8."""

import codecs
import json
import re
import sys
from collections.abc import AsyncIterator
from pathlib import Path
from typing import BinaryIO

from tocsin.cli.files.text_input import unusable, where_of
from tocsin.cli.remote.duplex import PIECE, in_background

_FIELD = re.compile(r"(- +)*[\w.-]+:( |$)|---")


def opened(path: str) -> BinaryIO:
    """A file without a buffer, so that what is there is sent, and no lock is held at the end."""
    try:
        if path == "-":
            return open(sys.stdin.fileno(), "rb", buffering=0, closefd=False)
        return Path(path).open("rb", buffering=0)
    except OSError as error:
        raise unusable(f"cannot read {path}: {error.strerror}") from None


async def pieces(source: BinaryIO, path: str) -> AsyncIterator[bytes]:
    """What is in a source, without a byte-order mark.

    Raises ``CommandFailed`` where it begins as one document, of which no line is a job.
    """

    async def read() -> bytes:
        return await in_background(lambda: source.read(PIECE))

    piece = await read()
    while len(piece) < len(codecs.BOM_UTF32_LE) and (more := await read()):
        piece += more
    encoding = json.detect_encoding(piece)
    decoder = codecs.getincrementaldecoder(encoding)(errors="replace")
    if is_document(decoder.decode(piece)):
        raise unusable(
            f"{where_of(path)} is one document, and not a job on each line: "
            f"use 'tocsin jobs apply -f {path}'"
        )
    if encoding.startswith("utf-8"):  # as it is: the server says where it is none
        piece = piece.removeprefix(codecs.BOM_UTF8)
        while piece:
            yield piece
            piece = await read()
        return
    decoder.reset()
    while piece:
        yield decoder.decode(piece).encode()
        piece = await read()


def is_document(start: str) -> bool:
    """Whether a text that begins so is JSON or YAML over several lines, or a list."""
    lines = [line.strip() for line in start.splitlines() if line.strip()[:1] not in {"", "#"}]
    if not lines:
        return False
    try:
        value = json.loads(lines[0])
    except ValueError as error:
        if _FIELD.match(lines[0]):
            return True
        # A line that was cut off is one bad line among others, which begin as it does.
        unfinished = isinstance(error, json.JSONDecodeError) and error.pos >= len(lines[0])
        return unfinished and len(lines) > 1 and not lines[1].startswith(lines[0][:2])
    except RecursionError:
        return False
    return isinstance(value, list) or (
        isinstance(value, dict)
        and isinstance(value.get("jobs", value.get("monitors")), list)
        and "schedule" not in value
    )
