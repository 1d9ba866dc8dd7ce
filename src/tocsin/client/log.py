"""The library's logger."""

import logging
from functools import lru_cache

from .state import claim_warning

log = logging.getLogger("tocsin.client")


@lru_cache(maxsize=1_000)
def warn_once(server: str, message: str) -> None:
    """Log a warning about a server's response once per process: a program repeats its reports.

    Without a handler it goes to standard error, which cron mails, so later processes omit it too.
    """
    if log.hasHandlers() or claim_warning(server, message):
        log.warning("%s", message)
