"""Running calls that started late."""

import pytest

from tests.support.build import MINUTE, NOW, SECOND, failed_attempt, job
from tests.support.engine.engine_lab import claim
from tests.support.store.stores import InMemory
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.engine.maintenance.late_and_long_runs import OverrunDetector


@pytest.mark.parametrize(
    ("name", "delay", "alerts"),
    [
        ("prompt", 5_000, 0),
        ("prompt", 5_001, 1),
        ("patient", 20_000, 0),
        ("patient", 20_001, 1),
        ("other", 20_001, 0),
    ],
)
async def test_a_call_is_late_by_the_rule_of_its_own_namespace(name, delay, alerts):
    limits = {"prompt": 5_000, "patient": 20_000}
    policies = {name: AlertPolicy(rules=(Rule(late=late),)) for name, late in limits.items()}
    calls = [(claim(job(namespace=name)), 2 * SECOND)]
    detector = OverrunDetector(store=InMemory(), calls=lambda: calls, policies=lambda: policies)
    assert await detector.step(NOW + delay + 2 * SECOND) == alerts


async def test_a_call_alerts_once_for_each_limit_even_below_a_minute():
    policies = {"default": AlertPolicy(rules=(Rule(late=SECOND, longest=5 * SECOND),))}
    calls = [(claim(job()), 6 * SECOND)]
    detector = OverrunDetector(store=InMemory(), calls=lambda: calls, policies=lambda: policies)
    assert [await detector.step(NOW + 9 * SECOND) for _ in range(2)] == [2, 0]


async def test_a_retry_is_not_a_late_start(store):
    policies = {"default": AlertPolicy(rules=(Rule(late=SECOND),))}
    calls = [(claim(job(), attempts=(failed_attempt(),)), 2 * SECOND), (claim(job()), 2 * SECOND)]
    detector = OverrunDetector(store=store, calls=lambda: calls, policies=lambda: policies)
    assert await detector.step(NOW + MINUTE) == 1
