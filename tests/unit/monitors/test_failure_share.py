"""The bits that record which of a monitor's latest twenty runs have failed or were lost."""

from dataclasses import replace

import pytest

from tests.support.build import NOW
from tests.support.monitors.states import (
    assert_update,
    hourly,
    minute,
    monitor_state,
    open_run,
    sent,
)
from tests.support.tables import table
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.monitors.failure_share import (
    add_reported_result,
    add_run_result,
    add_share_signal,
    tolerate_run,
)
from tocsin.domain.monitors.state import MonitorUpdate, ReportStatus, RunEnd


@pytest.mark.parametrize(
    ("before", "failed", "after"),
    [
        ((0, 0), True, (1, 0)),
        ((0b101, 0b100), False, (0b1010, 0b1000)),
        ((1 << 18, 1 << 17), False, (1 << 19, 1 << 18)),
        ((1 << 19, 1 << 18), False, (0, 0)),
    ],
)
def test_a_result_moves_the_earlier_ones_and_drops_the_oldest(before, failed, after):
    state = add_run_result(
        monitor_state(failed_runs=before[0], forgiven_runs=before[1]), failed=failed
    )
    assert (state.failed_runs, state.forgiven_runs) == after


FORGIVEN = open_run(expired=True, is_overtaken=True)


# Each pair has the failed runs and the forgiven ones among them. A bit stands for a run, and the
# lowest bit for the newest.
@table(
    ("status", "counted_until", "run", "bits", "expected"),
    {
        "a successful retry takes back the failure": (
            "succeeded",
            NOW + 1,
            None,
            (0b111, 0),
            (0b110, 0),
        ),
        "a failed retry replaces the last result": (
            "failed",
            NOW + 1,
            None,
            (0b110, 0),
            (0b111, 0),
        ),
        "a retry does not take back a lost run": ("succeeded", NOW + 1, None, (0b11, 1), (0b11, 1)),
        "a run for the next time is added": ("succeeded", NOW, None, (0b11, 0), (0b110, 0)),
        "a failure for the next time is added": ("failed", NOW - 1, None, (0b11, 0), (0b111, 0)),
        "a late end takes back the newest lost run": (
            "succeeded",
            0,
            FORGIVEN,
            (0b1011, 0b1010),
            (0b10010, 0b10000),
        ),
        "a run that has alerted was not forgiven": (
            "succeeded",
            0,
            replace(FORGIVEN, is_counted=True),
            (1, 1),
            (2, 2),
        ),
        "a run within its limit was not lost": (
            "succeeded",
            0,
            replace(FORGIVEN, expired=False),
            (1, 1),
            (2, 2),
        ),
        "a run that none overtook was not forgiven": (
            "succeeded",
            0,
            replace(FORGIVEN, is_overtaken=False),
            (1, 1),
            (2, 2),
        ),
    },
)
def test_a_retry_or_a_late_end_replaces_the_result_of_its_run(
    status, counted_until, run, bits, expected
):
    end = RunEnd(status=ReportStatus.FAILED, at=minute(-1), counted_until=counted_until)
    before = monitor_state(failed_runs=bits[0], forgiven_runs=bits[1], ends={"a": end})
    after = add_reported_result(before, before, run, sent(status, run="a"), NOW)
    assert (after.failed_runs, after.forgiven_runs) == expected


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, {"forgiven_runs": 2, "failed_runs": 3, "warnings.0.failed_runs": 2, "signs": []}),
        ({"is_forgiven": True}, {"forgiven_runs": 3, "warnings.0.is_forgiven": True}),
    ],
)
def test_a_tolerated_run_counts_for_the_share_without_an_alert(options, expected):
    state = monitor_state(failed_runs=1, forgiven_runs=1)
    assert_update(tolerate_run(hourly(), state, state, AlertType.MISSED, NOW, **options), expected)


@table(
    ("status", "before", "after", "signs"),
    {
        "a failure is always signalled": ("failed", (0, 0), (1, 0), ["down"]),
        "fewer failures may end the warning": ("succeeded", (3, 0), (2, 0), ["up"]),
        "an unchanged share needs no signal": ("succeeded", (1, 0), (2, 0), []),
        "a lost run that stays among the last twenty needs no signal": (
            "succeeded",
            (1, 1),
            (2, 2),
            [],
        ),
        "the warning may end when the last lost run is too old to count": (
            "succeeded",
            (1 << 18, 1 << 18),
            (1 << 19, 0),
            ["up"],
        ),
    },
)
def test_the_share_is_signalled_after_a_failure_and_when_it_improves(status, before, after, signs):
    old, new = (
        monitor_state(failed_runs=failed, forgiven_runs=lost) for failed, lost in (before, after)
    )
    assert_update(
        add_share_signal(hourly(), old, MonitorUpdate(state=new), sent(status)),
        {"warning_signs": signs},
    )
