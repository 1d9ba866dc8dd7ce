"""A minimal HTTP/1.1 client. ``http.client`` takes longer to import than ``exec`` takes to run."""

from __future__ import annotations

import json
import os
import socket
import time
from urllib.parse import urlsplit

from tocsin.standalone.sockets import READ_SIZE, TIMEOUT, format_head, open_socket, parse_status

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from typing import Any

    from tocsin.standalone.proxy import NestedTls

MAX_RESPONSE_BYTES = 4 * 1_048_576


class Connection:
    """An HTTP connection to one server, direct or through the proxy set in the environment.

    Its methods raise ``OSError`` or ``ValueError`` if no web server responds.
    """

    def __init__(self, address: str) -> None:
        self.address = address
        self._socket: socket.socket | NestedTls | None = None
        self._target = ""
        self._headers: dict[str, str] = {}
        self._received = b""

    def post(
        self,
        path: str,
        headers: Mapping[str, str],
        body: bytes,
        *,
        method: str = "POST",
        timeout: float = TIMEOUT,
        while_waiting: Callable[[], None] | None = None,
    ) -> tuple[int, bytes]:
        """Send a request and return the status and body; the connection is kept for reuse.

        ``while_waiting`` is called each second without a response, and may raise to give up.
        """
        try:
            reused = self._socket is not None
            try:
                return self._exchange((method, path), headers, body, timeout, while_waiting)
            except (OSError, ValueError) as error:
                if not reused or is_timeout(error):
                    raise
            self.close()  # the server had closed the idle connection
            return self._exchange((method, path), headers, body, timeout, while_waiting)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """Close the socket; the next request opens another."""
        if self._socket is not None:
            self._socket.close()
        self._socket, self._received = None, b""

    def _connect(self) -> socket.socket | NestedTls:
        url = urlsplit(self.address)
        if url.scheme not in {"http", "https"} or not url.hostname:
            raise ValueError("this is not a URL such as https://tocsin.example.com")
        host = url.hostname.encode("ascii" if url.hostname.isascii() else "idna").decode()
        port = url.port or (443 if url.scheme == "https" else 80)
        name = f"[{host}]" if ":" in host else host
        authority = f"{name}:{port}" if url.port else name
        self._target, self._headers = url.path, {"Host": authority}
        variables = (f"{url.scheme}_proxy", "all_proxy")
        if any(
            os.environ.get(variable) or os.environ.get(variable.upper()) for variable in variables
        ):
            from tocsin.standalone.proxy import find_proxy

            proxy = find_proxy(self.address)
            if proxy and url.scheme == "https":
                return proxy.tunnel(host, f"{name}:{port}")
            if proxy:
                self._target = f"http://{authority}{url.path}"
                self._headers |= proxy.headers
                return proxy.connect()
        return open_socket(host, port, tls=url.scheme == "https")

    def _exchange(
        self,
        request: tuple[str, str],
        headers: Mapping[str, str],
        body: bytes,
        timeout: float,
        while_waiting: Callable[[], None] | None,
    ) -> tuple[int, bytes]:
        method, path = request
        stream = self._socket = self._socket or self._connect()
        fields = {**self._headers, "Content-Length": str(len(body)), **headers}
        stream.settimeout(TIMEOUT)
        stream.sendall(format_head(f"{method} {self._target}{path}", fields) + body)
        stream.settimeout(1.0 if while_waiting else timeout)
        deadline = time.monotonic() + timeout

        def receive() -> bool:
            while True:
                try:
                    data = stream.recv(READ_SIZE)
                except OSError as error:
                    if not (while_waiting and is_timeout(error) and time.monotonic() < deadline):
                        raise
                    while_waiting()
                else:
                    self._received += data
                    if len(self._received) > MAX_RESPONSE_BYTES:
                        raise ValueError("its response is too long")
                    return bool(data)

        return self._read_response(receive)

    def _read_response(self, receive: Callable[[], bool]) -> tuple[int, bytes]:
        def read_bytes(size: int) -> bytes:
            while len(self._received) < size:
                if not receive():
                    raise ValueError("it hung up")
            data, self._received = self._received[:size], self._received[size:]
            return data

        def read_line() -> bytes:
            while b"\n" not in self._received:
                if not receive():
                    return read_bytes(len(self._received) or 1).strip()
            return read_bytes(self._received.index(b"\n") + 1).strip()

        status, fields = 100, {}
        while status < 200:
            status = parse_status(read_line())
            fields = {
                name: value.strip()
                for name, _, value in (
                    line.lower().partition(b":") for line in iter(read_line, b"")
                )
            }
        body = b""
        reusable = fields.get(b"connection") != b"close"
        if fields.get(b"transfer-encoding") == b"chunked":
            while size := int(read_line().partition(b";")[0], 16):
                body += read_bytes(size)
                read_line()
                if len(body) > MAX_RESPONSE_BYTES:
                    raise ValueError("its response is too long")
            while read_line():
                pass  # trailers
        elif b"content-length" in fields or status == 204:
            body = read_bytes(int(fields.get(b"content-length", 0)))
        else:
            while receive():
                pass
            body, reusable = self._received, False
        if not reusable:
            self.close()
        return status, body


def normalize_address(address: str) -> str:
    """Return a server's address with a scheme, and without a final slash or the API's prefix."""
    address = address.strip().rstrip("/").removesuffix("/api/v1")
    return address if "://" in address or not address else f"http://{address}"


def parse_object(response: bytes) -> dict[str, Any] | None:
    """Return a response's JSON object, if it is one."""
    try:
        document = json.loads(response)
    except ValueError:
        return None
    return document if isinstance(document, dict) else None


def is_timeout(error: Exception) -> bool:
    """Return whether an error comes from ``settimeout`` rather than the kernel's TCP timeout."""
    return isinstance(error, socket.timeout) and error.errno is None


def describe_error(error: Exception) -> str:
    """Describe a failed request in a few lower-case words."""
    if isinstance(error, (socket.timeout, TimeoutError)):
        return "no response in time"
    return (getattr(error, "strerror", None) or str(error) or type(error).__name__).lower()
