"""A full-duplex HTTP request that reads response lines while sending the body.

httpx sends the whole body first, which deadlocks with a server that applies backpressure.
"""

import asyncio
import ssl
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Mapping
from contextlib import suppress
from threading import Thread

import h11
import httpx

from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.remote.client import CONNECT_TIMEOUT, Client

CHUNK_SIZE = 64 * 1024
"""The number of bytes read at a time, from both the input file and the server."""

CONTINUE_TIMEOUT = 2.0
"""Seconds to wait for 100 Continue before sending the body (RFC 9110, 10.1.1)."""

READ_TIMEOUT = 120.0
"""Read timeout in seconds; the server ends an idle stream after 60."""


class StreamInterrupted(Exception):
    """The connection closed before the response was complete."""


async def stream_response_lines(
    client: Client, path: str, body: AsyncIterator[bytes], headers: Mapping[str, str]
) -> AsyncGenerator[bytes]:
    """POST a body below ``/api/v1`` and yield response lines, ignoring proxies.

    Raises ``CommandFailed`` if unreachable, ``ApiError`` for an error response,
    ``StreamInterrupted`` on disconnect, and any error from ``body``.
    """
    request = client.build_streaming_request(
        "POST", path, headers={**headers, "Expect": "100-continue"}
    )
    reader, writer = await _open_connection(client, request.url)
    state = h11.Connection(h11.CLIENT)
    may_send_body = asyncio.Event()
    sending = asyncio.create_task(_send_request(state, writer, request, body, may_send_body))
    try:
        async for line in _read_response_lines(client, request, state, reader, may_send_body):
            yield line
    except (h11.RemoteProtocolError, OSError) as error:
        if sending.done() and not sending.cancelled():
            sending.result()  # the input failed, which ended the connection
        raise StreamInterrupted(_describe_error(error)) from error
    finally:
        sending.cancel()
        with suppress(asyncio.CancelledError, Exception):
            await sending
        writer.transport.abort()


async def run_in_daemon_thread[T](work: Callable[[], T]) -> T:
    """Run a blocking function in a daemon thread, which is abandoned on cancellation.

    Python waits for thread pool workers at exit, so one blocked on terminal input would hang it.
    """
    loop = asyncio.get_running_loop()
    future: asyncio.Future[T] = loop.create_future()

    def set_outcome(value: T | None, error: BaseException | None) -> None:
        if future.done():
            return
        if error is None:
            future.set_result(value)  # type: ignore[arg-type]
        else:
            future.set_exception(error)

    def run() -> None:
        value, failure = None, None
        try:
            value = work()
        except Exception as error:  # noqa: BLE001  # raised where it is waited for
            failure = error
        with suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(set_outcome, value, failure)

    Thread(target=run, daemon=True).start()
    return await future


async def _open_connection(
    client: Client, url: httpx.URL
) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    secure = url.scheme == "https"
    port = url.port or (443 if secure else 80)
    trust = client.tls_context() if secure else None
    try:
        async with asyncio.timeout(CONNECT_TIMEOUT):
            return await asyncio.open_connection(url.host, port, ssl=trust, limit=CHUNK_SIZE)
    except TimeoutError as error:
        raise client.network_error(httpx.ConnectTimeout("")) from error
    except (OSError, ssl.SSLError) as error:
        refused = isinstance(error, ConnectionRefusedError) or "Connect call failed" in str(error)
        raise client.network_error(OSError("refused") if refused else error) from error


async def _send_request(
    state: h11.Connection,
    writer: asyncio.StreamWriter,
    request: httpx.Request,
    body: AsyncIterator[bytes],
    may_send_body: asyncio.Event,
) -> None:
    head = h11.Request(
        method=request.method, target=request.url.raw_path, headers=request.headers.raw
    )
    try:
        writer.write(state.send(head) or b"")
        with suppress(TimeoutError):
            async with asyncio.timeout(CONTINUE_TIMEOUT):
                await may_send_body.wait()
        async for chunk in body:
            writer.write(state.send(h11.Data(data=chunk)) or b"")
            await writer.drain()
        writer.write(state.send(h11.EndOfMessage()) or b"")
        await writer.drain()
    except ConnectionError, ssl.SSLError:
        pass  # The reading side reports the connection error.
    except BaseException:
        writer.transport.abort()
        raise


async def _read_response_lines(
    client: Client,
    request: httpx.Request,
    state: h11.Connection,
    reader: asyncio.StreamReader,
    may_send_body: asyncio.Event,
) -> AsyncIterator[bytes]:
    head: h11.Response | None = None
    rest = bytearray()
    while True:
        event = state.next_event()
        if event is h11.NEED_DATA:
            async with asyncio.timeout(READ_TIMEOUT):
                state.receive_data(await reader.read(CHUNK_SIZE))
        elif isinstance(event, h11.InformationalResponse):
            may_send_body.set()
        elif isinstance(event, h11.Response):
            head = event
            if head.status_code == 200:
                _require_ndjson(client, head)
                may_send_body.set()
        elif isinstance(event, h11.Data):
            rest += event.data
            if head is not None and head.status_code == 200:
                *lines, last = rest.split(b"\n")
                for line in lines:
                    yield bytes(line)
                rest = last
        else:
            break
    if head is None:
        raise StreamInterrupted("it closed the connection without a response")
    if head.status_code != 200:
        raw = [(name, value) for name, value in head.headers if name != b"transfer-encoding"]
        raise client.response_error(
            httpx.Response(head.status_code, headers=raw, content=bytes(rest), request=request)
        )


def _require_ndjson(client: Client, head: h11.Response) -> None:
    kind = dict(head.headers).get(b"content-type", b"").decode("latin-1")
    if not kind.startswith("application/x-ndjson"):
        raise CommandFailed(
            f"{client.server} does not take streams of jobs: it returned "
            f"{kind or 'no content type'}",
            exit_code=ExitCode.UNREACHABLE,
        )


def _describe_error(error: Exception) -> str:
    if isinstance(error, TimeoutError):
        return f"it sent nothing for {READ_TIMEOUT:g} s"
    if isinstance(error, h11.RemoteProtocolError):
        return "it closed the connection in the middle of its response"
    return getattr(error, "strerror", None) or str(error) or type(error).__name__
