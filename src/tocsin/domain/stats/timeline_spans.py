"""Grouping of fire times into spans for display on a timeline of equal time steps.

An isolated fire keeps its exact time. Adjacent steps with many fires merge into one span with a
count.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import groupby

from tocsin.domain.executions.model import State
from tocsin.domain.instant import Millis
from tocsin.domain.schedule import Schedule

MAX_POINTS = 48
"""If adjacent time steps hold more fires than this, they are drawn as merged spans."""

WORST_FIRST = (
    State.FAILED,
    State.SKIPPED,
    State.CANCELLED,
    State.CLAIMED,
    State.PENDING,
    State.SUCCEEDED,
)


@dataclass(frozen=True, kw_only=True, slots=True)
class Span:
    """One fire or a group of adjacent fires, drawn as a single mark on a timeline."""

    since: Millis
    """The first fire time."""
    until: Millis
    """The time of a single fire, or else the end of the last step."""
    count: int
    states: Mapping[State, int] = field(default_factory=dict)
    """Counts by state; empty for future fires."""
    at_least: bool = False
    """Whether ``count`` is only a lower bound."""
    execution_id: str | None = None
    """The id of the oldest execution that has the span's most severe state."""
    late: int = 0
    """How many of its successes started late."""
    started_at: Millis | None = None
    """When the first of those started."""

    @property
    def worst_state(self) -> State | None:
        """The most severe state in the span."""
        return next((state for state in WORST_FIRST if self.states.get(state)), None)


def group_fires_into_spans(
    schedule: Schedule, *, since: Millis, until: Millis, origin: Millis, step: Millis
) -> Iterator[Span]:
    """Split ``[since, until)`` into equal steps, and yield a timeline mark for each with fires.

    Steps are counted from ``origin``. The cost depends on the number of steps, not of fires.
    """
    fire_time = schedule.next_after(since - 1)
    while fire_time is not None and fire_time < until:
        end = min(until, origin + ((fire_time - origin) // step + 1) * step)
        count = schedule.count(fire_time, end)
        yield Span(since=fire_time, until=fire_time if count == 1 else end, count=count)
        fire_time = schedule.next_after(end - 1)


def merge_spans(spans: Iterable[Span], *, origin: Millis, step: Millis) -> Sequence[Span]:
    """Merge neighbouring marks on a timeline if they are too dense to draw separately."""

    def group_key(numbered: tuple[int, Span]) -> tuple[int, State | None, bool]:
        number, span = numbered
        return (span.since - origin) // step - number, span.worst_state, span.late > 0

    runs = [[span for _, span in group] for _, group in groupby(enumerate(spans), key=group_key)]
    close = [part for part in runs if len(part) > 1]
    # Use one style for the whole lane.
    is_dense = sum(map(len, close)) > MAX_POINTS or any(
        span.count > 1 for part in close for span in part
    )
    found: list[Span] = []
    for part in runs:
        found += [_combine_spans(part)] if is_dense and len(part) > 1 else part
    return found


def _combine_spans(part: Sequence[Span]) -> Span:
    states: dict[State, int] = {}
    for span in part:
        for state, number in span.states.items():
            states[state] = states.get(state, 0) + number
    return Span(
        since=part[0].since,
        until=part[-1].until,
        count=sum(span.count for span in part),
        states=states,
        at_least=any(span.at_least for span in part),
        execution_id=part[0].execution_id,
        late=sum(span.late for span in part),
    )
