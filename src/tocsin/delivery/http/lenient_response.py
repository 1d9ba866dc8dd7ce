"""Lenient parsing of malformed responses, like curl's."""

import re
import sys
from collections.abc import Iterator, Sequence
from enum import Enum, auto
from typing import Protocol

from httptools import HttpParserError

_STATUS_LINE = re.compile(rb"HTTP/(?:1\.\d|[23](?:\.0)?) +(\d{3})(?!\d)", re.IGNORECASE)
_NUMBER = re.compile(rb"0*(\d+)")
_CHUNK_SIZE = re.compile(rb"[0-9A-Fa-f]{1,16}(?![0-9A-Za-z])")
_MAX_LENGTH = sys.maxsize
_PREFIX_BYTES = 64
"""Bytes of an incomplete line that are validated."""

_FRAMING = frozenset({b"content-length", b"transfer-encoding"})


class ParserCallbacks(Protocol):
    """The httptools callback interface."""

    complete: bool
    surplus: bool

    def on_message_begin(self) -> None:
        """Begin a final or interim response."""

    def on_header(self, name: bytes, value: bytes) -> None:
        """Handle one response header."""

    def on_headers_complete(self) -> None:
        """Handle the end of the response headers."""

    def on_body(self, data: bytes) -> None:
        """Handle a body chunk."""

    def on_message_complete(self) -> None:
        """Handle the end of the response."""


class _ParserState(Enum):
    """The part of the HTTP response that the parser expects next."""

    SECTION = auto()
    CHUNK_SIZE = auto()
    CHUNK_END = auto()
    TRAILER = auto()
    NOTHING = auto()


class TolerantParser:
    """A fallback parser for responses that ``httptools.HttpResponseParser`` rejects.

    Accepts bare LF, folded headers, control characters, invalid header names and spacing, padded
    chunk sizes, and a ``Content-Length`` that is repeated or combined with chunked encoding. The
    framing is then ambiguous, so the connection is never reused:
    that prevents response smuggling.
    """

    __slots__ = (
        "_body_remaining",
        "_buffer",
        "_lines",
        "_listener",
        "_next",
        "_searched",
        "_status",
    )

    def __init__(self, listener: ParserCallbacks) -> None:
        self._listener = listener
        self._buffer = bytearray()
        """Unparsed input."""
        self._searched = 0
        """Bytes searched for a line end."""
        self._lines: list[bytes] = []
        """The unfolded header lines."""
        self._body_remaining = 0
        """How many bytes follow that belong to the body."""
        self._next = _ParserState.SECTION
        self._status = 0

    def get_status_code(self) -> int:
        """Return the last parsed status."""
        return self._status

    def should_keep_alive(self) -> bool:
        """Return ``False``: a connection is never reused after a malformed response."""
        return False

    def feed_data(self, data: bytes) -> None:
        """Parse response bytes; raise ``HttpParserError`` if even lenient parsing fails."""
        left = self._buffer
        left += data
        while left and not self._listener.complete:
            if self._body_remaining:
                self._read_body()
                continue
            end = left.find(b"\n", self._searched)
            if end < 0:
                self._searched = len(left)
                self._validate_partial_line(bytes(left[:_PREFIX_BYTES]).rstrip(b"\r"))
                return
            line = bytes(left[:end]).rstrip(b"\r")
            del left[: end + 1]
            self._searched = 0
            self._read_line(line)
        if left:
            self._listener.surplus = True

    def _validate_partial_line(self, line: bytes) -> None:
        """Reject an invalid line without waiting for its end."""
        match self._next:
            case _ParserState.SECTION if not self._lines and not b"http/".startswith(
                line[:5].lower()
            ):
                _parse_status_line(line)
            case _ParserState.CHUNK_SIZE if line:
                _parse_chunk_size(line)
            case _ParserState.CHUNK_END if line:
                raise _chunk_too_long_error()

    def _read_body(self) -> None:
        chunk = bytes(self._buffer[: self._body_remaining])
        del self._buffer[: len(chunk)]
        self._body_remaining -= len(chunk)
        self._listener.on_body(chunk)
        if not self._body_remaining and self._next is _ParserState.NOTHING:
            self._listener.on_message_complete()

    def _read_line(self, line: bytes) -> None:
        match self._next:
            case _ParserState.SECTION if line[:1] in {b" ", b"\t"} and self._lines:
                self._lines[-1] += b" " + line.strip()
            case _ParserState.SECTION if line:
                if not self._lines:
                    self._status = _parse_status_line(line)
                self._lines.append(line)
            case _ParserState.SECTION if self._lines:
                self._finish_headers()
            case _ParserState.CHUNK_SIZE:
                self._body_remaining = _parse_chunk_size(line)
                self._next = (
                    _ParserState.CHUNK_END if self._body_remaining else _ParserState.TRAILER
                )
            case _ParserState.CHUNK_END:
                if line:
                    raise _chunk_too_long_error()
                self._next = _ParserState.CHUNK_SIZE
            case _ParserState.TRAILER if not line:
                self._listener.on_message_complete()

    def _finish_headers(self) -> None:
        """Emit the headers and determine the body length (RFC 9112, section 6.3)."""
        headers = list(_parse_header_lines(self._lines[1:]))
        self._lines = []
        status = self._status
        listener = self._listener
        listener.on_message_begin()
        for name, value in headers:
            if name.lower() not in _FRAMING:
                listener.on_header(name, value)
        codings = [
            coding
            for coding in _header_values(headers, b"transfer-encoding")
            if coding != b"identity"
        ]
        length = None if codings else _parse_content_length(headers)
        if codings:
            listener.on_header(b"Transfer-Encoding", codings[-1])
        elif length is not None:
            listener.on_header(b"Content-Length", b"%d" % length)
        listener.on_headers_complete()
        if status == 101:
            raise HttpParserError("it switches to another protocol")
        if status < 200 or status in {204, 304} or length == 0:
            listener.on_message_complete()
        elif codings and codings[-1] == b"chunked":
            self._next = _ParserState.CHUNK_SIZE
        else:
            self._next = _ParserState.NOTHING
            self._body_remaining = _MAX_LENGTH if length is None else length


