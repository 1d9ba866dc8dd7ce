"""The process's limit on open files, and its division between the API and calls."""

import resource

import structlog

from tocsin.domain.doctor_findings import Finding
from tocsin.node.settings import Settings

log = structlog.stdlib.get_logger("tocsin")

OTHER_FILES = 64
"""Files kept for the database, logs, alerts and name lookups."""

MAX_OPEN_FILES = 65_536
"""Ample for Tocsin; an unlimited value slows some programs down."""


def raise_open_file_limit() -> int:
    """Raise the open file limit as far as permitted, and return the new limit.

    The usual default of 1,024 only protects programs that use ``select``.
    """
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == resource.RLIM_INFINITY:
        return MAX_OPEN_FILES
    target = MAX_OPEN_FILES if hard == resource.RLIM_INFINITY else min(hard, MAX_OPEN_FILES)
    if soft < target:
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (target, hard))
        except OSError, ValueError:  # a container that forbids it
            return soft
        return target
    return soft


def api_connection_limit(settings: Settings) -> int:
    """Return how many connections the API accepts; it leaves half of the files to the rest."""
    return min(settings.max_connections, raise_open_file_limit() // 2)


def files_for_calls() -> int:
    """Return how many connections of calls may be open, both busy and idle.

    Only an eighth of the files is kept for the API, which rarely uses all that it may.
    """
    limit = raise_open_file_limit()
    return max(1, limit - limit // 8 - min(OTHER_FILES, limit // 4))


def find_shortage(settings: Settings) -> Finding | None:
    """Report a limit on open files that is too low for ``max_in_flight``."""
    if (calls := files_for_calls()) >= settings.max_in_flight:
        return None
    needed = settings.max_connections + OTHER_FILES + 2 * settings.max_in_flight
    return Finding(
        code="open_files",
        problem=f"only {calls} calls run at once instead of {settings.max_in_flight}; others wait",
        remedy=f"raise the hard limit to {needed} (LimitNOFILE=, ulimit -Hn)",
    )


def fit_to_open_files(settings: Settings) -> Settings:
    """Lower ``max_in_flight`` if necessary, so that calls wait instead of failing to connect."""
    if (shortage := find_shortage(settings)) is None:
        return settings
    limit = raise_open_file_limit()
    log.warning("open_files.low", limit=limit, meaning=shortage.problem, remedy=shortage.remedy)
    return settings.model_copy(update={"max_in_flight": files_for_calls()})
