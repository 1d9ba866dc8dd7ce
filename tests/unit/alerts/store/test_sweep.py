"""The failures that are reported once a rule's threshold is lowered."""

import pytest

from tests.store.rows import ended
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, MINUTE, NOW, failed_attempt, timer
from tests.support.store.drive import change
from tocsin.domain.executions.model import State
from tocsin.domain.jobs.model import JobStatus


@pytest.mark.parametrize(
    ("status", "reported"),
    [
        (JobStatus.COMPLETED, {"active", "other"}),
        (JobStatus.RETIRED, {"active", "other"}),
        (JobStatus.PAUSED, {"active"}),
        (JobStatus.CANCELLED, {"active"}),
    ],
)
async def test_a_lower_threshold_reports_the_jobs_that_are_not_set_aside(store, status, reported):
    desk = AlertDesk(store)
    await desk.rule(failures=2)
    for name in ("active", "other"):
        of = await desk.job(name)
        failure = ended(of, NOW, State.FAILED, attempts=(failed_attempt(),))
        of = await change(store, of, closing=[failure], timer=timer(of, after=NOW + DAY))
    await change(store, of, status=status)
    assert await desk.down() == {}

    await desk.rule(failures=1)
    await desk.wait(MINUTE)

    assert {name for names in (await desk.down()).values() for name in names} == reported
