"""How long a monitor that has missed runs in a silence stays silenced after it."""

from dataclasses import replace

import pytest

from tests.support import build
from tests.support.alerts.states import POLICY, alert_about, failing, incident_state
from tests.support.build import HOUR, MINUTE, NOW, cron, every
from tests.support.fields import assert_fields
from tests.support.monitors.states import HOURLY, hourly, minute, monitor_state, open_run
from tests.support.tables import table
from tocsin.domain.alerts.policy.after_silence import await_started_run, extend_silence
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.monitors.model import MonitorSpec

QUIET = replace(POLICY, silences=(Silence(name="night", starts_at=minute(-600), ends_at=NOW),))


@pytest.mark.parametrize(
    ("schedule", "subject", "until"),
    [
        (HOURLY, {}, minute(6)),
        (None, {}, None),
        (HOURLY, {"trouble": "failed"}, None),
        (HOURLY, {"since": NOW}, None),
        (cron("0 1 * * *"), {}, minute(66)),
        (cron("1 1 * * *"), {}, None),
        (every(HOUR), {}, minute(66) - 1),
        (every(2 * HOUR), {"since": minute(-80)}, minute(46)),
        (every(2 * HOUR), {"since": minute(-60)}, minute(66)),
        (every(2 * HOUR), {"since": minute(-59)}, None),
        (build.at(minute(-20)), {}, None),
    ],
)
def test_a_miss_from_a_silence_waits_for_a_run_that_is_due_within_an_hour(schedule, subject, until):
    alert = alert_about(
        failing(**{"trouble": "missed", "kind": "monitor", "since": minute(-20)} | subject)
    )
    after = extend_silence(
        alert, MonitorSpec(schedule=schedule, grace=6 * MINUTE), QUIET, None, minute(1)
    )
    assert after.silenced_until == after.subject.quiet_until == until


@table(
    ("state", "stored", "alert_until", "quiet_until", "silenced_until"),
    {
        "the silence lasts until the next deadline": ({}, {}, None, minute(6), minute(6)),
        "a deleted silence counts as ending now": (
            {"silenced_until": minute(600)},
            {},
            None,
            minute(66),
            minute(66),
        ),
        "it does not begin during a silence": ({}, {}, minute(30), None, minute(30)),
        "a further silence does not renew it": (
            {},
            {"quiet_until": minute(9)},
            minute(30),
            minute(9),
            minute(30),
        ),
        "it goes on until its end": ({}, {"quiet_until": minute(2)}, None, minute(2), minute(2)),
        "at its end the alert is sent": ({}, {"quiet_until": minute(1)}, None, minute(1), None),
        "once over it does not begin again": ({}, {"quiet_until": NOW}, None, NOW, None),
        "an announced miss gets none": ({"notified_at": NOW}, {}, None, None, None),
        "a miss outside a silence gets none": ({"silenced_until": None}, {}, None, None, None),
        "a failure gets none": ({}, {"trouble": "failed"}, None, None, None),
    },
)
def test_an_unannounced_miss_gets_its_extra_time_once(
    state, stored, alert_until, quiet_until, silenced_until
):
    current = (
        incident_state(**{"silenced_until": NOW} | state),
        failing(**{"trouble": "missed"} | stored),
    )
    after = extend_silence(
        alert_about(failing("missed"), silenced_until=alert_until),
        hourly().spec,
        POLICY,
        current,
        minute(1),
    )
    assert_fields(after, {"subject.quiet_until": quiet_until, "silenced_until": silenced_until})


@table(
    ("run", "now", "until"),
    {
        "a run that starts at the end of the extra time is in time": (
            open_run(),
            minute(1),
            minute(10),
        ),
        "an earlier run is awaited until its own time limit": (
            open_run(minute(-1)),
            minute(1),
            minute(9),
        ),
        "a run that starts after the extra time is not awaited": (
            open_run(NOW + 1),
            minute(1),
            None,
        ),
        "an expired run is not awaited": (open_run(expired=True), minute(1), None),
        "at its deadline the alert is sent": (open_run(), minute(10), None),
        "after its deadline the alert is sent too": (open_run(), minute(11), None),
    },
)
def test_a_run_that_started_in_time_is_awaited_until_its_deadline(run, now, until):
    assert (
        await_started_run(
            alert_about(failing("missed", quiet_until=NOW)),
            MonitorSpec(longest_run=10 * MINUTE),
            monitor_state(runs=(run,)),
            now,
        ).silenced_until
        == until
    )
