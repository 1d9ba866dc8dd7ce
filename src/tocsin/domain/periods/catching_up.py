"""Whether a run by hand may be for the previous week or month, and not for its own."""

from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.listing import list_scheduled_keys
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.spans import LONGEST_SPAN, Span
from tocsin.domain.periods.state import Period, PeriodState

_NOT_DONE = frozenset({PeriodState.OPEN, PeriodState.DROPPED, PeriodState.UNCERTAIN})


def find_carried_over(reader: PeriodReader, job: Job, span: Span) -> Period | None:
    """Return the last period before a week or month, if it is undone or was marked only since.

    People make up for Friday's failure on Monday. So until the span's own run, a trigger does not
    count as the span's work. Raises ``ValueError`` for an unknown time zone.
    """
    if span.first == span.last:
        return None
    start = span.find_start(job.spec.schedule.timezone)
    first, last = max(job.created_at, start - LONGEST_SPAN), min(start - 1, reader.now)
    if (key := max(list_scheduled_keys(reader, job, first, last, 1), default=None)) is None:
        return None
    (period,) = reader.derive_periods(job, [key]).values()
    was_marked_since = period.mark is not None and period.mark.at >= start
    return period if was_marked_since or (period.state in _NOT_DONE and period.is_undone) else None
