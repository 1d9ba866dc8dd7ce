"""Alerts about running calls that started late or take too long."""

import pytest

from tests.support.build import MINUTE, NOW, SECOND, failed_attempt, job
from tests.support.engine.engine_lab import claim
from tests.support.store import drive
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.engine.maintenance.late_and_long_runs import OverrunDetector


@pytest.mark.parametrize(
    ("rule", "delay", "lasted", "attempts", "alerts"),
    [
        (Rule(late=MINUTE), MINUTE, 2 * SECOND, (), 0),
        (Rule(late=MINUTE), MINUTE + 1, 2 * SECOND, (), 1),
        (Rule(late=MINUTE), MINUTE + 1, SECOND, (), 0),
        (Rule(late=MINUTE), MINUTE + 1, 2 * SECOND, (failed_attempt(),), 0),
        (Rule(), MINUTE, 2 * SECOND, (), 0),
        (Rule(longest=5 * SECOND), 0, 5 * SECOND, (), 0),
        (Rule(longest=5 * SECOND), 0, 5 * SECOND + 1, (), 1),
        (Rule(late=MINUTE, longest=5 * SECOND), 2 * MINUTE, 6 * SECOND, (), 2),
    ],
)
async def test_a_call_alerts_once_for_each_limit_of_its_own_rule(
    store, rule, delay, lasted, attempts, alerts
):
    await drive.add(store, export := job())
    policies = {
        "other": AlertPolicy(rules=(Rule(late=SECOND),)),
        "default": AlertPolicy(rules=(rule,)),
    }
    calls = [(claim(export, attempts=attempts), lasted)]
    detector = OverrunDetector(store=store, calls=lambda: calls, policies=lambda: policies)
    assert [await detector.step(NOW + delay + lasted) for _ in range(2)] == [alerts, 0]
