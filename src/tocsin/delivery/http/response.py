"""Parsing HTTP responses, with size limits."""

from time import perf_counter

import httptools
from msgspec import Struct

from tocsin.delivery.http.failure import CallFailed
from tocsin.delivery.http.headers import ResponseHeaders, parse_headers
from tocsin.delivery.http.lenient_response import TolerantParser

MAX_NON_BODY_BYTES = 65_536
"""Maximum consecutive bytes of headers, 1xx responses, chunk extensions or trailers."""

DISCARD_FACTOR = 8
"""The multiple of ``max_body`` that is discarded before closing, to let the peer finish."""

TLS_ALERT = b"\x15\x03"
"""The start of a TLS server's reply to plain text."""

MAX_CACHED_SECTIONS = 1_024
"""Maximum header sections in the cache."""
MAX_LOOKUP_BYTES = 16_384
"""Larger responses bypass the header cache, which would save little."""
MAX_CACHED_BYTES = 4_096
"""Maximum size of a cached section."""

MAX_COPIED_BYTES = 65_536
"""A longer start of a body is kept in a buffer that grows in place."""


_NONE: list[tuple[bytes, bytes]] = []
"""A shared empty list; each response gets its own."""


class CachedHeaders(Struct, frozen=True, gc=False):
    """A response's parsed status and headers, cached for responses with identical headers."""

    status: int
    keep_alive: bool
    length: int
    """The body's length in bytes."""
    headers: list[tuple[bytes, bytes]]
    section: ResponseHeaders


class HeaderCache:
    """A cache of recently parsed response headers, keyed by their raw bytes.

    A server's response headers usually change only once a second, with the date, and a lookup is
    ten times faster than parsing.
    """

    __slots__ = ("_cache", "get")

    def __init__(self) -> None:
        self._cache: dict[bytes, CachedHeaders] = {}
        self.get = self._cache.get

    def __len__(self) -> int:
        return len(self._cache)

    def add(self, section: bytes, found: CachedHeaders) -> None:
        """Cache a parsed block of headers, clearing the cache first if it is full."""
        if len(self._cache) >= MAX_CACHED_SECTIONS:
            self._cache.clear()
        self._cache[section] = found


