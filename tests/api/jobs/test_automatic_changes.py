"""What the node changes by itself does not undo what a user has done meanwhile."""

import pytest

from tests.api.harness import JOBS
from tests.api.single_job import JOB, once_at
from tests.support.build import DAY, HOUR, NOW
from tocsin.domain.access.audit import Actor
from tocsin.domain.errors import Conflict
from tocsin.services.common.scope import CallerScope
from tocsin.services.jobs.one_off_expiry import JobExpiry


@pytest.mark.parametrize(
    ("until", "status"), [(NOW + HOUR, "active"), (NOW + HOUR + 1, "paused"), (None, "paused")]
)
async def test_a_job_resumes_by_itself_only_if_its_present_pause_has_ended(api, until, status):
    await api.create(name="job")
    await api.context.services.jobs.pause("job", until=until)
    api.clock.now += HOUR
    await api.context.services.jobs.resume("job", if_pause_ended=True)
    assert (await api.get(JOB))["status"] == status


async def test_a_job_does_not_expire_during_a_run_or_just_after_it(api):
    await api.create(name="job")
    await api.ask("POST", f"{JOB}/trigger", status=202)
    for _ in ("waiting", "finished"):
        with pytest.raises(Conflict, match="has run again"):
            await api.context.services.jobs.delete_if_idle("job", since=NOW, match=None)
        await api.run()


@pytest.mark.parametrize(("trusted", "left"), [(True, 0), (False, 1)])
async def test_a_finished_job_expires_only_by_a_plausible_clock(api, trusted, left):
    await api.create(**once_at(NOW))
    await api.run()
    api.clock.now += 2 * DAY
    expiry = JobExpiry(
        store=api.store, jobs=api.context.services.jobs, keep=DAY, trusts=lambda _: trusted
    )
    await expiry.step(api.clock.now)
    assert len((await api.get(JOBS))["items"]) == left


async def test_an_alert_rule_does_not_prolong_a_users_pause(api):
    await api.create(name="job")
    jobs = api.context.services.jobs
    await jobs.pause("job", until=NOW + HOUR)
    view = await jobs.with_scope(CallerScope(actor=Actor(type="system", name="rule flaky"))).pause(
        "job"
    )
    assert view.job.paused_until == NOW + HOUR
