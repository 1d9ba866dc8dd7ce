"""An ordinary month sends only the messages that somebody needs."""

import pytest

from tests.simulation.alerts.month import oracle
from tests.simulation.alerts.month.story import live_month
from tests.support.scale import seeds

pytestmark = pytest.mark.slow

MUST_HAPPEN = {
    "A deploy fails a job's calls": {
        *("queue-drain", "poll-carriers", "warm-cache", "weekly-kpis", "sales-rollup"),
        "remind-boris",
    },
    "A reboot loses a curl ping": {"mail-queue", "rotate-logs"},
    "Blue/green for two hours": {"web-alive", "mail-queue", "make-thumbnails"},
    "Month end: a run takes 11 times as long": {"warehouse-load"},
    "A job is removed from the application": {"old-report"},
    "A deploy kills a task with check-ins": {"sync-carts"},
    "A deploy skips a task with check-ins": {"expire-links"},
    "A reboot loses a check-in": {"sync-carts", "expire-links"},
    "An owed pause": {"ledger-export"},
}
"""A month that lacks one of these would be quiet for the wrong reason."""


@pytest.mark.parametrize("seed", seeds(5))
def test_an_ordinary_month_sends_only_the_messages_that_somebody_needs(seed):
    record = live_month(seed)
    assert (len(record.names), len(record.failures)) == (40 + 30 + 3, 3)
    for cause, names in MUST_HAPPEN.items():
        assert names <= {event.name for event in record.events if event.cause == cause}, cause
    if violations := oracle.list_violations(record):
        replay = f"See them with: python -m tests.simulation.alerts.month {seed} --messages"
        report = [*violations, oracle.format_avoidable(record), replay]
        pytest.fail("\n".join(report), pytrace=False)
