"""Validation of ``target.deferred``."""

from tocsin.domain.deferred.settings import Deferral, OnSilence
from tocsin.domain.duration import format_duration
from tocsin.domain.instant import DAY, HOUR, SECOND, Millis
from tocsin.services.common.durations import read_optional_duration
from tocsin.services.jobs.targets.base import Problems, target_problem
from tocsin.services.jobs.targets.http_schema import DeferredIn

MAX_DEADLINE: Millis = 30 * DAY

MIN_HEARTBEAT_TIMEOUT: Millis = 30 * SECOND
"""Tocsin does not notice outages of its own below 10 s, so a timeout must outlast them."""


def read_deferral(data: DeferredIn, problems: Problems) -> Deferral:
    """Parse the settings of a deferred target, appending to ``problems`` if they are invalid."""

    def duration(name: str, low: Millis) -> Millis | None:
        return read_optional_duration(data, f"target.deferred.{name}", low, MAX_DEADLINE, problems)

    deadline = duration("deadline", SECOND) or HOUR
    timeout = duration("heartbeat_timeout", MIN_HEARTBEAT_TIMEOUT)
    if timeout is not None and timeout >= deadline:
        message = f"must be shorter than the deadline, which is {format_duration(deadline)}"
        problems.append(target_problem("deferred.heartbeat_timeout", message, "out_of_range"))
    on_silence = OnSilence(data.get("on_silence") or OnSilence.FAIL)
    return Deferral(deadline=deadline, heartbeat_timeout=timeout, on_silence=on_silence)
