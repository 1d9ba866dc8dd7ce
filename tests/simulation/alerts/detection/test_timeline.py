"""The timeline shows the monitors beside the jobs."""

import pytest

from tests.simulation.alerts.detection.hourly import HOURLY, report_hourly
from tests.support.stories.clock import EPOCH, HOUR
from tests.support.stories.installation import STORES, simulate_with_email
from tocsin.domain.instant import format_instant, parse_instant

RESULTS = ("succeeded", "failed", "skipped", "unknown")


def hours(instant):
    return round((parse_instant(instant) / 1_000 - EPOCH) / HOUR, 1)


async def read_lanes(site, query=""):
    since, until = (format_instant(int(EPOCH + hour * HOUR) * 1_000) for hour in (0, 9.5))
    path = f"/timeline/lanes?since={since}&until={until}&step=10m{query}"
    found = await site.api("GET", path)
    return {lane["monitor_name"]: lane for lane in found["monitors"]}


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_a_lane_has_the_results_the_time_without_a_run_and_what_is_due(store):
    async def story(site):
        await site.add_monitor("backup", HOURLY)
        await report_hourly(site, ["backup"], ["succeeded", "failed", "succeeded", "ended"])
        await site.jump(6 * HOUR + 600)
        await site.report("backup", "succeeded")
        await site.jump(6.5 * HOUR)

        lane = (await read_lanes(site))["backup"]
        assert [
            (hours(span["since"]), *(result for result in RESULTS if span[result]))
            for span in lane["past"]
        ] == [(1, "succeeded"), (2, "failed"), (3, "succeeded"), (4, "unknown"), (6.2, "succeeded")]
        first, second = [(hours(time["since"]), hours(time["until"])) for time in lane["down"]]
        assert first == (2, 3)
        assert 5 <= second[0] <= second[1] == 6.2
        assert [hours(span["since"]) for span in lane["ahead"]] == [7, 8, 9]
        assert "reports_since" not in lane

    simulate_with_email(story, store)


def test_lanes_follow_the_search_and_the_limit():
    async def story(site):
        for name in ("a-backup", "b-backup", "c-report"):
            await site.add_monitor(name, HOURLY)
        await site.api("PUT", "/monitors/idle", {})
        await site.report("c-report", "failed")
        await site.jump(5)

        assert list(await read_lanes(site, "&limit=1")) == ["c-report"]
        assert set(await read_lanes(site)) == {"a-backup", "b-backup", "c-report"}
        assert set(await read_lanes(site, "&text=backup")) == {"a-backup", "b-backup"}

    simulate_with_email(story)


def test_an_ignored_report_is_no_success_and_deleted_reports_are_no_silence():
    async def story(site):
        await site.add_monitor("sync", HOURLY, max_reports=10)
        await site.jump(HOUR)
        for _ in range(40):
            await site.report("sync", "succeeded")
        await site.api("POST", "/monitors/sync/pause")
        await site.api("PATCH", "/monitors/sync", {"resume_on_report": False})
        await site.jump(2 * HOUR)
        await site.report("sync", "succeeded")

        lane = (await read_lanes(site))["sync"]
        assert [hours(span["since"]) for span in lane["past"]] == [1]
        assert (hours(lane["reports_since"]), lane["ahead"]) == (1, [])

    simulate_with_email(story)
