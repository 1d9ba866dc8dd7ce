"""A fast way to make a call on an idle connection, with a callback instead of a task."""

import asyncio
from collections.abc import Callable
from time import perf_counter
from typing import Protocol

import structlog

from tocsin.delivery.http.connection import Connection
from tocsin.delivery.http.failure import CallFailed, RequestNotReceived
from tocsin.delivery.http.message import EncodedRequest, HttpOutcome
from tocsin.delivery.http.outcome import build_outcome, failure_outcome
from tocsin.delivery.http.pool import Pool
from tocsin.delivery.http.timings import CallTrace

log = structlog.stdlib.get_logger("tocsin.delivery")


class RetryingClient(Protocol):
    """The part of ``HttpClient`` that ``FastPathCall`` depends on."""

    pool: Pool

    async def retry_exchange(
        self, encoded: EncodedRequest, trace: CallTrace, first_error: CallFailed
    ) -> Connection:
        """Resend a request on a new connection; raises `CallFailed` if that fails too.

        ``first_error`` is the error from the first connection.
        """


class FastPathCall(CallTrace):
    """An HTTP call driven by callbacks, at half the cost of using an asyncio task.

    Subclasses ``CallTrace`` to avoid allocating a separate object for timings.
    """

    __slots__ = ("_client", "_connection", "_ended", "_finished", "_sending", "_task")

    def __init__(
        self,
        encoded: EncodedRequest,
        connection: Connection,
        client: RetryingClient,
        ended: Callable[[HttpOutcome], None],
    ) -> None:
        self.began = self.written_at = perf_counter()
        self.opening = self.redirected_after = None
        self.written = True
        self.reader = connection.reader
        self._sending = encoded
        self._connection = connection
        self._client = client
        self._ended = ended
        self._finished = False
        self._task: asyncio.Task[None] | None = None

    def abort(self) -> None:
        """Close the connection immediately, without invoking the result callback."""
        if self._finished:
            return
        self._finished = True
        if self._task is not None:
            self._task.cancel()
        else:
            self._connection.abort()
            self._client.pool.release(self._connection)

    # Connection callbacks.

    def done(self) -> bool:
        """Whether the call has ended."""
        return self._finished

    def set_result(self, _: None, /) -> None:
        """Release the connection, and pass the completed response to the result callback."""
        self._finished = True
        try:
            outcome = build_outcome(self)
        except Exception as error:  # noqa: BLE001  # a bug of ours
            outcome = self._internal_error_outcome(error)
        # First, so that the next call can have the connection.
        self._client.pool.release(self._connection)
        self._report(outcome)

    def set_exception(self, failure: CallFailed, /) -> None:
        """Report the failure, or resend the request if the pooled connection was already closed."""
        self._client.pool.release(self._connection)
        if is_stale_connection(self._connection, failure):
            self._task = asyncio.get_running_loop().create_task(
                self._retry_on_new_connection(failure)
            )
            return
        self._finished = True
        self._report(failure_outcome(self, failure, self._sending.timeout))

    async def _retry_on_new_connection(self, first_error: CallFailed) -> None:
        try:
            connection = await self._client.retry_exchange(self._sending, self, first_error)
            try:
                outcome = build_outcome(self)
            finally:
                self._client.pool.release(connection)
        except CallFailed as failure:
            outcome = failure_outcome(self, failure, self._sending.timeout)
        except Exception as error:  # noqa: BLE001  # a bug of ours
            outcome = self._internal_error_outcome(error)
        self._finished = True
        self._report(outcome)

    def _internal_error_outcome(self, error: Exception) -> HttpOutcome:
        log.error("call.broken", place=self._sending.url.label, exc_info=error)
        self.reader = None  # It may have caused the error.
        bug = CallFailed("protocol", f"the call could not be made ({type(error).__name__})")
        return failure_outcome(self, bug, self._sending.timeout)

    def _report(self, outcome: HttpOutcome) -> None:
        try:
            self._ended(outcome)
        except Exception:
            # If this error propagated, the transport would close a healthy connection.
            log.exception("call.broken", place=self._sending.url.label)


def is_stale_connection(connection: Connection, failure: CallFailed) -> bool:
    """Return whether the peer closed a pooled connection before receiving the request.

    Only then is the request resent immediately; otherwise the job's retry policy applies.
    """
    return (connection.used > 1 or connection.spare) and isinstance(failure, RequestNotReceived)
