"""Detects that results are not being stored, by reading the recorder's counters on demand."""

from tocsin.domain.instant import MINUTE, Millis
from tocsin.engine.clock import Clock
from tocsin.engine.recorder import Recorder

STALLED_AFTER: Millis = MINUTE


class RecorderHealth:
    """Distinguishes a recorder that stores nothing from one that fails only on certain results."""

    def __init__(self, recorder: Recorder, clock: Clock) -> None:
        self._recorder = recorder
        self._clock = clock
        self._stored = 0
        self._waiting_since: float | None = None
        """Since when results have waited without any being stored."""
        self._several_since: float | None = None
        """Since when results of several jobs have waited without any being stored.

        One job's unstorable results would occur on every node, so they do not make a node unready.
        """

    @property
    def stalled(self) -> bool:
        """Whether results of several jobs have waited for a minute, in which none was stored."""
        self._sample()
        return self._has_lasted(self._several_since, STALLED_AFTER)

    @property
    def stuck(self) -> bool:
        """Whether a result is set aside as unstorable, or results have been stalled for 10 s."""
        self._sample()
        return self._recorder.failed > 0 or self._has_lasted(
            self._waiting_since, STALLED_AFTER // 6
        )

    @property
    def reason(self) -> str:
        """Why results are not being stored, as far as that is known."""
        return self._recorder.error or "the database does not respond"

    def _sample(self) -> None:
        recorder, now = self._recorder, self._clock.monotonic()
        progressed, self._stored = self._stored != recorder.stored, recorder.stored
        jobs = recorder.waiting_jobs

        def since(before: float | None, count: int) -> float | None:
            if jobs < count:
                return None
            return now if before is None or progressed else before

        self._waiting_since = since(self._waiting_since, 1)
        self._several_since = since(self._several_since, 2)

    def _has_lasted(self, since: float | None, duration: Millis) -> bool:
        return since is not None and self._clock.monotonic() - since >= duration / 1_000