def _parse_status_line(line: bytes) -> int:
    found = _STATUS_LINE.match(line)
    if found is None:
        raise HttpParserError("it does not begin with HTTP/ and a status")
    return int(found[1])


def _parse_chunk_size(line: bytes) -> int:
    found = _CHUNK_SIZE.match(line)
    if found is None:
        raise HttpParserError("a chunk has no size")
    return int(found[0], 16)


def _chunk_too_long_error() -> HttpParserError:
    return HttpParserError("a chunk is longer than its size")


def _parse_header_lines(lines: Sequence[bytes]) -> Iterator[tuple[bytes, bytes]]:
    for line in lines:
        name, colon, value = line.partition(b":")
        if not colon or b"\0" in line:
            raise HttpParserError("a header has no colon, or a NUL in it")
        yield name.strip(), value.replace(b"\r", b" ").strip()


def _header_values(headers: Sequence[tuple[bytes, bytes]], header: bytes) -> list[bytes]:
    """Return the comma-separated values of all headers with the given name, in lower case."""
    joined = b",".join(value for name, value in headers if name.lower() == header)
    return [element for part in joined.lower().split(b",") if (element := part.strip())]


def _parse_content_length(headers: Sequence[tuple[bytes, bytes]]) -> int | None:
    """Return the content length, or ``None`` if the body ends at EOF."""
    found = [_NUMBER.match(length) for length in _header_values(headers, b"content-length")]
    lengths = {int(match[1][:20]) for match in found if match is not None}
    if len(lengths) > 1 or None in found:
        raise HttpParserError("the Content-Length headers conflict or are invalid")
    length = lengths.pop() if lengths else None
    return None if length is None or length > _MAX_LENGTH else length
