"""Enforcement of the minimum interval between a job's fire times."""

from tocsin.domain.duration import format_duration
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.pinned_runs import keep_pins

LOWEST_MIN_INTERVAL: Millis = SECOND
"""The lower bound of the minimum interval setting."""


def require_min_interval(
    schedule: Schedule,
    minimum: Millis,
    previous: Schedule | None = None,
    *,
    source: str = "TOCSIN_MIN_INTERVAL",
) -> None:
    """Raise ``InvalidInput`` if a changed schedule fires less than ``minimum`` ms apart."""
    if minimum <= LOWEST_MIN_INTERVAL or (previous and keep_pins(previous, schedule) == previous):
        return
    gap = schedule.shortest_gap()
    if gap is None or gap >= minimum:
        return
    raise InvalidInput.of(
        schedule.kind_name,
        f"runs as often as every {format_duration(gap)}; the minimum interval is "
        f"{format_duration(minimum)} ({source})",
        "too_often",
    )
