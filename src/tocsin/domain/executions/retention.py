"""How long executions are kept."""

from dataclasses import dataclass

from tocsin.domain.instant import DAY, HOUR, Millis

SHORTEST_RETENTION: Millis = DAY
"""The shortest retention that can be set for a job, or for successes.

An execution must be kept for a day, so that a repeated idempotency key finds it, and its fire time
does not run again if the clock is set back.
"""

LONGEST_RETENTION: Millis = 3_660 * DAY

LATE_END: Millis = HOUR
"""An execution's age counts from its fire time, or from this long before its end if that is later.

So a run for an old period does not expire as it ends, and ordinary runs expire in order of id.
"""

NEWEST_KEPT = 50
"""How many of a job's newest executions are exempt from the shorter retention of successes.

Runs of backfills are not counted. Alerts, the last result and the recent success rate read no
further back, and so see no gaps.
"""


@dataclass(frozen=True, kw_only=True, slots=True)
class Retention:
    """How long finished executions are kept."""

    executions: Millis
    successes: Millis | None = None
    """A shorter retention for successes, except retries and backfills, which may fix a failure."""

    def for_job(self, executions: Millis | None, successes: Millis | None) -> Retention:
        """Apply a job's own settings. Its ``retention`` replaces both of the server's."""
        if executions is not None:
            return Retention(executions=executions, successes=successes)
        return Retention(executions=self.executions, successes=successes or self.successes)
