"""Read text from files and standard input, detecting its encoding."""

import json
import sys
from pathlib import Path

from tocsin.cli.common.failure import usage_error
from tocsin.domain.json_errors import locate_decode_error

MAX_BYTES = 128 * 1024 * 1024
"""The maximum size of an input file. Parsing takes several times as much memory."""


def read_input(path: str, what: str = "") -> str:
    """Read a file or standard input (``-``) in UTF-8, UTF-16 or UTF-32, normalizing line ends.

    Unreadable or oversized input raises ``CommandFailed``, its message prefixed with ``what``.
    """
    where = input_name(path)
    try:
        if path == "-":
            data = sys.stdin.buffer.read(MAX_BYTES + 1)
        else:
            with Path(path).open("rb") as file:
                data = file.read(MAX_BYTES + 1)
    except OSError as error:
        raise usage_error(f"{what}cannot read {where}: {error.strerror}") from None
    if len(data) > MAX_BYTES:
        raise usage_error(
            f"{what}{where} is larger than {MAX_BYTES // 1024**2} MiB; split it into smaller files"
        )
    return _decode_text(data, f"{what}{where}")


def input_name(path: str) -> str:
    """Return the name of an input for use in messages."""
    return "standard input" if path == "-" else path


def _decode_text(data: bytes, where: str) -> str:
    """Decode bytes, detecting the encoding from a byte-order mark or the position of zero bytes."""
    encoding = json.detect_encoding(data[:4])
    try:
        text = data.decode(encoding)
    except UnicodeDecodeError as error:
        line, column = locate_decode_error(error)
        name = "UTF-8" if encoding.startswith("utf-8") else encoding.upper()
        raise usage_error(
            f"{where}, line {line}, column {column}: it is not {name}",
            hint="Save it as UTF-8. For a file from Windows, try: iconv -f WINDOWS-1252 -t UTF-8",
        ) from None
    return text.replace("\r\n", "\n").replace("\r", "\n") if "\r" in text else text
