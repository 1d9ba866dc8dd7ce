"""The settings of a target whose work continues elsewhere and reports its result later."""

from enum import StrEnum
from typing import Any, Final, Self

from tocsin.domain.duration import format_duration, parse_duration
from tocsin.domain.instant import HOUR, Millis
from tocsin.domain.value import Value

DEFERRED_CAPABILITY: Final = "deferred"
"""The node capability that a ``url`` target with ``deferred`` needs."""


class OnSilence(StrEnum):
    """What happens to an attempt whose heartbeat is overdue."""

    FAIL = "fail"
    """The attempt fails with a timeout, and may be retried."""
    WAIT = "wait"
    """The attempt keeps running and opens an incident. An unknown outcome is never retried."""

    @classmethod
    def _missing_(cls, value: object) -> OnSilence | None:
        return cls.FAIL if value == "retry" else None  # The spelling of command targets.


class Deferral(Value, frozen=True, kw_only=True):
    """The time limits of an attempt that an external worker completes and reports later."""

    deadline: Millis | None = HOUR
    """The maximum duration, from the call or from when a worker accepted the attempt."""
    heartbeat_timeout: Millis | None = None
    on_silence: OnSilence = OnSilence.FAIL
    pickup_timeout: Millis | None = None
    """If set, no call is made: the attempt waits this long for a worker to accept it."""
    waits_for: str = "a worker"
    """A description of the required worker, for error messages."""

    def to_json(self) -> dict[str, Any]:
        """Encode the user-configurable time limits as JSON."""
        deadline, timeout = self.deadline, self.heartbeat_timeout
        return {
            "deadline": deadline and format_duration(deadline),
            "heartbeat_timeout": timeout and format_duration(timeout),
            "on_silence": self.on_silence.value,
        }

    @classmethod
    def from_json(cls, data: dict[str, Any]) -> Self:
        """Decode the time limits from the output of ``to_json``."""
        deadline, timeout = data["deadline"], data["heartbeat_timeout"]
        return cls(
            deadline=deadline and parse_duration(deadline),
            heartbeat_timeout=timeout and parse_duration(timeout),
            on_silence=OnSilence(data["on_silence"]),
        )
