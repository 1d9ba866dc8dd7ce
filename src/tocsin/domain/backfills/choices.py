"""The periods that a repair offers, and those that a person gets without choosing."""

from collections.abc import Sequence
from typing import NamedTuple

from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.latest_time import is_being_replaced, is_latest_missing
from tocsin.domain.periods.parents import NeedStatus, check_needs_of_period, is_stuck
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Cause, Period, Status
from tocsin.domain.periods.tracking import Entry, find_latest_period


class Choice(NamedTuple):
    """A period that a person can select."""

    entry: Entry
    is_listed: bool
    is_preselected: bool
    is_missing: bool = True
    """False for an unlisted period that no run may be needed for. See ``is_latest_missing``."""


def list_choices(reader: PeriodReader, chain: Sequence[Job]) -> tuple[list[Choice], list[Entry]]:
    """Offer each job's entries and latest period, and preselect the work that is not done.

    Also returns those that a run is trying again: entries, and failing latest periods.
    """
    choices, under_way = [], []
    for job in chain:
        listed, latest = set(reader.list_entries(job)), find_latest_period(reader, job)
        keys = listed | {latest.key} if latest else listed
        for period in reader.load_periods(job, sorted(keys)).values():
            is_listed = period.key in listed
            if period.is_undone or lacks_parent(reader, job, period):
                is_missing = is_listed or is_latest_missing(reader, job, period)
                is_certain = period.status is not Status.CHECK
                is_wanted = is_missing and is_certain and not is_being_replaced(reader, job, period)
                choices.append(Choice(Entry(job, period), is_listed, is_wanted, is_missing))
            elif period.reason is Cause.RUNNING and (
                is_listed or any(run.attempts for run in period.runs)
            ):
                under_way.append(Entry(job, period))
    return choices, under_way


def offer_ancestors(
    reader: PeriodReader, chain: Sequence[Job], left: Sequence[Entry]
) -> list[Choice]:
    """Offer the periods of ancestors that a repair has ``left``, because they need a check."""
    members = {job.id for job in chain}
    return [
        Choice(
            entry,
            is_listed=entry.period.key in reader.list_entries(entry.job),
            is_preselected=False,
        )
        for entry in left
        if entry.job.id not in members and entry.period.status is Status.CHECK
    ]


def lacks_parent(reader: PeriodReader, job: Job, period: Period) -> bool:
    """Whether a period cannot run until somebody repairs or marks one of an ancestor."""
    return (period.is_undone or period.awaits_parents) and any(
        check.status is not NeedStatus.NOT_NEEDED and is_stuck(reader, check)
        for check in check_needs_of_period(reader, job, period)
    )
