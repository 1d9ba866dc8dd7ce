"""Until when a dispensable job or call may fail without being announced."""

from dataclasses import replace

import pytest

from tests.support import build
from tests.support.alerts.states import failing, signal_of, subject_info
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, every
from tests.support.monitors.states import minute
from tests.support.tables import table
from tocsin.domain.alerts.announcements.second_chance import find_wait, lacks_declaration
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.executions.model import execution_id
from tocsin.domain.instant import FOREVER
from tocsin.domain.jobs.model import DeliveryMode, Track

SPEC = build.spec(every(10 * MINUTE), track=Track.LATEST)
NEXT_DEADLINE = minute(15) + 93 * SECOND
"""The next run is due in ten minutes, may wait for five, and has three attempts of 30 seconds."""
SCHEDULED, TRIGGERED = execution_id("sync", NOW), execution_id("sync", NOW, "by hand")


@table(
    ("lost", "succeeded", "trouble", "earlier", "until"),
    {
        "two lost among ten successes are rare": (2, 10, "failed", None, FOREVER),
        "a host without losses is forgiven": (0, 20, "failed", None, FOREVER),
        "a third loss is too many": (3, 17, "failed", None, None),
        "nine successes prove too little": (2, 9, "failed", None, None),
        "a missed call is never forgiven": (0, 20, "missed", None, None),
        "a second failure is announced": (0, 20, "failed", failing(waits_until=FOREVER), NOW),
    },
)
def test_a_lost_call_is_forgiven_only_among_many_that_succeeded(
    lost, succeeded, trouble, earlier, until
):
    info = subject_info(recent_calls=(False,) * lost + (True,) * succeeded)
    assert find_wait(signal_of(), info, failing(trouble), Rule(), earlier) == until


@pytest.mark.parametrize(
    ("changes", "until"),
    [
        ({}, NEXT_DEADLINE),
        ({"info": subject_info(job_spec=SPEC)}, None),
        ({"info": subject_info(has_succeeded=True)}, None),
        ({"info": subject_info(), "signal": signal_of(waits_until=minute(3))}, minute(3)),
        ({"rule": Rule(failures=2)}, None),
        ({"subject": failing(count=2)}, None),
        ({"subject": failing("missed", count=2)}, NEXT_DEADLINE),
        ({"subject": failing("late")}, None),
        ({"subject": failing("late"), "signal": signal_of(blocked_by=("parent",))}, NEXT_DEADLINE),
        ({"subject": failing(is_paused=True)}, None),
        ({"subject": failing(execution_id=SCHEDULED)}, NEXT_DEADLINE),
        *(
            ({"subject": failing(execution_id=execution_id("sync", NOW, salt))}, None)
            for salt in "abcd"
        ),
        ({"earlier": failing()}, None),
        ({"earlier": failing(waits_until=minute(3))}, minute(3)),
        ({"earlier": failing(waits_until=minute(3), execution_id="other")}, NOW),
        ({"earlier": failing(waits_until=minute(-3), execution_id="other")}, minute(-3)),
        ({"earlier": failing(execution_id="other")}, None),
    ],
)
def test_a_first_scheduled_failure_waits_for_the_next_run_but_only_once(changes, until):
    given = {
        "signal": signal_of(),
        "info": subject_info(job_spec=SPEC, has_succeeded=True),
        "subject": failing(),
        "rule": Rule(),
        "earlier": None,
    }
    assert find_wait(**given | changes) == until


@pytest.mark.parametrize(
    ("spec", "until"),
    [
        (build.spec(every(HOUR)), minute(65) + 93 * SECOND),
        (build.spec(every(HOUR + 1)), None),
        (build.spec(every(HOUR, jitter=MINUTE)), minute(66) + 93 * SECOND),
        (build.spec(every(HOUR, jitter=9 * MINUTE)), minute(70)),
        (build.spec(build.at(NOW)), None),
    ],
)
def test_a_chance_needs_a_run_within_an_hour_and_lasts_seventy_minutes_at_most(spec, until):
    assert (
        find_wait(
            signal_of(), subject_info(job_spec=spec, has_succeeded=True), failing(), Rule(), None
        )
        == until
    )


@pytest.mark.parametrize(
    ("spec", "subject", "expected"),
    [
        ({}, {}, True),
        ({}, {"recovered_at": NEXT_DEADLINE}, False),
        ({}, {"recovered_at": NEXT_DEADLINE + 1}, False),
        ({}, {"recovered_at": None}, False),
        ({}, {"trouble": "late"}, False),
        ({}, {"count": 2}, False),
        ({}, {"missed_since": NOW}, False),
        ({}, {"execution_id": TRIGGERED}, False),
        ({"track": Track.EVERY}, {}, False),
        ({"delivery": DeliveryMode.AT_MOST_ONCE}, {}, False),
        ({"schedule": every(DAY)}, {}, False),
        ({"schedule": build.at(NOW)}, {"recovered_at": None}, True),
        ({"schedule": build.at(NOW)}, {}, False),
        ({"schedule": build.at(NOW)}, {"recovered_at": None, "trouble": "missed"}, False),
    ],
)
def test_a_declaration_is_suggested_only_where_it_would_have_spared_the_alert(
    spec, subject, expected
):
    assert (
        lacks_declaration(
            replace(SPEC, **{"track": None} | spec),
            failing(**{"recovered_at": NEXT_DEADLINE - 1} | subject),
        )
        is expected
    )
