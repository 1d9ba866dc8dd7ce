"""The progress and per-phase timings of an outgoing HTTP call."""

from time import perf_counter

from tocsin.delivery.http.connection import Connection
from tocsin.delivery.http.response import ResponseReader


class ConnectTimings:
    """Seconds spent on DNS, TCP, the proxy tunnel and TLS; ``None`` for a phase not reached."""

    __slots__ = ("connect", "dns", "phase", "proxy", "tls")

    def __init__(self) -> None:
        self.dns: float | None = None
        self.connect: float | None = None
        self.proxy: float | None = None
        self.tls: float | None = None
        self.phase = ""
        """The current phase, for timeout messages."""


class CallTrace:
    """The progress and timings of one outgoing HTTP call, measured with ``perf_counter``."""

    __slots__ = ("began", "opening", "reader", "redirected_after", "written", "written_at")

    def __init__(self) -> None:
        self.began = perf_counter()
        self.opening: ConnectTimings | None = None
        """Set only if the call opened a connection."""
        self.written = False
        """A byte of the request may have been written, on whichever connection."""
        self.written_at = 0.0
        self.redirected_after: float | None = None
        """When the first request was written, if others followed it."""
        self.reader: ResponseReader | None = None
        """The last exchange's response, possibly partial."""

    def begin_exchange(self, connection: Connection) -> None:
        """Record the time at which a request is written, and the reader of its response."""
        self.reader = connection.reader
        self.written = True
        self.written_at = perf_counter()
