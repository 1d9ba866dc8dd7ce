"""The results with which a task says that it did no work."""

from enum import Enum


class Skipped(str, Enum):  # Python 3.10 has no StrEnum.
    """Return one from a monitored function, a Celery task or an APScheduler job that did no work.

    ::

        if not lock.acquire(blocking=False):
            return Skipped.LOCKED

    The run is then reported as skipped, not as a success. The values are text, so that a result
    backend can store them.
    """

    LOCKED = "locked"
    """Another run holds the lock. This ends no alert, and does not prove that the work is done."""
    NOTHING_TO_DO = "nothing_to_do"
    """There was no work, which is as it should be."""
