"""Stream JSON Lines from a file or standard input as UTF-8 chunks."""

import codecs
import json
import re
import sys
from collections.abc import AsyncIterator
from pathlib import Path
from typing import BinaryIO

from tocsin.cli.common.failure import usage_error
from tocsin.cli.files.text_input import input_name
from tocsin.cli.remote.duplex import CHUNK_SIZE, run_in_daemon_thread

_FIELD = re.compile(r"(- +)*[\w.-]+:( |$)|---")


def open_unbuffered(path: str) -> BinaryIO:
    """Open a file or standard input (``-``) without buffering.

    Reads then return whatever data is available, and no buffer lock can block interpreter exit.
    """
    try:
        if path == "-":
            return open(sys.stdin.fileno(), "rb", buffering=0, closefd=False)
        return Path(path).open("rb", buffering=0)
    except OSError as error:
        raise usage_error(f"cannot read {path}: {error.strerror}") from None


async def read_chunks(source: BinaryIO, path: str) -> AsyncIterator[bytes]:
    """Yield a file's content in chunks, converted to UTF-8 without a byte-order mark.

    Raises ``CommandFailed`` if it is a single document rather than JSON Lines.
    """

    async def read() -> bytes:
        return await run_in_daemon_thread(lambda: source.read(CHUNK_SIZE))

    chunk = await read()
    while len(chunk) < len(codecs.BOM_UTF32_LE) and (more := await read()):
        chunk += more
    encoding = json.detect_encoding(chunk)
    decoder = codecs.getincrementaldecoder(encoding)(errors="replace")
    if is_single_document(decoder.decode(chunk)):
        raise usage_error(
            f"{input_name(path)} is one document, and not a job on each line: "
            f"use 'tocsin jobs apply -f {path}'"
        )
    if encoding.startswith("utf-8"):  # unchanged; the server reports invalid UTF-8
        chunk = chunk.removeprefix(codecs.BOM_UTF8)
        while chunk:
            yield chunk
            chunk = await read()
        return
    decoder.reset()
    while chunk:
        yield decoder.decode(chunk).encode()
        chunk = await read()


def is_single_document(start: str) -> bool:
    """Return whether an input begins like one multi-line document or list, not like JSON Lines."""
    lines = [line.strip() for line in start.splitlines() if line.strip()[:1] not in {"", "#"}]
    if not lines:
        return False
    try:
        value = json.loads(lines[0])
    except ValueError as error:
        if _FIELD.match(lines[0]):
            return True
        # If the next line starts the same way, this is JSON Lines with one truncated line.
        unfinished = isinstance(error, json.JSONDecodeError) and error.pos >= len(lines[0])
        return unfinished and len(lines) > 1 and not lines[1].startswith(lines[0][:2])
    except RecursionError:
        return False
    return isinstance(value, list) or (
        isinstance(value, dict)
        and isinstance(value.get("jobs", value.get("monitors")), list)
        and "schedule" not in value
    )
