"""When a command without a timeout has blocked its job for long enough to be critical."""

import pytest

from tests.support.alerts.activity import deferred_attempt, ended
from tests.support.build import HOUR, MINUTE, NOW, every, execution, job, spec
from tocsin.domain.alerts.detection.hung_commands import find_blocking_deadline
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.jobs.model import Overlap
from tocsin.domain.targets.command import CommandTarget


def command(**fields):
    return {"target": CommandTarget(command="dump", runner=("db",), **fields)}


def skipped(*minutes, reason=Reason.OVERLAP, **fields):
    return [ended(minute, State.SKIPPED, reason=reason, **fields) for minute in minutes]


def queued(*minutes):
    return [execution(job("sync"), NOW + minute * MINUTE, queued=True) for minute in minutes]


SUCCESSES = [ended(minute, State.SUCCEEDED) for minute in (10, 20, 30)]


@pytest.mark.parametrize(
    ("fields", "runs", "minute"),
    [
        pytest.param({}, skipped(10, 20, 30), 30, id="at the third skipped run"),
        pytest.param({}, queued(10, 20, 30), 30, id="or queued one"),
        pytest.param({}, skipped(10, 20), None, id="two are too few"),
        pytest.param({}, queued(10, 20) * 2, None, id="also if they are listed twice"),
        pytest.param({}, queued(1, 2, 3), 15, id="not before 15 minutes"),
        pytest.param({}, queued(-3, -2, -1), 15, id="runs that waited before it began count"),
        pytest.param({}, skipped(-10, 10, 20), None, id="an earlier run's skip does not"),
        pytest.param({}, skipped(10, 20, 30, reason=Reason.REQUESTED), None, id="nor a user's"),
        pytest.param({}, skipped(30, skipped_count=3), 30, id="a range counts each time"),
        pytest.param({}, skipped(400, 410, 420), 30, id="the deadline does not move"),
        pytest.param(command(timeout=HOUR), skipped(10, 20, 30), None, id="a timeout will end it"),
        pytest.param(command(all_runners=True), SUCCESSES, 30, id="one of many hosts is blocked"),
        pytest.param(
            command(all_runners=True) | {"overlap": Overlap.ALLOW}, SUCCESSES, None, id="none is"
        ),
    ],
)
def test_a_command_is_critical_after_three_blocked_runs_and_15_minutes(fields, runs, minute):
    definition = spec(every(10 * MINUTE), **{"overlap": Overlap.SKIP} | command() | fields)
    deadline = find_blocking_deadline(definition, deferred_attempt(overran=True), runs)
    assert deadline == (minute and NOW + minute * MINUTE)


def test_a_command_that_is_within_its_rules_limit_is_not_critical():
    definition = spec(overlap=Overlap.SKIP, **command())
    assert find_blocking_deadline(definition, deferred_attempt(), skipped(1, 2, 3)) is None
