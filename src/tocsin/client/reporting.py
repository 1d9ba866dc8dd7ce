"""The ``monitored`` decorator, which reports a function's runs."""

import inspect
import json
import os
import re
import threading
import time
import traceback
import uuid
from collections.abc import Awaitable, Callable, Mapping
from concurrent.futures import Future, wait
from contextlib import suppress
from decimal import Decimal
from functools import partial, wraps
from itertools import chain, islice, repeat
from numbers import Real
from typing import Any, ParamSpec, TypeVar, cast

from typing_extensions import Unpack

from ._sync.client import Client
from .backlog import Destination, Report, backlog
from .celery_attempt import CeleryAttempt
from .definitions import MonitorFields, monitor_of, sanitize_text
from .found import find_server
from .log import log, warn_once
from .naming import FIRST_NAMING
from .skipped import Skipped

P = ParamSpec("P")
R = TypeVar("R")

embedded_clients: list[Client] = []
"""The clients of the nodes that run inside this process."""

REWRAP_HOOKS = "__tocsin_rewrap__"
"""The attribute of a ``scheduled`` function that lists callbacks to pass its wrapper to."""

REPORT_TIMEOUT = 5.0
"""Maximum seconds to wait for the final report after the function ends.

Forking workers and serverless platforms end the process as soon as the function returns.
"""

HEARTBEAT_INTERVAL = 60.0
"""Seconds between two heartbeats, unless ``stale_after`` needs more of them."""

MIN_HEARTBEAT_INTERVAL = 5.0

MAX_NUMBERS = 100
"""How many entries of a returned dict are searched for numbers."""

_NUMBER_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_.-]{0,49}")
_NAME = re.compile(r"[a-z0-9][a-z0-9._-]{0,99}")
_SHORT_DURATION = re.compile(r"(?:(\d+)m)?\s*(?:(\d+(?:\.\d+)?)s?)?")


def monitored(
    name: str, *, client: Client | None = None, **monitor: Unpack[MonitorFields]
) -> Callable[[Callable[P, R]], Callable[P, R]]:
    """Report each call of the decorated function to a monitor, creating the monitor if needed.

    ::

        @monitored("nightly-import", cron="0 2 * * *", timezone="Europe/Berlin")
        def run() -> None: ...

    The function starts without waiting for the server. Reporting errors are never raised, only
    logged as warnings to ``tocsin.client``. During an outage of the server, a thread retries the
    reports while the process lives. Coroutine functions are supported. In a Celery task, the
    attempts are one run, and only the last has a result. A function that did no work can say so by
    returning a member of ``Skipped``. If it returns a dict, the numbers in it are sent for
    ``expect`` and ``usual``.
    """
    if callable(cast("object", name)):
        raise TypeError('name the monitor: @monitored("nightly-import")')
    if client is not None and inspect.iscoroutinefunction(client.request):
        raise TypeError("client must be a Client, also around coroutines: a thread reports")
    definition = monitor_of(monitor)
    if not _NAME.fullmatch(name):
        # An exception would keep the program from starting.
        accepted = "up to 100 lowercase letters, digits, dots, hyphens and underscores"
        warn_once("", f"{name!r} is not a valid name for a monitor; use {accepted}")
        name = name.replace("/", "-")  # The server corrects the rest, but a path cannot hold this.

    def decorate(function: Callable[P, R]) -> Callable[P, R]:
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError("a generator returns before it works: monitor what consumes it")

        @wraps(function)
        def sync_wrapper(*args: P.args, **kwargs: P.kwargs) -> R:
            run = _MonitoredRun(name, definition, client)
            run.start()
            try:
                result = function(*args, **kwargs)
            except BaseException as error:
                run.end(error)
                run.wait()
                raise
            if inspect.iscoroutine(result):  # A plain decorator hides a coroutine function.
                return cast("R", run.report_awaited(lambda: result))
            run.end(generator_error(result), result)
            run.wait()
            return result

        @wraps(function)
        async def async_wrapper(*args: P.args, **kwargs: P.kwargs) -> Any:
            run = _MonitoredRun(name, definition, client)
            run.start()
            return await run.report_awaited(cast("Any", partial(function, *args, **kwargs)))

        wrapper = (
            cast("Callable[P, R]", async_wrapper)
            if inspect.iscoroutinefunction(function)
            else sync_wrapper
        )
        for rewrap in getattr(function, REWRAP_HOOKS, ()):
            rewrap(wrapper)
        return wrapper

    return decorate


def generator_error(result: object) -> TypeError | None:
    """Return the error for a result which shows that a decorator hid a generator function."""
    if inspect.isasyncgen(result) or (
        inspect.isgenerator(result)
        and result.gi_code.co_name != "<genexpr>"
        and inspect.getgeneratorstate(result) == inspect.GEN_CREATED
    ):
        return TypeError(f"{result.__name__} is a generator, which does nothing when it is called")
    return None


def heartbeat_interval(stale_after: object) -> float:
    """Return the seconds between heartbeats: at most half of a monitor's ``stale_after``."""
    found = _SHORT_DURATION.fullmatch(str(stale_after))
    if found is None:
        return HEARTBEAT_INTERVAL
    seconds = 60 * int(found[1] or 0) + float(found[2] or 0)
    return min(HEARTBEAT_INTERVAL, max(seconds / 2, MIN_HEARTBEAT_INTERVAL))