class ResponseReader:
    """An incremental HTTP response parser that holds the state of the current response.

    Call `begin` per request, `feed` until it returns true, and `end` when the peer closes. Only the
    arrival of the first byte is timed.
    """

    __slots__ = (
        "_cache",
        "_excerpt",
        "_max_body",
        "_non_body_bytes",
        "_parser",
        "_raw",
        "_to_head",
        "body",
        "complete",
        "cut_off",
        "first_byte_at",
        "headers",
        "keep_alive",
        "section",
        "size",
        "status",
        "surplus",
    )

    def __init__(self, cache: HeaderCache | None = None) -> None:
        """Create a reader; ``cache`` is an optional cache of parsed headers."""
        self._parser: httptools.HttpResponseParser | TolerantParser
        self._parser = httptools.HttpResponseParser(self)
        self._cache = cache
        self.surplus = False
        """Whether unexpected bytes arrived, which rules out reuse."""
        self.begin(to_head=False, max_body=0, excerpt=0)

    def begin(self, *, to_head: bool, max_body: int, excerpt: int) -> None:
        """Reset for a new request."""
        self.status = 0
        self.headers = _NONE
        self.section: ResponseHeaders | None = None
        """The parsed headers, if already available."""
        self.size = 0
        self.cut_off = False
        """Whether more of the body may have been on its way when the connection ended."""
        self.complete = False
        self.keep_alive = False
        self.first_byte_at = 0.0
        self._to_head = to_head
        self._max_body = max_body
        self._excerpt = excerpt
        self.body: bytes | bytearray = b"" if excerpt <= MAX_COPIED_BYTES else bytearray()
        """The kept start of the body."""
        self._non_body_bytes = 0
        self._raw: bytes | None = b""
        """The bytes so far, for a lenient reparse; ``None`` if already reparsed or too long."""

    def discard(self) -> None:
        """Break the reference cycle with the parser; the reader is unusable afterwards."""
        del self._parser

    @property
    def exceeds_max_body(self) -> bool:
        """Whether more than ``max_body`` bytes were read."""
        return self.size > self._max_body

    def header(self, name: bytes) -> bytes | None:
        """Return the value of the first header with this lower-case name, or ``None``."""
        for key, value in self.headers:
            if key.lower() == name:
                return value
        return None

    def feed(self, data: bytes) -> bool:
        """Parse bytes; return whether the response is complete.

        Raises `CallFailed` (``protocol``) for invalid or oversized input.
        """
        if self.first_byte_at:
            return self._feed_parser(data)
        self.first_byte_at = perf_counter()
        cache = self._cache
        if cache is None or self._to_head or len(data) > MAX_LOOKUP_BYTES:
            return self._feed_parser(data)
        section, ending, body = data.partition(b"\r\n\r\n")
        found = cache.get(section)
        if found is None:
            complete = self._feed_parser(data)
            # Cache only if the rest is exactly the body, so the headers determine its length.
            whole = complete and ending and self.size == len(body) and not self.surplus
            if (
                whole
                and self._raw is not None
                and not self.exceeds_max_body
                and len(section) <= MAX_CACHED_BYTES
            ):
                self.section = parse_headers(self.headers)
                cache.add(
                    section,
                    CachedHeaders(
                        self.status, self.keep_alive, self.size, self.headers, self.section
                    ),
                )
            return complete
        length = found.length
        if not ending or len(body) != length or length > self._max_body:
            return self._feed_parser(data)
        # The parser is bypassed, and stays ready for the next response.
        self.status = found.status
        self.keep_alive = found.keep_alive
        self.headers = found.headers
        self.section = found.section
        self.size = length
        self.body = body if length <= self._excerpt else body[: self._excerpt]
        self.complete = True
        return True

    def _feed_parser(self, data: bytes) -> bool:
        self._non_body_bytes += len(data)
        try:
            self._parser.feed_data(data)
        except (httptools.HttpParserError, httptools.HttpParserUpgrade) as error:
            # Bytes after a complete response only prevent reuse of the connection.
            if self.complete:
                self.surplus = True
            else:
                self._reparse_leniently(error, data)
        if self.complete:
            if self._to_head:
                # The parser now waits for a body that will not come.
                self._parser = httptools.HttpResponseParser(self)
            if self._raw:
                self._raw = b""
            return True
        if self._non_body_bytes > MAX_NON_BODY_BYTES:
            raise _headers_too_large_error()
        if self._raw is not None:
            fits = len(self._raw) + len(data) <= MAX_NON_BODY_BYTES
            self._raw = self._raw + data if fits else None
        return False

    def _reparse_leniently(self, error: Exception, data: bytes) -> None:
        if self._raw is None or self.status == 101 or isinstance(error.__context__, CallFailed):
            raise self._translate_parser_error(error, data) from None
        whole, first_byte_at = self._raw + data, self.first_byte_at
        self.begin(to_head=self._to_head, max_body=self._max_body, excerpt=self._excerpt)
        self.first_byte_at = first_byte_at
        self._non_body_bytes = len(whole)
        self._raw = None
        self._parser = TolerantParser(self)
        try:
            self._parser.feed_data(whole)
        except httptools.HttpParserError as worse:
            raise self._translate_parser_error(worse, whole) from None

    def end(self) -> bool:
        """Handle the end of the connection; return whether the response is complete."""
        if self.status < 200 or self.complete:
            return self.complete
        # Several headers are one with commas; the last coding decides, as for the parser.
        codings = [value for name, value in self.headers if name.lower() == b"transfer-encoding"]
        if not codings:
            self.complete = self.header(b"content-length") is None
        else:
            self.complete = codings[-1].lower().rpartition(b",")[2].strip() != b"chunked"
        return self.complete

    def _translate_parser_error(self, error: Exception, data: bytes) -> CallFailed:
        cause = error.__context__
        if isinstance(cause, CallFailed):
            return cause
        if self.status == 101:
            return CallFailed("protocol", "the response switches to another protocol")
        if not self.status and data.startswith(TLS_ALERT):
            return CallFailed("protocol", "the server uses TLS on this port; use https://")
        return CallFailed("protocol", f"the response is not valid HTTP/1.1 ({error})")

    # Parser callbacks.

    def on_message_begin(self) -> None:
        """Start a new header list, or flag unexpected data after a complete response."""
        if self.complete:
            self.surplus = True
        else:
            self.headers = []

    def on_header(self, name: bytes, value: bytes) -> None:
        """Store a response header, ignoring trailers."""
        # Once the status is set, further headers are trailers.
        if not self.status:
            self.headers.append((name, value))

    def on_headers_complete(self) -> None:
        """Validate the status and header size, and store the status and keep-alive flag."""
        if self.complete:
            return
        parser = self._parser
        status = parser.get_status_code()
        if status < 100:
            raise CallFailed("protocol", f"the response has the status {status}")
        headers = self.headers
        if self._non_body_bytes > MAX_NON_BODY_BYTES and (
            sum(len(name) + len(value) for name, value in headers) > MAX_NON_BODY_BYTES
        ):
            raise _headers_too_large_error()
        self.status = status
        self.keep_alive = parser.should_keep_alive()
        if self._to_head and status >= 200:
            self.complete = True
            # A stray chunk would be undetectable.
            if self.header(b"transfer-encoding") is not None:
                self.keep_alive = False

    def on_body(self, data: bytes) -> None:
        """Add a chunk to the body's byte count, and keep the first bytes as an excerpt."""
        if self.complete:
            self.surplus = True
            return
        self._non_body_bytes = 0
        self.size += len(data)
        capacity = self._excerpt - len(self.body)
        if capacity > 0:
            self.body += data[:capacity]
        if self.size > self._max_body * (1 + DISCARD_FACTOR):
            self.complete = True
            self.keep_alive = False

    def on_message_complete(self) -> None:
        """Complete the response, or reset after a 1xx."""
        if self.status >= 200:
            self.complete = True
        elif self.status != 101:
            self.status = 0
            self.headers = _NONE


def _headers_too_large_error() -> CallFailed:
    return CallFailed(
        "protocol", f"the response's header section or trailer is over {MAX_NON_BODY_BYTES} bytes"
    )
