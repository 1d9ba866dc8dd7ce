"""Detection of this node's running calls that have exceeded their job's maximum duration."""

from collections.abc import Callable, Iterable, Mapping

from tocsin.domain.alerts.job_signals import overrun_signal
from tocsin.domain.alerts.policy import AlertPolicy, RunLimits
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import MIN_GRACE
from tocsin.store.port import Claim, Store


class OverrunDetector:
    """Raises one alert for each running call that exceeds its job's maximum duration."""

    def __init__(
        self,
        *,
        store: Store,
        calls: Callable[[], Iterable[tuple[Claim, Millis]]],
        policies: Callable[[], Mapping[str, AlertPolicy]],
    ) -> None:
        """Set up the detector; ``calls()`` returns the running calls with their durations."""
        self._store = store
        self._calls = calls
        self._policies = policies
        self._reported: set[str] = set()

    async def step(self, now: Millis) -> int:
        """Check the running calls; return the number of new overruns."""
        policies = self._policies()
        limits = RunLimits.from_rules(rule for policy in policies.values() for rule in policy.rules)
        least = min(MIN_GRACE, limits.longest or MIN_GRACE)
        long = [(claim, lasted) for claim, lasted in self._calls() if lasted > least]
        self._reported &= {claim.execution.id for claim, _ in long}
        found = {}
        for claim, lasted in long:
            if claim.execution.id not in self._reported:
                policy = policies.get(claim.job.namespace, AlertPolicy())
                if (signal := overrun_signal(claim.job, now - lasted, policy, now)) is not None:
                    found[claim.execution.id] = signal
        if found:
            await self._store.record_overruns(found)
            self._reported.update(found)
        return len(found)
