"""Execution counts and lateness per node and minute."""

from bisect import bisect_left
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, fields

from tocsin.domain.executions.missed_runs import is_excused
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import MINUTE, Millis

BOUNDS_MS = (
    0, 1, 2, 3, 4, 5, 7, 10, 15, 20, 30, 50, 75, 100, 150, 250, 500, 1_000, 2_500, 5_000,
    10_000, 30_000, 60_000, 300_000, 3_600_000,
)  # fmt: skip
"""The upper bounds of the lateness histogram's buckets, in ms. One more bucket is unbounded."""

# Alias for speed: see domain/value.py.
_SUCCEEDED = State.SUCCEEDED


@dataclass(kw_only=True, slots=True)
class ExecutionCounters:
    """Execution counts and a lateness histogram that can be summed over nodes and minutes."""

    succeeded: int = 0
    failed: int = 0
    cancelled: int = 0
    skipped: int = 0
    attempts: int = 0
    lateness: list[int] = field(default_factory=lambda: [0] * (len(BOUNDS_MS) + 1))
    """A histogram with the buckets ``BOUNDS_MS``."""
    excused: int = 0
    """How many of the cancelled and skipped do not count against their jobs."""

    @property
    def missed(self) -> int:
        """The due periods that were skipped or cancelled, and count against their jobs."""
        return self.cancelled + self.skipped - self.excused

    def add(self, execution: Execution) -> None:
        """Count a finished execution.

        A record of several skipped fire times counts once for each.
        """
        state = execution.state
        if state is _SUCCEEDED:
            self.succeeded += 1
        elif state is State.FAILED:
            self.failed += 1
        elif state is State.CANCELLED:
            self.cancelled += 1
        elif state is State.SKIPPED:
            self.skipped += execution.skipped_count or 1
        else:
            return
        if state is not _SUCCEEDED and is_excused(execution):
            self.excused += execution.skipped_count or 1
        self.attempts += len(execution.attempts)
        late = lateness(execution)
        if late is not None:
            self.lateness[bisect_left(BOUNDS_MS, late)] += 1

    def merge(self, other: ExecutionCounters) -> None:
        """Add another set of counters to this one."""
        self.succeeded += other.succeeded
        self.failed += other.failed
        self.cancelled += other.cancelled
        self.skipped += other.skipped
        self.excused += other.excused
        self.attempts += other.attempts
        self.lateness = [a + b for a, b in zip(self.lateness, other.lateness, strict=True)]

    def percentile(self, part: float) -> float | None:
        """Interpolate a lateness quantile (0 .. 1) in milliseconds; ``None`` without data."""
        total = sum(self.lateness)
        if total == 0:
            return None
        rank = part * total
        below = 0
        for index, count in enumerate(self.lateness):
            if count and below + count >= rank:
                high = float(BOUNDS_MS[min(index, len(BOUNDS_MS) - 1)])
                low = float(BOUNDS_MS[index - 1]) if index else 0.0
                return low + (high - low) * max(0.0, rank - below) / count
            below += count
        return float(BOUNDS_MS[-1])

    def to_json(self) -> dict[str, int | list[int]]:
        """Encode the counters as JSON for storage, without ``excused``, which has its own rows."""
        return {
            field.name: getattr(self, field.name)
            for field in fields(self)
            if field.name != "excused"
        }

    @classmethod
    def from_json(cls, data: Mapping[str, int | list[int]]) -> ExecutionCounters:
        """Decode counters from the output of ``to_json``."""
        return cls(**data)  # type: ignore[arg-type]  # the store returns what to_json wrote


def count_outcomes(executions: Iterable[Execution]) -> ExecutionCounters:
    """Count the outcomes, attempts and lateness of a batch of executions."""
    counters = ExecutionCounters()
    for execution in executions:
        counters.add(execution)
    return counters


def lateness(execution: Execution) -> Millis | None:
    """Return how long after its due time the first request was sent; ``None`` if none was."""
    for attempt in execution.attempts:
        if attempt.started:
            late = attempt.started_at + attempt.send_delay_ms - execution.due
            return late if late > 0 else 0  # noqa: FURB136  # ``max`` takes three times as long
    return None


def floor_to_minute(instant: Millis) -> Millis:
    """Round a timestamp down to the start of its minute."""
    return instant - instant % MINUTE
