"""Detection of this node's running calls that started late or have taken too long."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace

from tocsin.domain.alerts.detection.job_signals import late_start_signal, overrun_signal
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.policy.rules import RunLimits
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.alerts.subjects import as_subject
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.monitors.model import MIN_GRACE
from tocsin.store.port import AlertStore, Claim

SHORT_CALL: Millis = SECOND
"""A call is checked for a late start once it has run this long. A shorter one is when it ends."""


class OverrunDetector:
    """Raises one alert for each running call that started late, and one if it takes too long."""

    def __init__(
        self,
        *,
        store: AlertStore,
        calls: Callable[[], Iterable[tuple[Claim, Millis]]],
        policies: Callable[[], Mapping[str, AlertPolicy]],
    ) -> None:
        """Set up the detector; ``calls()`` returns the running calls with their durations."""
        self._store = store
        self._calls = calls
        self._policies = policies
        self._late: set[str] = set()
        self._overran: set[str] = set()
        """The ids of the executions that were reported as late, and as too long."""

    async def step(self, now: Millis) -> int:
        """Check the running calls; return the number of new alerts."""
        policies = self._policies()
        limits = RunLimits.from_rules(rule for policy in policies.values() for rule in policy.rules)
        least = min(MIN_GRACE, limits.longest or MIN_GRACE)
        shortest = least if limits.late is None else min(least, SHORT_CALL)
        calls = [(claim, lasted) for claim, lasted in self._calls() if lasted > shortest]
        running = {claim.execution.id for claim, _ in calls}
        self._late &= running
        self._overran &= running
        late: dict[str, Signal] = {}
        overran: dict[str, Signal] = {}
        for claim, lasted in calls:
            run, job, began = claim.execution, claim.job, now - lasted
            policy, delay = policies.get(job.namespace, AlertPolicy()), began - run.due
            may_overrun = lasted > least and run.id not in self._overran
            if may_overrun and (
                signal := overrun_signal(job, began, policy, now, execution_id=run.id)
            ):
                overran[run.id] = signal
            if limits.late is None or delay <= limits.late or run.attempts or run.id in self._late:
                continue
            allowed = policy.rule_for(as_subject(job)).late
            if allowed is not None and delay > allowed:
                late[run.id] = replace(late_start_signal(run, delay), at=now)
        for found, reported in ((late, self._late), (overran, self._overran)):
            if found:
                await self._store.record_overruns(found)
                reported.update(found)
        return len(late) + len(overran)
