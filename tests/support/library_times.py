"""The times at which another scheduler starts its runs in one year."""

from datetime import UTC, datetime, timedelta

START, END = datetime(2027, 1, 1, 0, 0, 30, tzinfo=UTC), datetime(2028, 1, 1, tzinfo=UTC)


def beat_times(cron, clock):
    """Ask `is_due` as beat does. It wakes at least every 5 minutes; here that is every hour."""
    last_run, times = cron.now(), set()
    while clock[0] < END:
        is_due, wait = cron.is_due(last_run)
        if is_due:
            last_run = cron.now()
            times.add(int(clock[0].timestamp()))
        clock[0] += timedelta(seconds=max(1, wait - 7_200 if wait > 10_800 else min(wait, 3_600)))
    return times
