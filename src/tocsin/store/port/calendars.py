"""The store contract for calendars, which are documents.

Each schedule that names a calendar holds a copy of its days, and the store keeps the copies equal:

- ``put_document`` applies ``domain.calendars.edits`` to the calendar's users, in its transaction.
- ``delete_document`` raises ``Conflict`` for a calendar that has users.
- Saving a job, monitor or silence with an outdated copy raises ``Conflict``.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.job import Job
from tocsin.domain.schedule import Schedule


@dataclass(frozen=True, kw_only=True, slots=True)
class CalendarUsers:
    """The undeleted jobs that use a calendar, and the schedules of such monitors and silences."""

    jobs: Sequence[Job]
    monitors: Mapping[str, Schedule]
    silences: Mapping[str, Schedule]

    def schedules(self) -> Iterator[tuple[str, Schedule]]:
        """Yield each user's kind and name, as in ``job payroll``, with its schedule."""
        yield from ((f"job {job.name}", job.spec.schedule) for job in self.jobs)
        yield from self.other_schedules()

    def other_schedules(self) -> Iterator[tuple[str, Schedule]]:
        """Like ``schedules``, without the jobs."""
        for kind, by_name in (("monitor", self.monitors), ("silence", self.silences)):
            yield from ((f"{kind} {name}", schedule) for name, schedule in by_name.items())


class CalendarStore(Protocol):
    """The search for what depends on a calendar."""

    async def find_calendar_users(self, namespace: str, name: str) -> CalendarUsers:
        """Return the users of a calendar, each kind by name."""
