"""Choosing the timers to store as not exact, although their jobs forbid overlap."""

from functools import cached_property

from msgspec.structs import replace
from sqlalchemy import Connection

from tocsin.domain.claims.claiming_ahead import CLAIM_AHEAD_FORMAT, is_claimed_ahead_if_idle
from tocsin.domain.claims.misfire_and_overlap import Timer
from tocsin.domain.jobs.model import JobSpec
from tocsin.store.sql.nodes.formats import load_format


class AheadTimers:
    """Lets the timers of one transaction be claimed ahead, if their jobs and all nodes allow it.

    ``build_timer`` makes the timer of a job that forbids overlap exact, which is always safe. A
    timer that is stored without passing through here only takes the slower way for one fire.
    """

    def __init__(self, conn: Connection) -> None:
        self._conn = conn

    @cached_property
    def _is_allowed(self) -> bool:
        return load_format(self._conn) >= CLAIM_AHEAD_FORMAT

    def choose(self, timer: Timer, spec: JobSpec) -> Timer:
        """Return the timer to store for a job with this definition."""
        if timer.exact and is_claimed_ahead_if_idle(spec) and self._is_allowed:
            return replace(timer, exact=False)
        return timer
