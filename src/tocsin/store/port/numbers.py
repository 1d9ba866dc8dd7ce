"""The store contract for the numbers that jobs and monitors report."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol

from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.numbers.history import NumberHistory


class WarnedSubject(NamedTuple):
    """A job or monitor whose history has a warning."""

    subject: Job | Monitor
    history: NumberHistory
    is_active: bool
    """False if it is paused or deleted, or will not run again for another reason."""


class NumberStore(Protocol):
    """Storage for the histories of numbers. They are written with the results of runs."""

    async def get_number_history(self, subject_id: str) -> NumberHistory | None:
        """Return the numbers of a job or monitor, if it has reported any."""

    async def list_number_warnings(self) -> Sequence[WarnedSubject]:
        """List the jobs and monitors of all namespaces that ``usual`` warns about."""

    async def accept_number_warnings(self, names: Mapping[str, frozenset[str]]) -> None:
        """End the warnings about some numbers, given by the id of their job or monitor."""
