"""Past and future on one axis: of all jobs together, and of each."""

from typing import Any

import pytest

from tests.api.harness import JOBS, Api
from tests.api.job_runs import fire
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, every, execution, job, new_job
from tests.support.store.drive import add, change
from tests.support.tables import table
from tocsin.domain.access.permissions import Grant, Role
from tocsin.domain.executions.model import State
from tocsin.domain.instant import format_instant
from tocsin.services.common.scope import CallerScope
from tocsin.services.stats import timeline, timeline_rows

TIMELINE = "/api/v1/timeline"
LANES = f"{TIMELINE}/lanes"


def window(since: int, until: int, **more: str) -> dict[str, str]:
    return {"since": format_instant(since), "until": format_instant(until), **more}


class TestTimeline:
    async def test_the_timeline_has_past_and_future_on_one_axis(self, api: Api) -> None:
        job = await api.create(name="often", schedule={"every": "1m"}, retry={"max_attempts": 1})
        await fire(api, job, "sf")
        found = await api.get(TIMELINE, **window(NOW, NOW + 10 * MINUTE, step="5m"))
        assert found["now"] == format_instant(NOW + 2 * MINUTE)
        assert found["past"] == [
            {
                "start": format_instant(NOW),
                "succeeded": 1,
                "failed": 1,
                "cancelled": 0,
                "skipped": 0,
            }
        ]
        # At 3 and 4 minutes in the first step; from 5 to 9 in the second.
        assert found["ahead"] == [
            {"start": format_instant(NOW), "fires": 2},
            {"start": format_instant(NOW + 5 * MINUTE), "fires": 5},
        ]
        # The first of each step by name.
        assert [(one["job_name"], one["fire_time"]) for one in found["fires"]] == [
            ("often", format_instant(NOW + 3 * MINUTE)),
            ("often", format_instant(NOW + 5 * MINUTE)),
        ]
        assert found["complete_until"] == format_instant(NOW + 10 * MINUTE)

    async def test_jobs_take_turns_in_the_order_of_time(self, api: Api) -> None:
        await api.create(name="a", schedule={"every": "2m"})
        await api.create(name="b", schedule={"cron": "3 * * * *"})
        await api.create(name="c", schedule={"at": format_instant(NOW + 5 * MINUTE)})
        paused = await api.create(name="d", schedule={"every": "1m"})
        await api.ask("POST", f"{JOBS}/{paused['id']}/pause")
        found = await api.get(TIMELINE, **window(NOW, NOW + 7 * MINUTE))
        assert [one["job_name"] for one in found["fires"]] == ["a", "b", "a", "c", "a"]

    async def test_frequent_jobs_hide_no_other(self, api: Api) -> None:
        await api.create(name="ticks", schedule={"cron": "* * * * * *"})
        await api.create(name="beats", schedule={"every": "5s"})
        for number in range(6):
            await api.create(name=f"nightly-{number}", schedule={"cron": "0 0 * * *"})
        midnight = NOW + DAY
        found = await api.get(TIMELINE, **window(NOW, NOW + 2 * DAY, step="1h"))
        assert found["complete_until"] == format_instant(NOW + 2 * DAY)
        fires = {one["start"]: one["fires"] for one in found["ahead"]}
        # What is due right now is no fire to come any more.
        assert fires.pop(format_instant(NOW)) == 3_600 + 720 - 2
        assert fires.pop(format_instant(midnight)) == 3_600 + 720 + 6
        assert set(fires.values()) == {3_600 + 720}
        assert len(fires) == 46

    async def test_the_job_limit_shortens_the_complete_range(
        self, api: Api, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        for number in range(1, 5):
            await api.create(schedule={"at": format_instant(NOW + number * MINUTE)})
        monkeypatch.setattr(timeline, "MAX_JOBS", 2)
        found = await api.get(TIMELINE, **window(NOW, NOW + HOUR))
        assert found["complete_until"] == format_instant(NOW + 2 * MINUTE)
        assert [one["fire_time"] for one in found["fires"]] == [format_instant(NOW + MINUTE)]

    async def test_a_wider_window_is_not_served_from_a_narrower_one(self, api: Api) -> None:
        await api.create(schedule={"every": "1m"})
        for until, fires in ((5, 4), (60, 59), (5, 4)):
            found = await api.get(TIMELINE, **window(NOW, NOW + until * MINUTE))
            assert sum(one["fires"] for one in found["ahead"]) == fires

    @table(
        ("since", "until", "step", "field"),
        {
            "it begins too far back": (NOW - 15 * DAY, NOW, "1h", "since"),
            "it ends too far ahead": (NOW, NOW + 61 * DAY, "1d", "until"),
            "it is empty": (NOW, NOW, "1m", "until"),
            "it has too many steps": (NOW, NOW + DAY, "1m", "step"),
            "a step must be whole minutes": (NOW, NOW + HOUR, "90s", "step"),
            "a step must be a duration": (NOW, NOW + HOUR, "soon", "step"),
        },
    )
    async def test_an_invalid_timeline_window_is_rejected(
        self, api: Api, since: int, until: int, step: str, field: str
    ) -> None:
        found = await api.problems("GET", TIMELINE, params=window(since, until, step=step))
        assert [one for one, _ in found] == [field]


def past(*spans: dict[str, Any]) -> list[tuple[str, str, int, dict[str, int]]]:
    """Spans in short: from when to when, how many, and what became of them."""
    states = ("succeeded", "failed", "cancelled", "skipped", "live")
    return [
        (
            one["since"],
            one["until"],
            one["count"],
            {state: one[state] for state in states if one[state]},
        )
        for one in spans
    ]


class TestLanes:
    async def test_a_lane_has_the_past_and_future_of_its_job(self, api: Api) -> None:
        quiet = await api.create(name="quiet", schedule={"every": "1m"}, retry={"max_attempts": 1})
        await api.create(name="other", schedule={"at": format_instant(NOW + 3 * HOUR)})
        await fire(api, quiet, "sfs")
        found = await api.get(LANES, **window(NOW, NOW + 5 * MINUTE))
        assert (found["total"], found["left_out"]) == (1, 0)
        (lane,) = found["items"]
        assert (lane["job_id"], lane["job_name"]) == (quiet["id"], "quiet")
        minutes = [format_instant(NOW + n * MINUTE) for n in range(5)]
        assert past(*lane["past"]) == [
            (minutes[1], minutes[1], 1, {"succeeded": 1}),
            (minutes[2], minutes[2], 1, {"failed": 1}),
            (minutes[3], minutes[3], 1, {"succeeded": 1}),
        ]
        assert lane["ahead"] == [{"since": minutes[4], "until": minutes[4], "count": 1}]
        failed = (await api.get("/api/v1/executions", state="failed"))["items"]
        assert lane["past"][1]["execution_id"] == failed[0]["id"]

    async def test_a_frequent_job_is_a_band_with_its_count(self, api: Api) -> None:
        await api.create(name="ticks", schedule={"cron": "* * * * * *"})
        await api.create(name="nightly", schedule={"cron": "0 0 * * *"})
        found = await api.get(LANES, **window(NOW, NOW + 7 * DAY, step="1h"))
        nightly, ticks = found["items"]
        first, end = format_instant(NOW + SECOND), format_instant(NOW + 7 * DAY)
        assert ticks["ahead"] == [{"since": first, "until": end, "count": 7 * 86_400 - 1}]
        days = [format_instant(NOW + n * DAY) for n in range(1, 7)]
        assert nightly["ahead"] == [{"since": one, "until": one, "count": 1} for one in days]

    async def test_failures_are_shown_separately_from_a_band(self, api: Api) -> None:
        often = job("often", every(DAY))
        rows = [
            execution(
                often,
                NOW + n * 10 * SECOND,
                state=State.FAILED if n == 14 else State.SUCCEEDED,
                available_at=None,
                finished_at=NOW + HOUR,
            )
            for n in range(30)
        ]
        await add(api.store, new_job(often))
        await change(api.store, often, closing=rows)
        api.clock.now = NOW + HOUR
        (lane,) = (await api.get(LANES, **window(NOW, NOW + HOUR)))["items"]
        edges = [format_instant(NOW + n * MINUTE) for n in range(6)]
        assert past(*lane["past"]) == [
            (edges[0], edges[2], 12, {"succeeded": 12}),
            (edges[2], edges[3], 6, {"succeeded": 5, "failed": 1}),
            (edges[3], edges[5], 12, {"succeeded": 12}),
        ]
        assert lane["past"][1]["execution_id"] == rows[14].id

    async def test_a_count_beyond_the_limit_is_a_lower_bound(
        self, api: Api, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(timeline_rows, "INITIAL_STEP_LIMIT", 2)
        often = await api.create(schedule={"every": "10s"}, retry={"max_attempts": 1})
        for _ in range(11):
            api.clock.now += 10 * SECOND
            await api.run()
        asked = window(NOW, NOW + 2 * MINUTE)
        (lane,) = (await api.get(LANES, **asked))["items"]
        assert [(one["count"], one["at_least"]) for one in lane["past"]] == [(11, False)]
        monkeypatch.setattr(timeline_rows, "COUNT_BUDGET", 0)
        (lane,) = (await api.get(LANES, **asked))["items"]
        assert lane["job_id"] == often["id"]
        assert [(one["count"], one["at_least"]) for one in lane["past"]] == [(4, True)]

    async def test_lanes_are_sorted_by_failure_and_then_by_name(self, api: Api) -> None:
        once = {"every": "1m"}
        names = ("b", "a", "c", "failing")
        jobs = [
            await api.create(name=name, schedule=once, retry={"max_attempts": 1}) for name in names
        ]
        await fire(api, jobs[3], "f")
        asked = window(NOW, NOW + HOUR)
        found = await api.get(LANES, **asked)
        assert [one["job_name"] for one in found["items"]] == ["failing", "a", "b", "c"]
        found = await api.get(LANES, **asked, limit=2)
        assert [one["job_name"] for one in found["items"]] == ["failing", "a"]
        assert found["total"] == 4

    async def test_lanes_are_searched_as_jobs_are(self, api: Api) -> None:
        for name in ("backup-orders", "backup-users", "report"):
            await api.create(name=name, schedule={"every": "1m"})
        asked = window(NOW, NOW + HOUR)
        found = await api.get(LANES, **asked, text="BACKUP-u")
        assert [one["job_name"] for one in found["items"]] == ["backup-users"]
        assert found["total"] == 1

    async def test_paused_and_deleted_jobs_keep_their_past(self, api: Api) -> None:
        jobs = [await api.create(name=name, schedule={"every": "1m"}) for name in ("a", "b")]
        await fire(api, jobs[0], "s")
        await api.ask("POST", f"{JOBS}/a/pause")
        await api.ask("DELETE", f"{JOBS}/b", status=204)
        found = await api.get(LANES, **window(NOW, NOW + HOUR))
        assert [(one["job_name"], len(one["past"])) for one in found["items"]] == [
            ("a", 1),
            ("b", 1),
        ]
        assert [one["ahead"] for one in found["items"]] == [[], []]

    async def test_a_window_may_be_entirely_past_or_future(self, api: Api) -> None:
        often = await api.create(name="often", schedule={"every": "1m"})
        await fire(api, often, "ss")
        (lane,) = (await api.get(LANES, **window(NOW, NOW + 2 * MINUTE)))["items"]
        assert (len(lane["past"]), lane["ahead"]) == (1, [])
        found = await api.get(LANES, **window(NOW + DAY, NOW + DAY + 2 * MINUTE))
        (lane,) = found["items"]
        assert (lane["past"], len(lane["ahead"])) == ([], 2)

    async def test_the_response_counts_omitted_jobs(
        self, api: Api, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        for number in range(5):
            await api.create(schedule={"at": format_instant(NOW + (number + 1) * MINUTE)})
        monkeypatch.setattr(timeline, "MAX_JOBS", 3)
        found = await api.get(LANES, **window(NOW, NOW + HOUR))
        assert (found["total"], found["left_out"]) == (3, 2)

    @pytest.mark.parametrize(
        ("params", "field"),
        [
            ({"limit": 501}, "limit"),
            ({"text": ""}, "text"),
            ({"since": "soon"}, "since"),
            ({"step": "90s"}, "step"),
        ],
    )
    async def test_an_invalid_lanes_query_is_rejected(
        self, api: Api, params: dict[str, Any], field: str
    ) -> None:
        found = await api.problems("GET", LANES, params=params)
        assert [one for one, _ in found] == [field]


async def test_a_later_window_counts_all_its_fires_and_lists_the_first(api, monkeypatch):
    monkeypatch.setattr(timeline, "MAX_LISTED_FIRES", 1)
    await api.create(name="earlier", schedule={"at": format_instant(NOW + MINUTE)})
    await api.create(name="hourly", schedule={"every": "1h"})
    later = window(NOW + 2 * HOUR, NOW + 4 * HOUR, step="1h")
    found = await api.get(TIMELINE, **later)
    assert [step["fires"] for step in found["ahead"]] == [1, 1]
    assert [listed["fire_time"] for listed in found["fires"]] == [later["since"]]
    assert [lane["job_name"] for lane in (await api.get(LANES, **later))["items"]] == ["hourly"]


async def test_a_lane_leaves_out_a_skipped_run(api):
    await api.create(name="hourly", schedule={"every": "1h"})
    await api.ask("POST", f"{JOBS}/hourly/skip")
    [lane] = (await api.get(LANES, **window(NOW, NOW + 3 * HOUR)))["items"]
    assert [span["since"] for span in lane["ahead"]] == [format_instant(NOW + 2 * HOUR)]


async def test_a_key_with_tags_gets_the_newest_finished_runs_and_where_they_end(api, monkeypatch):
    monkeypatch.setattr(timeline, "_PAGE", 2)
    monkeypatch.setattr(timeline, "MAX_COUNTED", 4)
    await fire(api, await api.create(schedule={"every": "1m"}, tags=["etl"]), "ssssf")
    api.clock.now += HOUR
    scope = CallerScope(grant=Grant(role=Role.VIEWER, tags=frozenset({"etl"})))
    found = await api.context.services.timeline.with_scope(scope).timeline(NOW, NOW + HOUR, MINUTE)
    assert [(start - NOW) // MINUTE for start, _ in found.past] == [2, 3, 4]
    assert found.complete_since == NOW + 2 * MINUTE


async def test_a_step_with_too_many_failures_to_count_shows_no_success(api, monkeypatch):
    monkeypatch.setattr(timeline_rows, "INITIAL_STEP_LIMIT", 2)
    monkeypatch.setattr(timeline_rows, "COUNT_BUDGET", 6)
    await fire(
        api,
        await api.create(name="job", schedule={"every": "1m"}, retry={"max_attempts": 1}),
        "ffff",
    )
    await api.ask("POST", f"{JOBS}/job/trigger", status=202)
    [lane] = (await api.get(LANES, **window(NOW, NOW + HOUR, step="1h")))["items"]
    assert [(span["count"], span["succeeded"], span["at_least"]) for span in lane["past"]] == [
        (5, 0, True)
    ]
