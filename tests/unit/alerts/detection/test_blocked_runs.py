"""The signals about runs that wait for their parents, or for a runner that is offline."""

import pytest

from tests.support import build
from tests.support.alerts.states import signal_of
from tests.support.build import HOUR, NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import minute
from tocsin.domain.alerts.detection.blocked_runs import (
    blocked_signal,
    given_up_signal,
    waiting_signal,
)
from tocsin.domain.alerts.detection.offline_hosts import blame_offline_runners
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.components.problem import OFFLINE_HOST_KEY
from tocsin.domain.dependencies.model import Need, ParentWait
from tocsin.domain.executions.model import State
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.runners.model import Runner
from tocsin.domain.targets.command import CommandTarget

JOB = build.job("sync")
NEEDS = (
    Need(kind=SubjectKind.JOB, id="1", name="load", blocked=True),
    Need(kind=SubjectKind.JOB, id="2", name="sort"),
)


@pytest.mark.parametrize(
    ("state", "text"),
    [
        (State.PENDING, "still waiting for"),
        (State.SKIPPED, "skipped after waiting for"),
    ],
)
def test_a_run_that_waited_too_long_names_its_unmet_parents(state, text):
    run = build.execution(
        JOB, state=state, context=RunContext(wait=ParentWait(since=NOW, needs=NEEDS))
    )
    assert_fields(
        given_up_signal(run, NOW),
        {
            "error": f"{text} load and sort",
            "cause": "upstream:2",
            "blocked_by": ("1", "2"),
            "awaited.1.name": "sort",
        },
    )


@pytest.mark.parametrize(
    ("wait", "expected"),
    [
        (
            ParentWait(since=minute(1), blocked_at=minute(2), needs=NEEDS),
            {"at": minute(2), "error": "waiting for load", "cause": "upstream:1"},
        ),
        (ParentWait(since=minute(1)), {"at": minute(1)}),
        (None, {"at": NOW, "cause": "late"}),
    ],
)
def test_a_blocked_run_is_late_from_when_it_was_blocked(wait, expected):
    assert_fields(blocked_signal(build.execution(JOB, context=RunContext(wait=wait))), expected)


def test_a_waiting_run_only_joins_its_parents_incident():
    run = build.execution(JOB, context=RunContext(wait=ParentWait(since=NOW, needs=NEEDS)))
    assert_fields(
        waiting_signal(run, "1", NOW),
        {"joins_only": True, "blocked_by": ("1",), "awaited.0.name": "load"},
    )


@pytest.mark.parametrize(
    ("silent_for", "all_runners", "blamed"),
    [
        ([], False, 0),
        ([50_000], False, 0),
        ([50_001], False, 1),
        ([0], False, 0),
        ([50_001, 0], False, 0),
        ([50_001, 0], True, 1),
        ([HOUR] * 21, False, 20),
    ],
)
def test_runners_that_missed_a_poll_are_blamed_if_no_other_could_do_the_work(
    silent_for, all_runners, blamed
):
    runners = [
        Runner(
            namespace="default",
            name=f"web{number}",
            labels=("web",),
            key_hash="",
            created_at=0,
            last_seen_at=NOW - silence,
        )
        for number, silence in enumerate(silent_for)
    ]
    signal = blame_offline_runners(
        signal_of(),
        CommandTarget(runner=("web",), command="sync", all_runners=all_runners),
        runners,
        NOW,
    )
    assert len(signal.offline_runners) == blamed
    assert signal.cause == (OFFLINE_HOST_KEY if blamed else None)
