"""Prediction of which HTTPS connections upcoming job runs will need, and when."""

from collections import Counter
from collections.abc import Callable, Sequence
from time import monotonic

from tocsin.delivery.http import CallFailed
from tocsin.delivery.http.preconnect import ConnectionRequest, Preconnector
from tocsin.delivery.http.url import Url, parse_url, single_use_url
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import DeliveryMode, Job
from tocsin.domain.targets.http import HttpTarget
from tocsin.engine.clock import Clock
from tocsin.store.port.maintenance import UpcomingFire

SMALL_BURST = 32
"""Up to this many connections are opened only after a node has claimed their executions."""


class ConnectionDemand:
    """Asks for connections to be opened in advance for upcoming HTTPS calls.

    Plain HTTP is excluded: connecting early would save only one round trip, and an idle connection
    would block a simple server that handles one connection at a time.
    """

    def __init__(
        self,
        preconnector: Preconnector,
        *,
        clock: Clock,
        lead: Millis,
        horizon: Millis,
        per_origin: int,
        per_instant: int,
        uses_default_tls: Callable[[str, str], bool],
    ) -> None:
        """Set the limits on how early, and for how many calls, connections are opened."""
        self._preconnector = preconnector
        self._clock = clock
        self._lead = lead
        self._horizon = horizon
        self._per_origin = per_origin
        self._per_instant = per_instant
        self._uses_default_tls = uses_default_tls
        self._claimed: dict[Millis, _SimultaneousCalls] = {}
        self._pruned_at: Millis = 0

    def preconnect_claimed(self, job: Job, at: Millis) -> None:
        """Request a connection for a call that this node will start at ``at``."""
        url = self._https_origin(job)
        if url is None:
            return
        now = self._clock.now()
        if not 0 < (left := at - now) <= self._lead:
            return
        if abs(now - self._pruned_at) >= SECOND:
            self._pruned_at = now
            self._claimed = {due: demand for due, demand in self._claimed.items() if due > now}
        instant = self._claimed.get(at)
        if instant is None:
            instant = self._claimed[at] = _SimultaneousCalls()
        rank = instant.calls[url.origin] = instant.calls.get(url.origin, 0) + 1
        # Call slots are shared evenly, so the more origins there are, the fewer each gets.
        share = -(-self._per_instant // len(instant.calls))
        if rank == 1 or (
            rank <= min(share, self._per_origin) and instant.total < self._per_instant
        ):
            instant.total += 1
            self._preconnector.expect(
                ConnectionRequest(url, monotonic() + left / 1_000, rank, False)
            )

    def preconnect_upcoming(self, fires: Sequence[UpcomingFire]) -> frozenset[int]:
        """Request connections for upcoming runs that no node has claimed yet, earliest first.

        Returns the ids of the per-origin queues (lanes) to read again: those with HTTPS calls, and
        those whose calls take the slots of a pool.
        """
        offset = monotonic() - self._clock.now() / 1_000
        calls: Counter[tuple[str, Millis]] = Counter()
        found: list[tuple[ConnectionRequest, UpcomingFire]] = []
        for fire in fires:
            url = self._https_origin(fire.job)
            if url is None:
                continue
            fresh = fire.job.spec.delivery is DeliveryMode.AT_MOST_ONCE
            # A fresh connection serves one call, so calls at different times add up.
            key = (url.origin, 0 if fresh else fire.due_at)
            calls[key] += 1
            demand = ConnectionRequest(
                single_use_url(url) if fresh else url,
                offset + fire.due_at / 1_000,
                calls[key],
                fresh,
            )
            found.append((demand, fire))
        found.sort(key=lambda pair: (pair[1].due_at, pair[0].rank))
        totals: Counter[Millis] = Counter()
        selected = []
        for demand, fire in found:
            totals[fire.due_at] += 1
            if demand.rank <= self._per_origin and totals[fire.due_at] <= self._per_instant:
                selected.append((demand, fire))
        few = len(selected) <= SMALL_BURST and self._horizon > 0
        self._preconnector.forecast(demand for demand, fire in selected if fire.exact or not few)
        return frozenset(fire.lane for _, fire in found) | {
            fire.lane for fire in fires if fire.job.spec.pool is not None
        }

    def _https_origin(self, job: Job) -> Url | None:
        """Return the HTTPS origin to connect to in advance for a job, or ``None``."""
        target = job.spec.target
        if not isinstance(target, HttpTarget) or target.url[4:5] not in "sS":
            return None
        # A client certificate is presented only after the call has checked its credential.
        if target.credential and not self._uses_default_tls(job.namespace, target.credential):
            return None
        end = target.url.find("/", 8)  # Without the path, so that the cache is effective.
        try:
            return parse_url(target.url if end < 0 else target.url[:end])
        except CallFailed:
            return None


class _SimultaneousCalls:
    """Counts the calls that start at the same time, and the connections requested for them."""

    __slots__ = ("calls", "total")

    def __init__(self) -> None:
        self.calls: dict[str, int] = {}
        self.total = 0
