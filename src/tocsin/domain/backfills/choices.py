"""The periods that a repair offers, and those that a person gets without choosing."""

from collections.abc import Sequence
from typing import NamedTuple

from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.parents import NeedStatus, check_needs_of_period, is_stuck
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Period, Status
from tocsin.domain.periods.tracking import Entry, find_latest_period


class Choice(NamedTuple):
    """A period that a person can select."""

    entry: Entry
    is_listed: bool
    is_preselected: bool


def list_choices(reader: PeriodReader, chain: Sequence[Job], left: Sequence[Entry]) -> list[Choice]:
    """Offer each job's entries and latest period, and the periods of ancestors that are ``left``.

    Those that need a check are not preselected.
    """
    members = {job.id for job in chain}
    choices = [
        Choice(
            entry,
            is_listed=entry.period.key in reader.list_entries(entry.job),
            is_preselected=False,
        )
        for entry in left
        if entry.job.id not in members and entry.period.status is Status.CHECK
    ]
    for job in chain:
        listed = set(reader.list_entries(job))
        latest = [period.key for period in [find_latest_period(reader, job)] if period]
        for period in reader.load_periods(job, sorted({*listed, *latest})).values():
            if period.is_undone or lacks_parent(reader, job, period):
                is_certain = period.status is not Status.CHECK
                choices.append(Choice(Entry(job, period), period.key in listed, is_certain))
    return choices


def lacks_parent(reader: PeriodReader, job: Job, period: Period) -> bool:
    """Whether a period cannot run until somebody repairs or marks one of an ancestor."""
    return (period.is_undone or period.awaits_parents) and any(
        check.status is not NeedStatus.NOT_NEEDED and is_stuck(reader, check)
        for check in check_needs_of_period(reader, job, period)
    )
