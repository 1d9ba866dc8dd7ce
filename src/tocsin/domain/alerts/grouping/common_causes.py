"""When jobs and monitored programs fail for the same reason.

The same exit status and last line of output are one cause on any host. A bare exit status says
little, because unrelated programs exit with 1 too. It is one cause only within a host, as after a
full disk, or for the same line on several hosts, as after a bad deployment.
"""

from hashlib import blake2b

from tocsin.domain.stored_sentences import split_status
from tocsin.domain.targets.description import STATUS_CAUSE, program_failure_key

MAX_ORIGINS = 64
"""How many hosts and lines an incident remembers. It forgets those that it saw longest ago."""

_GATEWAY_STATUSES = frozenset({502, 503, 504})
"""A proxy responds with any of these while its application is down."""


def reported_failure_key(error: str | None, output: str | None) -> str | None:
    """Return the grouping key of a monitor's failure; ``None`` if its report says nothing."""
    error, last_line = error or "", (output or "").rstrip().rpartition("\n")[2]
    status, rest = split_status(error)
    return program_failure_key(status, (rest or last_line) if status else f"{error} {last_line}")


def list_origins(cause: str | None, host: str | None, line: str | None) -> tuple[str, ...]:
    """Return short hashes of where a failure comes from, if its cause is a bare exit status."""
    if not is_bare_status(cause):
        return ()
    return tuple(_hash(f"{kind} {name}") for kind, name in (("host", host), ("line", line)) if name)


def failure_key(cause: str | None, host: str | None, http_status: int | None) -> str | None:
    """Return a short hash of a job's host and its status or error, if it has both.

    It is stricter than the grouping key, which is the same for all of 5xx, and for a program's
    error on any host.
    """
    status = "gateway" if http_status in _GATEWAY_STATUSES else http_status
    return _hash(f"{cause} {host} {status}") if cause and host else None


def _hash(text: str) -> str:
    return blake2b(text.encode(errors="replace"), digest_size=4).hexdigest()


def is_bare_status(cause: str | None) -> bool:
    """Whether a cause is common only to failures that also have an origin in common."""
    return cause is not None and cause.startswith(STATUS_CAUSE)


def add_origins(known: tuple[str, ...], new: tuple[str, ...]) -> tuple[str, ...]:
    """Return an incident's origins or failure keys after a subject has added its own."""
    return (*(origin for origin in known if origin not in new), *new)[-MAX_ORIGINS:]
