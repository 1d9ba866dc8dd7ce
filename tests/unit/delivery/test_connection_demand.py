"""Which connections upcoming fires ask for, and when the store is asked for those fires."""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any, cast

import pytest

from tests.support.build import NOW, SECOND, job
from tests.support.engine.engine_lab import ManualClock
from tocsin.delivery.connection_demand import SMALL_BURST, ConnectionDemand
from tocsin.delivery.http.preconnect import ConnectionRequest
from tocsin.domain.jobs.model import DeliveryMode, Job, Overlap
from tocsin.domain.targets.http import HttpTarget
from tocsin.engine.maintenance.upcoming_fires import FireForecaster
from tocsin.engine.options import EngineOptions
from tocsin.store.port.maintenance import PendingWork, UpcomingFire


class Requested:
    """Stands for the preconnector."""

    def __init__(self, **limits: int) -> None:
        self.demands: list[ConnectionRequest] = []
        self.expect = self.demands.append
        self.source = ConnectionDemand(
            cast("Any", self),
            clock=cast("Any", ManualClock()),
            uses_default_tls=lambda _, name: name == "token",
            **{"lead": 10_000, "horizon": 1_000, "per_origin": 250, "per_instant": 900, **limits},
        )

    def forecast(self, demands: Iterable[ConnectionRequest]) -> None:
        self.demands[:] = demands

    def by_host(self) -> dict[str, int]:
        return Counter(one.url.host for one in self.demands)


def calling(url: str, credential: str | None = None, **fields: Any) -> Job:
    return job(target=HttpTarget(url=url, credential=credential), **fields)


def fire(of: Job, seconds: int = 5) -> UpcomingFire:
    return UpcomingFire(
        job=of, due_at=NOW + seconds * SECOND, lane=of.spec.lane, exact=of.spec.claim_when_due
    )


def test_only_https_with_the_default_trust_is_connected_ahead() -> None:
    asked = Requested()
    for one in (
        calling("https://secure/{{ job_id }}"),
        calling("HTTPS://upper?a=/b"),
        calling("https://token/", "token"),
        calling("https://certificate/", "certificate"),
        calling("http://plain/"),
        calling("https://{{ secret.HOST }}/"),
    ):
        asked.source.preconnect_claimed(one, NOW + SECOND)
    asked.source.preconnect_claimed(calling("https://too-early/"), NOW + 11 * SECOND)
    asked.source.preconnect_claimed(calling("https://too-late/"), NOW)
    assert asked.by_host() == {"secure": 1, "upper": 1, "token": 1}


def test_a_burst_asks_for_no_more_connections_than_calls_can_start() -> None:
    jobs = [calling("https://big/")] * 500 + [calling(f"https://h{n}/") for n in range(50)]
    forecast, claimed = Requested(per_instant=60), Requested(per_origin=10)
    forecast.source.preconnect_upcoming([fire(one) for one in jobs])
    for one in jobs:
        claimed.source.preconnect_claimed(one, NOW + SECOND)
    assert forecast.by_host() == claimed.by_host() == {"big": 10} | {f"h{n}": 1 for n in range(50)}


def test_past_instants_are_forgotten() -> None:
    asked = Requested()
    clock = cast("Any", asked.source._clock)
    for minute in range(5):
        clock.now = lambda at=NOW + minute * 60 * SECOND: at
        asked.source.preconnect_claimed(calling("https://one/"), clock.now() + SECOND)
    assert (len(asked.demands), len(asked.source._claimed)) == (5, 1)


def test_a_few_fires_are_left_to_the_node_that_claims_them_unless_they_are_exact() -> None:
    fires = [fire(calling(f"https://h{n}/")) for n in range(SMALL_BURST - 1)]
    fires.append(fire(calling("https://exact/", overlap=Overlap.SKIP)))
    asked = Requested()
    assert asked.source.preconnect_upcoming([*fires, fire(calling("http://plain/"))]) == {
        one.lane for one in fires
    }
    assert asked.by_host() == {"exact": 1}


def test_the_lane_of_a_pooled_job_stays_in_the_forecast_because_it_takes_slots() -> None:
    plain = fire(calling("http://plain/", pool="db"))
    assert Requested().source.preconnect_upcoming([plain]) == {plain.lane}


def test_each_call_that_is_made_at_most_once_gets_a_connection_of_its_own() -> None:
    once = calling("https://one/", delivery=DeliveryMode.AT_MOST_ONCE)
    shared = calling("https://one/", overlap=Overlap.SKIP)
    asked = Requested()
    asked.source.preconnect_upcoming(
        [fire(once, 1), fire(once, 2), fire(shared, 3), fire(shared, 4)]
    )
    ranks = [(one.fresh, one.rank) for one in asked.demands]
    assert ranks == [(True, 1), (True, 2), (False, 1), (False, 1)]


async def test_the_store_is_asked_only_while_something_is_due_soon() -> None:
    secure, plain = fire(calling("https://one/")), fire(calling("http://two/"))
    fires, skipped = [secure, plain], []

    class Store:
        async def upcoming_fires(self, **asked: Any) -> Sequence[UpcomingFire]:
            skipped.append(asked["skip_lanes"])
            return [one for one in fires if one.lane not in asked["skip_lanes"]]

    forecast = FireForecaster(
        store=cast("Any", Store()),
        listener=Requested().source.preconnect_upcoming,
        next_due=lambda: secure.due_at if fires else None,
        load=lambda: 0,
        options=EngineOptions(node_name="a"),
    )
    assert not forecast.has_work(PendingWork(), NOW - 6 * SECOND)
    assert forecast.has_work(PendingWork(), NOW)
    await forecast.step(NOW)
    fires.clear()
    assert forecast.has_work(PendingWork(), NOW + SECOND), "to withdraw the forecast"
    await forecast.step(NOW + SECOND)
    assert not forecast.has_work(PendingWork(), NOW + 2 * SECOND)
    await forecast.step(NOW + 10 * SECOND)
    assert skipped == [set(), {plain.lane}, set()]


@pytest.mark.parametrize(("load", "pause"), [(100, SECOND), (300, 3 * SECOND), (7_000, 5 * SECOND)])
async def test_a_busy_node_renews_its_forecast_later_even_if_few_fires_are_of_use(load, pause):
    class Store:
        async def upcoming_fires(self, **_):
            return []

    forecast = FireForecaster(
        store=Store(),
        listener=Requested().source.preconnect_upcoming,
        next_due=lambda: NOW,
        load=lambda: load,
        options=EngineOptions(node_name="a"),
    )
    await forecast.step(NOW)
    assert not forecast.has_work(PendingWork(), NOW + pause - 1)
    assert forecast.has_work(PendingWork(), NOW + pause)
