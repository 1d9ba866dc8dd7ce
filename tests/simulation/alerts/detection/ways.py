"""The ways in which the work of a monitored program or of a job can stop getting done."""

import asyncio
from functools import partial

from tocsin.domain.executions.model import Reason
from tocsin.domain.monitors.state import ReportStatus, SkipReason

PERIOD = 120
CRON = "*/2 * * * *"


async def _send(status, site, name, *, starts, **fields):
    if starts:
        await site.work(name, status, **fields)
    else:
        await site.report(name, status, **fields)


async def _stay_silent(_site, _name):
    """Nothing is sent."""


async def _lose_the_result(site, name):
    await site.report(name, "started", run=next(site.runs))


async def _hang_behind_a_lock(site, name):
    await site.report(name, "heartbeat", run="hung")
    await site.work(name, "skipped", skip_reason="locked")


def _list_reports():
    for status in ReportStatus:
        if status is ReportStatus.SKIPPED:
            reasons = sorted(set(SkipReason) - {SkipReason.NOTHING_TO_DO})
            yield from ((status, {"skip_reason": reason}) for reason in reasons)
        elif status is not ReportStatus.SUCCEEDED:
            yield status, {}


PROGRAM_WAYS = {
    "silence": _stay_silent,
    "lost result": _lose_the_result,
    "hang": _hang_behind_a_lock,
} | {
    " ".join([status, *fields.values(), *["after a start"] * starts]): partial(
        _send, status, starts=starts, **fields
    )
    for status, fields in _list_reports()
    for starts in (False, True)
}
"""What a program does at a scheduled time instead of its work: every report that is no proof."""


async def _hang():
    await asyncio.sleep(1e6)


async def _refuse():
    return 500, None


async def _fail(site, name):
    site.receivers[name] = _refuse


async def _hang_under(overlap, site, name):
    site.receivers[name] = _hang
    await site.add_job(name, CRON, timeout="3m", overlap=overlap)


async def _stop_runs(site, name, *, also_fail=False):
    async def respond():
        if also_fail and int(site.time // PERIOD) % 2:
            return await _refuse()
        site.tasks.append(asyncio.create_task(site.api("POST", f"/jobs/{name}/stop")))
        return await _hang()

    site.receivers[name] = respond


async def _starve_in_a_pool(site, name):
    await site.api("PUT", f"/pools/{name}", {"concurrency": 1, "expire_after": "1m"})
    await site.api("POST", f"/pools/{name}/pause")
    await site.add_job(name, CRON, pool=name)


async def _wait_for_a_parent(site, name):
    await site.add_job(f"parent-of-{name}", CRON)
    await site.api("POST", f"/jobs/parent-of-{name}/pause")
    await site.add_job(name, CRON, after=[f"parent-of-{name}"], wait="1m")


async def _follow_a_busy_parent(site, name):
    """Triggers keep the parent busy at each of its times, so that it has no failure of its own."""
    parent = f"parent-of-{name}"

    async def respond():
        await asyncio.sleep(50)
        return 200, None

    async def trigger():
        while True:
            await site.until((site.time // PERIOD + 1) * PERIOD - 40)
            await site.api("POST", f"/jobs/{parent}/trigger")
            await asyncio.sleep(50)

    site.receivers[parent] = respond
    await site.add_job(parent, CRON, timeout="1m", overlap="skip")
    await site.add_job(name, CRON, after=[parent])
    site.tasks.append(asyncio.create_task(trigger()))


async def _edit_while_runs_wait(site, name):
    await site.api("PUT", f"/pools/{name}", {"concurrency": 1})
    await site.api("POST", f"/pools/{name}/pause")
    await site.add_job(name, CRON, pool=name)

    async def edit():
        await site.until((site.time // PERIOD + 1) * PERIOD)
        for cron in [CRON.replace("*/", "1-59/"), CRON] * 10:
            await site.until((site.time + 31) // 60 * 60 + 30)
            await site.add_job(name, cron, pool=name)

    site.tasks.append(asyncio.create_task(edit()))


JOB_WAYS = {
    "failure": _fail,
    "failures and stops": partial(_stop_runs, also_fail=True),
    Reason.OVERLAP: partial(_hang_under, "skip"),
    Reason.QUEUE_FULL: partial(_hang_under, "queue"),
    Reason.REPLACED: partial(_hang_under, "replace"),
    Reason.REQUESTED: _stop_runs,
    Reason.EXPIRED: _starve_in_a_pool,
    Reason.UPSTREAM: _wait_for_a_parent,
    Reason.PARENT_SKIPPED: _follow_a_busy_parent,
    Reason.CHANGED: _edit_while_runs_wait,
}
"""What breaks a job for good."""

OTHER_REASONS = {
    Reason.MISFIRE: "needs an outage, or a slow receiver: components/test_dropped_runs.py",
    Reason.LOST: "needs a node that dies in each call: alerts/test_crash_loop.py",
    Reason.RESTORED: "needs a restore from a backup: restores/test_hold.py",
    Reason.UNKNOWN_OUTCOME: "the failed job alerts: api/dependencies/test_failure_handlers.py",
    Reason.PAUSED: "no work is expected",
    Reason.DELETED: "no work is expected",
    Reason.RETIRED: "no work is expected; components/test_retired_jobs.py has its warning",
    Reason.PURGED: "a person's skip is proof",
    Reason.NOT_NEEDED: "an unneeded standby is proof",
    Reason.SUPERSEDED: "another run or a mark has taken over",
}
