"""Alerts about running calls that started late or take too long."""

from tests.support.build import MINUTE, NOW, SECOND, failed_attempt, job
from tests.support.engine.engine_lab import claim
from tests.support.store import drive
from tests.support.tables import table
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.engine.maintenance.late_and_long_runs import OverrunDetector


@table(
    ("rule", "delay", "lasted", "attempts", "alerts"),
    {
        "a delay at the limit is allowed": (Rule(late=MINUTE), MINUTE, 2 * SECOND, (), 0),
        "a longer delay alerts": (Rule(late=MINUTE), MINUTE + 1, 2 * SECOND, (), 1),
        "a short call is left to the check at its end": (
            Rule(late=MINUTE),
            MINUTE + 1,
            SECOND,
            (),
            0,
        ),
        "a retry is no late start": (
            Rule(late=MINUTE),
            MINUTE + 1,
            2 * SECOND,
            (failed_attempt(),),
            0,
        ),
        "another namespace's limit does not apply": (Rule(), MINUTE, 2 * SECOND, (), 0),
        "a duration at the limit is allowed": (Rule(longest=5 * SECOND), 0, 5 * SECOND, (), 0),
        "a longer call alerts": (Rule(longest=5 * SECOND), 0, 5 * SECOND + 1, (), 1),
        "each limit has its own alert": (
            Rule(late=MINUTE, longest=5 * SECOND),
            2 * MINUTE,
            6 * SECOND,
            (),
            2,
        ),
    },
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