class _MonitoredRun:
    """One call of a function, with a thread that reports its start, heartbeats and end."""

    def __init__(self, name: str, definition: Mapping[str, Any], client: Client | None) -> None:
        if client is None and not os.environ.get("TOCSIN_SERVER"):
            client = next(reversed(embedded_clients), None)
        self._name, self._definition, self._client = name, definition, client
        self._attempt = CeleryAttempt.find(name)
        self._id = str(uuid.uuid4()) if self._attempt is None else self._attempt.run_id
        self._began, self._began_at = time.monotonic(), time.time()
        self._end: Future[tuple[float, dict[str, Any]]] = Future()
        self._released = threading.Event()
        """Set when the function's caller need not wait any longer."""

    def start(self) -> None:
        try:
            threading.Thread(target=self._run_thread, name="tocsin-reports", daemon=True).start()
        except RuntimeError as error:  # too many threads, or the interpreter is exiting
            self._give_up(error)

    def end(self, error: BaseException | None, result: object = None) -> None:
        took = round(time.monotonic() - self._began, 3)
        details = _build_end_report(error, result, self._attempt)
        self._end.set_result((time.time(), {"took": took, **details}))

    async def report_awaited(self, function: Callable[[], Awaitable[R]]) -> R:
        """Await a function, and report its end."""
        import asyncio

        try:
            result = await function()
        except BaseException as error:
            self.end(error)
            raise
        else:
            self.end(generator_error(result), result)
            return result
        finally:
            with suppress(RuntimeError):  # no thread can start
                await asyncio.to_thread(self.wait)

    def wait(self) -> None:
        if not self._released.wait(REPORT_TIMEOUT):
            log.warning("the end is not reported to the monitor %s yet; going on", self._name)

    def _run_thread(self) -> None:
        try:
            destination = self._find_destination()
            with destination.connect() as client:
                self._send_reports(destination, client)
        except Exception as error:  # noqa: BLE001  # such as an invalid address
            self._give_up(error)
        self._released.set()

    def _give_up(self, error: Exception) -> None:
        log.warning("nothing is reported to the monitor %s: %s", self._name, error)
        self._released.set()

    def _find_destination(self) -> Destination:
        if self._client is not None:
            return Destination(monitor=self._name, client=self._client)
        namespace = os.environ.get("TOCSIN_NAMESPACE")
        return Destination(monitor=self._name, server=find_server(None), namespace=namespace)

    def _send_reports(self, destination: Destination, client: Client) -> None:
        def send(report: Report) -> object:
            """Deliver or queue a report; return why it was queued."""
            waiting = backlog.has_reports(destination)
            reason = "earlier reports are undelivered" if waiting else report.deliver(client)
            if reason is not None:
                backlog.add(report)
            return reason

        build = partial(Report, destination=destination, definition=self._definition, run=self._id)
        start = build(status="started", at=self._began_at, details={})
        send(start)
        interval = heartbeat_interval(self._definition.get("stale_after"))
        signs = repeat(("heartbeat", interval))
        # A naming shows that the run is alive until its first heartbeat, and sets no deadline.
        first = [("log", FIRST_NAMING), ("heartbeat", interval - FIRST_NAMING)]
        for status, delay in chain(first, signs) if interval > FIRST_NAMING else signs:
            if wait([self._end], delay).done:
                break
            if not backlog.has_reports(destination):
                with suppress(Exception):  # The next heartbeat replaces a lost one.
                    client.monitors.report(self._name, status, run=self._id)
        at, details = self._end.result()
        end = build(status=details.pop("status"), at=at, details=details)
        backlog.remove(start)  # The end has the duration, and must not wait behind its own start.
        if reason := send(end):
            message = "%s is not reported to the monitor %s yet, and will be retried: %s"
            log.warning(message, end.status, self._name, reason)


def _build_end_report(
    error: BaseException | None, result: object, attempt: CeleryAttempt | None
) -> dict[str, Any]:
    if isinstance(result, Skipped):
        return {"status": "skipped", "skip_reason": result.value}
    if (
        error is None
        or (isinstance(error, SystemExit) and not error.code)
        or (attempt is not None and attempt.is_ignored(error))
    ):
        numbers = _encode_numbers(result)
        return {"status": "succeeded"} | ({"message": numbers} if numbers else {})
    return {
        "status": "failed",
        "will_retry": attempt is not None and attempt.will_retry(error),
        "error": sanitize_text("".join(traceback.format_exception_only(error))).strip()[:1_000],
        "message": sanitize_text("".join(traceback.format_exception(error)))[-100_000:],
    }


def _encode_numbers(result: object) -> str | None:
    """Return the numbers in a returned dict as JSON. Its other values may be confidential."""
    numbers = {}
    with suppress(Exception):  # Reporting never fails the function.
        for name, value in islice(result.items(), MAX_NUMBERS) if isinstance(result, dict) else ():
            is_number = isinstance(value, (Real, Decimal)) and not isinstance(value, bool)
            if is_number and isinstance(name, str) and _NUMBER_NAME.fullmatch(name):
                numbers[name] = value if isinstance(value, int) else float(value)
        return json.dumps(numbers) if numbers else None
    return None
