"""What the checks of components read, on every store."""

from tests.store.rows import ended, history
from tests.support.build import MINUTE, NOW, SECOND, job
from tocsin.domain.executions.model import Reason, State


async def test_only_recent_skips_are_listed_by_job_and_minute(store):
    slow, start = job("slow"), NOW - NOW % MINUTE - 5 * MINUTE

    def skip(second, reason=Reason.MISFIRE):
        time = start + second * SECOND
        return ended(slow, time, State.SKIPPED, reason=reason, finished_at=time + 10 * SECOND)

    await history(store, slow, skip(-60), skip(0), skip(20), skip(60), skip(120, Reason.OVERLAP))
    # No run followed these misfires, so the job is down, and is listed only on request.
    assert await store.list_drops((), since=start, now=NOW) == {}
    drops = await store.list_drops([slow.id], since=start, now=NOW)
    assert sorted(drops[slow.id]) == [
        (start, start + 30 * SECOND, False),
        (start + 60 * SECOND, start + 70 * SECOND, False),
        (start + 120 * SECOND, start + 130 * SECOND, True),
    ]


async def test_monitors_are_found_by_name_only_in_their_namespace(desk):
    await desk.monitor("backup")
    assert list(await desk.store.find_monitors_by_name("default", ["backup", "no"])) == ["backup"]
    assert await desk.store.find_monitors_by_name("other", ["backup"]) == {}
