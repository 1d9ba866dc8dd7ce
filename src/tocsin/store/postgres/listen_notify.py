"""Messages between nodes over PostgreSQL's ``LISTEN`` and ``NOTIFY``.

Delivery is best effort: no messages arrive behind a transaction pooler, and some are lost during a
reconnect. Nodes then rely on polling. See https://www.postgresql.org/docs/current/sql-notify.html.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import psycopg
import structlog

from tocsin.domain.errors import StoreUnavailable
from tocsin.store.postgres.connector import Connector, redact_dsn
from tocsin.store.postgres.errors import translate_error
from tocsin.store.postgres.failover import RESPONSE_TIMEOUT, shut_down_socket
from tocsin.store.sql.common.errors import translated_errors

log = structlog.stdlib.get_logger("tocsin.store")

_CHANNEL = """
    SELECT coalesce((
        SELECT 'tocsin_' || relnamespace FROM pg_class
        WHERE oid = to_regclass('timers') AND relnamespace::regnamespace::text <> 'public'
    ), 'tocsin')"""
"""Channels span a database, so each schema has its own. ``public`` keeps that of older nodes."""

RECONNECT_DELAY = 1.0
"""Seconds between connection attempts."""

WRITABLE_CHECK_INTERVAL = 10.0
"""Seconds between checks that the server is writable; if not, peers may have moved."""

LISTENER_TIMEOUT = 10_000
"""Milliseconds before the server drops a stuck listener, which could fill its 8 GB queue."""


class PostgresNotifications:
    """Broadcasts messages to all nodes that share a database and schema, including this node.

    The ``receive`` callback runs in the event loop for each message. The ``missed`` callback runs
    when messages may have been lost.
    """

    def __init__(self, url: str) -> None:
        self._connector = Connector(url)
        self._name = redact_dsn(url)
        self._channel = ""
        self._sending: psycopg.AsyncConnection[Any] | None = None
        self._in_use = asyncio.Lock()
        """uvloop aborts the process if a descriptor is closed while it is awaited."""
        self._listening: asyncio.Task[None] | None = None

    async def start(self, receive: Callable[[bytes], None], missed: Callable[[], None]) -> None:
        """Start listening, retrying until the server is available."""
        self._listening = asyncio.create_task(self._listen_forever(receive, missed), name="notices")

    async def stop(self) -> None:
        """Close the connections."""
        if self._listening is not None:
            self._listening.cancel()
            with suppress(asyncio.CancelledError):
                await self._listening
        await self._disconnect_sender()

    async def send(self, message: bytes) -> None:
        """Broadcast a message of less than 8,000 bytes; raises ``StoreError`` on failure."""
        async with self._in_use:
            with translated_errors(translate_error, self._name):
                try:
                    self._sending = self._sending or await self._connect()
                    await _execute(
                        self._sending, "SELECT pg_notify(%s, %s)", self._channel, message.decode()
                    )
                except BaseException:
                    # Also on cancellation, which would leave an unread response.
                    await self._close_send_connection()
                    raise

    async def _disconnect_sender(self) -> None:
        async with self._in_use:
            await self._close_send_connection()

    async def _close_send_connection(self) -> None:
        sending, self._sending = self._sending, None
        if sending is not None:
            with suppress(psycopg.Error):
                await sending.close()

    async def _connect(self) -> psycopg.AsyncConnection[Any]:
        conn = await self._connector.connect_async()
        try:
            ((self._channel,),) = await (await _execute(conn, _CHANNEL)).fetchall()
        except BaseException:
            await conn.close()
            raise
        return conn

    async def _listen_forever(
        self, receive: Callable[[bytes], None], missed: Callable[[], None]
    ) -> None:
        first = True
        while True:
            try:
                async with await self._connect() as conn:
                    # Handles notifications that arrive before the response to LISTEN.
                    conn.add_notify_handler(
                        lambda notification: receive(notification.payload.encode())
                    )
                    await _execute(conn, f"SET tcp_user_timeout = {LISTENER_TIMEOUT}")
                    await _execute(conn, f"LISTEN {self._channel}")
                    if not first:
                        missed()
                    first = False
                    while True:
                        with suppress(TimeoutError):
                            async with asyncio.timeout(WRITABLE_CHECK_INTERVAL):
                                await self._dispatch_messages(conn, receive)
                        await _check_writable(conn)
            except Exception as error:  # noqa: BLE001  # the listener must survive any error
                log.info(
                    "notices.interrupted", database=self._name, error=" ".join(str(error).split())
                )
            # The sender must reconnect too, in case the primary moved.
            await self._disconnect_sender()
            await asyncio.sleep(RECONNECT_DELAY)

    async def _dispatch_messages(
        self, conn: psycopg.AsyncConnection[Any], receive: Callable[[bytes], None]
    ) -> None:
        while True:
            await _wait_readable(conn)
            conn.pgconn.consume_input()
            while (notice := conn.pgconn.notifies()) is not None:
                receive(notice.extra)


async def _execute(
    conn: psycopg.AsyncConnection[Any], statement: str, *values: str
) -> psycopg.AsyncCursor[Any]:
    """Run a statement with a deadline. Cancelling it instead would wait for the server too."""
    deadline = asyncio.get_running_loop().call_later(RESPONSE_TIMEOUT, shut_down_socket, conn)
    try:
        return await conn.execute(statement, values or None)
    finally:
        deadline.cancel()


async def _check_writable(conn: psycopg.AsyncConnection[Any]) -> None:
    """Raise ``StoreUnavailable`` if the session is read-only."""
    row = await (await _execute(conn, "SHOW transaction_read_only")).fetchone()
    if row != ("off",):
        raise StoreUnavailable("the server is read-only")


async def _wait_readable(conn: psycopg.AsyncConnection[Any]) -> None:
    """Wait until the server sends data or disconnects.

    This avoids psycopg's ``notifies``, whose ten polls a second took a fifth of an idle node's CPU.
    """
    loop, descriptor = asyncio.get_running_loop(), conn.fileno()
    readable = asyncio.Event()
    loop.add_reader(descriptor, readable.set)
    try:
        await readable.wait()
    finally:
        # Before reading, which may close the connection and free its descriptor for reuse.
        loop.remove_reader(descriptor)
