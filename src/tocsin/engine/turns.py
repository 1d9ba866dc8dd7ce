"""Sharing a node's claims evenly between several namespaces that are behind."""

from dataclasses import replace

from tocsin.domain.claims.overload import choose_turn
from tocsin.domain.instant import Millis
from tocsin.engine.backlog import Backlog
from tocsin.store.port import ClaimRequest, ClaimResult, ClaimScope

REST: Millis = 100
"""How long a namespace gets no turn after a turn that made no progress or left no work due."""


class Turns:
    """Gives extra claim requests (turns) to the namespace that is behind and gets the fewest runs.

    Claiming the oldest work would share the node in proportion to the load that each one brings.
    """

    def __init__(self, backlog: Backlog) -> None:
        self._backlog = backlog
        self._resume_at: dict[str, Millis] = {}
        """The due time at which each namespace's next turn begins, so that no rows are reread."""
        self._rested_at: dict[str, Millis] = {}

    def next_turn(self, request: ClaimRequest) -> tuple[str, ClaimRequest] | None:
        """Return a namespace that is short of its share, and the request narrowed to it."""
        backlog, now = self._backlog, request.now
        if len(backlog.behind) < 2:
            self._resume_at.clear()
            self._rested_at.clear()
            return None
        ready = [
            namespace
            for namespace in backlog.behind
            if not ((lanes := backlog.lanes_of.get(namespace)) and lanes <= request.busy_lanes)
            and not 0 <= now - self._rested_at.get(namespace, 0) < REST
        ]
        chosen = choose_turn({name: backlog.rates[name] for name in backlog.behind}, ready)
        if chosen is None:
            return None
        since = self._resume_at.get(chosen, 0)
        scope = ClaimScope(
            skipped_namespaces=backlog.behind - {chosen}, since=min(since, now), ahead_since=since
        )
        return chosen, replace(request, scope=scope)

    def record(self, namespace: str, request: ClaimRequest, result: ClaimResult) -> None:
        """Remember where a namespace's next turn begins, and whether it must wait ``REST``."""
        until = request.ahead_until if request.ahead_limit else request.now
        self._resume_at[namespace] = until if result.resume_at is None else result.resume_at
        # Give a namespace no turn for a while if it has no more work, or if its turn neither
        # claimed nor ended a run, as when its runs only joined a queue. Its rate of runs would stay
        # the lowest, so it would otherwise get every turn.
        if not (result.more and (result.claims or result.closed)):
            self._rested_at[namespace] = request.now
