"""Reading JSON Lines from a file or standard input, as they arrive."""

import codecs
import json
import os
import re
import select
import sys
import time
from collections.abc import Iterator
from contextlib import nullcontext
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Any

from tocsin.cli.common.failure import usage_error
from tocsin.cli.files.text_input import input_name

CHUNK_SIZE = 2 << 20

GATHER_SECONDS = 5.0
"""How long lines from a pipe wait for further ones, since each request counts as a write."""

_FIELD = re.compile(r"(- +)*[\w.-]+:( |$)|---")


def read_lines(path: str) -> Iterator[list[bytes]]:
    """Yield the lines of a file or of standard input (``-``) in UTF-8, as many as have arrived.

    Raises ``CommandFailed`` if it is unreadable, or a single document rather than JSON Lines.
    """
    try:
        with nullcontext(sys.stdin.buffer) if path == "-" else Path(path).open("rb") as source:
            read = partial(_read_arrived, source)
            start = source.read(len(codecs.BOM_UTF32)) + read()
            encoding = json.detect_encoding(start)
            if is_single_document(start.decode(encoding, "replace")):
                raise usage_error(
                    f"{input_name(path)} is one document, and not a job on each line: "
                    f"use 'tocsin jobs apply -f {path}'"
                )
            # Bytes that are not UTF-8 stay as they are, for the server to report with their line.
            errors = "surrogateescape" if encoding.startswith("utf-8") else "replace"
            rest = b""
            for text in codecs.iterdecode(chain([start], iter(read, b"")), encoding, errors):
                *lines, rest = (rest + text.encode(errors=errors)).split(b"\n")
                yield lines
            yield [rest] if rest else []
    except OSError as error:
        raise usage_error(f"cannot read {path}: {error.strerror}") from None


def _read_arrived(source: Any) -> bytes:
    data, until = bytearray(source.read1(CHUNK_SIZE)), time.monotonic() + GATHER_SECONDS
    while (
        os.name == "posix" and 0 < len(data) < CHUNK_SIZE and (left := until - time.monotonic()) > 0
    ):
        if not select.select([source], [], [], left)[0] or not (more := source.read1(CHUNK_SIZE)):
            break
        data += more
    return bytes(data)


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
