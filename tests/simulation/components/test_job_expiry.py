"""Finished one-off jobs expire on a whole node, in virtual time."""

import pytest

from tests.support.stories.installation import MINUTE, simulate
from tocsin.domain.instant import format_instant
from tocsin.services.jobs import one_off_expiry


@pytest.mark.parametrize("is_on", [True, pytest.param(False, marks=pytest.mark.exhaustive)])
def test_finished_one_off_jobs_expire_if_the_setting_is_on(is_on, monkeypatch):
    monkeypatch.setattr(one_off_expiry, "BATCH", 2)

    async def story(site):
        async def names():
            return {job["name"] for job in (await site.api("GET", "/jobs"))["items"]}

        now = {"at": format_instant(site.node().parts.clock.now())}
        job = {"schedule": now, "target": {"log": "x"}}
        for name in ("done", "again"):
            await site.api("PUT", f"/jobs/{name}", job)
        await site.api("PUT", "/jobs/daily", job | {"schedule": {"every": "1d"}})
        failing = {"target": {"url": "https://example.com/", "body": {}}, "success": ["204"]}
        await site.api("PUT", "/jobs/failed", job | failing)
        await site.fast_forward(30 * MINUTE)
        await site.api("POST", "/jobs/again/trigger")
        assert len(await names()) == 4
        await site.fast_forward(40 * MINUTE)
        assert await names() == {"again", "daily", "failed"} | (set() if is_on else {"done"})
        assert [one["closed_at"] for one in await site.incidents()] == [None]
        entries = (await site.api("GET", "/audit?action=job.delete"))["items"]
        assert [entry["after"] for entry in entries] == [{"note": "expired"}] * is_on

    simulate(story, retention_interval="1m", **({"finished_job_retention": "1h"} if is_on else {}))
