"""Changes of a job that depend on its version, its pause or its last run."""

import pytest

from tests.api.harness import JOBS
from tests.support.build import NOW
from tocsin.domain.errors import Conflict
from tocsin.services.common.if_match import VersionCondition


@pytest.fixture
async def jobs(api):
    await api.create(name="load")
    return api.context.services.jobs


@pytest.mark.usefixtures("jobs")
async def test_every_action_checks_if_match(api):
    stale = {"status": 412, "headers": {"If-Match": '"7"'}}
    for action in ("pause", "resume", "skip", "unskip", "cancel"):
        await api.ask("POST", f"{JOBS}/load/{action}", **stale)
    await api.ask("DELETE", f"{JOBS}/load", **stale)


async def test_a_job_resumes_by_itself_only_once_its_current_pause_has_ended(api, jobs):
    for remaining, status in ((None, "paused"), (2, "paused"), (1, "active")):
        await jobs.pause("load", until=remaining and api.clock.now + remaining)
        api.clock.now += 1
        assert (await jobs.resume("load", if_pause_ended=True)).job.status == status


async def test_a_job_is_idle_only_after_the_end_of_its_last_run(api, jobs):
    match = VersionCondition(versions=None)
    await api.client.post(f"{JOBS}/load/trigger")
    await api.run()
    api.clock.now += 10
    with pytest.raises(Conflict, match="has run again"):
        await jobs.delete_if_idle("load", since=NOW, match=match)
    await jobs.delete_if_idle("load", since=NOW + 1, match=match)
    await api.ask("GET", f"{JOBS}/load", status=404)
