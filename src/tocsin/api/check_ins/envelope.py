"""Takes the check-ins out of a Sentry envelope.

An envelope is a line of JSON, and then items: each a line of JSON with its type, and a payload.
Payloads other than check-ins hold the data of an application's customers, so they are skipped
unread, and no error quotes anything.
"""

import zlib
from typing import Any

import brotli
import orjson

from tocsin.domain.errors import InvalidInput

MAX_SENT = 1_000_000
MAX_UNPACKED = 5_000_000
"""The bytes of a request's body, before and after decompression."""

_MAX_JSON = 100_000
_MAX_ITEMS = 1_000


class TooLarge(InvalidInput):
    """A request exceeds a limit of its size."""


def too_large(limit: str) -> InvalidInput:
    """Return the error for a body that has more than ``limit``."""
    return TooLarge.of("body", f"has more than {limit}; send only check-ins to Tocsin")


def decompress(body: bytes, encoding: bytes) -> bytes:
    """Undo a ``Content-Encoding``; raises ``InvalidInput``."""
    try:
        if encoding in {b"", b"identity"}:
            return body
        if encoding in {b"gzip", b"deflate"}:
            # Adding 32 to the size of the window accepts the header of either format.
            unpacked = zlib.decompressobj(32 + zlib.MAX_WBITS).decompress(body, MAX_UNPACKED + 1)
        elif encoding == b"br":
            unpacked = brotli.Decompressor().process(body, output_buffer_limit=MAX_UNPACKED + 1)
        else:
            raise InvalidInput.of("Content-Encoding", "must be gzip, deflate or br")
    except zlib.error, brotli.error:
        raise InvalidInput.of("body", "is not compressed as Content-Encoding says") from None
    if len(unpacked) > MAX_UNPACKED:
        raise too_large(f"{MAX_UNPACKED:,} bytes when it is decompressed")
    return unpacked


def extract_check_ins(envelope: bytes) -> list[dict[str, Any]]:
    """Return the JSON of an envelope's check-ins; raises ``InvalidInput``."""
    found: list[dict[str, Any]] = []
    position = _find_line_end(envelope, 0) + 1
    for _ in range(_MAX_ITEMS + 1):
        if position >= len(envelope):
            return found
        start = _find_line_end(envelope, position) + 1
        line, position = envelope[position:start], start
        if line.isspace():
            continue
        header = parse_object(line)
        length = header.get("length")
        if length is None:
            end = _find_line_end(envelope, start)
        elif type(length) is int and 0 <= length <= max(0, len(envelope) - start):
            end = start + length
        else:
            raise InvalidInput.of("length", "must be the number of bytes in the item's payload")
        if header.get("type") == "check_in":
            found.append(parse_object(envelope[start:end]))
        position = end + 1
    raise too_large(f"{_MAX_ITEMS:,} items")


def parse_object(text: bytes) -> dict[str, Any]:
    """Parse a check-in, or the header of an item; raises ``InvalidInput``."""
    if len(text) > _MAX_JSON:
        raise too_large(f"{_MAX_JSON:,} bytes in a check-in or in the header of an item")
    try:
        parsed = orjson.loads(text)
    except orjson.JSONDecodeError:
        parsed = None
    if not isinstance(parsed, dict):
        raise InvalidInput.of("body", "must have a JSON object for each header and check-in")
    return parsed


def _find_line_end(envelope: bytes, start: int) -> int:
    end = envelope.find(b"\n", start)
    return len(envelope) if end < 0 else end
