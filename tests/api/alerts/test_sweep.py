"""What the periodic checks report about jobs, each by its own rule."""

import itertools
from functools import partial

import pytest

from tests.api.harness import JOBS
from tests.support import build
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.alerts.job_alerts import ONE_ATTEMPT, JobAlerts
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, every
from tocsin.domain.alerts.incident_lifecycle import close_manually
from tocsin.engine.maintenance.late_and_long_runs import OverrunDetector


@pytest.fixture
async def lab(api):
    return JobAlerts(api, await AlertDesk(api.store).open())


async def add_late_rules(lab):
    for name, late in (("strict", "10s"), ("lenient", "2m")):
        await lab.put(f"rules/{name}", when={"tags": [name]}, late=late)
    for name in ("strict", "lenient", "plain"):
        await lab.job(name, "1d", tags=[name])
        await lab.api.ask("POST", f"{JOBS}/{name}/trigger", status=202)


async def test_a_waiting_job_is_late_by_its_oldest_run_and_its_own_rule(lab):
    await add_late_rules(lab)
    await lab.wait(MINUTE)
    assert await lab.troubles() == {"strict": "late"}
    await lab.api.ask("POST", f"{JOBS}/lenient/trigger", status=202)
    await lab.wait(MINUTE)
    assert await lab.troubles() == {"strict": "late", "lenient": "late"}


@pytest.mark.parametrize(
    ("delay", "late"),
    [(10 * SECOND, []), (2 * MINUTE, ["strict"]), (2 * MINUTE + 1, ["lenient", "strict"])],
)
async def test_a_running_call_is_reported_once_if_it_began_later_than_its_rule_allows(
    lab, delay, late
):
    await add_late_rules(lab)
    calls = [(claim, 2 * SECOND) for claim in await lab.api.claim()]
    policies = await lab.api.store.refresh_policies()
    detector = OverrunDetector(store=lab.api.store, calls=lambda: calls, policies=lambda: policies)
    assert [await detector.step(NOW + delay + 2 * SECOND) for _ in range(2)] == [len(late), 0]
    assert sorted(await lab.down()) == late


async def test_a_lowered_threshold_reports_the_last_failure_and_not_a_newer_run(lab):
    await lab.put("rules/all", failures=3)
    await lab.job("sync", retry=ONE_ATTEMPT)
    await lab.run(1, 500)
    await lab.run(1, 503)
    await lab.claim_after()
    await lab.put("rules/all", failures=2)
    await lab.wait(MINUTE)
    assert "HTTP 503" in (await lab.down())["sync"]["error"]


async def test_a_share_of_skips_counts_scheduled_runs_and_outlasts_a_success(lab):
    await lab.put("rules/busy", skipped_percent=5)
    await lab.job("drain", "1m", overlap="skip", target={"url": build.URL, "timeout": "10m"})
    for troubles in ({}, {"drain": "missed"}):
        [claim] = await lab.claim_after(MINUTE)
        assert await lab.claim_after(MINUTE) == []
        await lab.end(claim)
        await lab.run(2, step=MINUTE)
        assert await lab.troubles() == troubles


async def test_the_failures_of_a_period_are_those_that_ended_within_it(lab):
    await lab.job("sync", retry=ONE_ATTEMPT)
    _, middle, _ = await lab.run(3, 500)
    ended_at = lab.api.clock.now - 5 * MINUTE
    found = await lab.api.store.list_unsuccessful({middle.job.id: (ended_at, ended_at)})
    assert [run.id for run in found] == [middle.execution.id]


@pytest.mark.parametrize("order", ["ab", "ba"])
async def test_each_monitor_alerts_at_its_own_next_miss_after_a_manual_close(api, order):
    desk = await AlertDesk(api.store).open()
    for hours, name in enumerate(order, 1):
        await desk.monitor(name, schedule=every(hours * HOUR), grace=0)
    await desk.wait(3 * HOUR)
    for view in await desk.incidents():
        await api.store.change_incident(
            view.state.id, partial(close_manually, now=desk.clock.now())
        )
    for names in ([], [order[0]], ["a", "b"]):
        await api.store.reconcile_alerts(desk.clock.now(), full=False)
        assert sorted(itertools.chain(*(await desk.down()).values())) == names
        desk.clock.pass_by(HOUR)
        await api.store.record_availability(desk.clock.now(), gap=DAY)


async def test_a_rule_of_one_namespace_makes_no_job_of_another_late(lab):
    await lab.put("rules/strict", late="10s")
    await AlertDesk(lab.api.store).job("foreign", namespace="other")
    await lab.wait(MINUTE)
    assert await lab.api.store.count_open_incidents(None) == 0
