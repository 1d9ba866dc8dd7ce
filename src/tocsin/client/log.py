"""The library's logger."""

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import lru_cache

from .state import claim_warning

log = logging.getLogger("tocsin.client")


_is_requesting = ContextVar("is_requesting", default=False)


def _is_wanted(record: logging.LogRecord) -> bool:
    return (
        not _is_requesting.get() or record.levelno > logging.INFO or log.isEnabledFor(logging.DEBUG)
    )


logging.getLogger("httpx").addFilter(_is_wanted)


@contextmanager
def quiet_requests() -> Iterator[None]:
    """Keep httpx's line for each request out of the application's log, unless it is debugging."""
    token = _is_requesting.set(True)
    try:
        yield
    finally:
        _is_requesting.reset(token)


@lru_cache(maxsize=1_000)
def warn_once(server: str, message: str) -> None:
    """Log a warning about a server's response once per process: a program repeats its reports.

    Without a handler it goes to standard error, which cron mails, so later processes omit it too.
    """
    if log.hasHandlers() or claim_warning(server, message):
        log.warning("%s", message)
