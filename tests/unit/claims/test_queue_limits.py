"""How many runs may wait for their job."""

import pytest

from tests.support.build import spec
from tocsin.domain.claims.misfire_and_overlap import (
    LiveCounts,
    OverlapDecision,
    apply_overlap_policy,
    queue_on_overlap,
)
from tocsin.domain.claims.queue_limits import admit_trigger
from tocsin.domain.executions.model import State
from tocsin.domain.jobs.model import Overlap
from tocsin.domain.targets.command import CommandTarget


@pytest.mark.parametrize(("queued", "reason"), [(10, None), (9_999, None), (10_000, "queue_full")])
def test_ten_thousand_triggers_may_wait(queued, reason):
    live = LiveCounts(running=1, queued=queued)
    assert admit_trigger(spec(overlap=Overlap.QUEUE), live).reason == reason


@pytest.mark.parametrize(
    ("running", "queued", "waits"), [(100, 0, False), (101, 0, True), (1, 1, True)]
)
def test_a_trigger_for_all_runners_waits_behind_many_open_runs_or_a_queue(running, queued, waits):
    target = CommandTarget(command="backup", runner=("db",), all_runners=True)
    live = LiveCounts(running=running, queued=queued)
    assert admit_trigger(spec(target=target, overlap=Overlap.QUEUE), live).queued is waits


@pytest.mark.parametrize(("triggers", "reason"), [(3, None), (2, "queue_full")])
def test_triggers_take_no_place_from_scheduled_runs(triggers, reason):
    live = LiveCounts(running=1, queued=12, triggered=triggers)
    assert apply_overlap_policy(Overlap.QUEUE, live).reason == reason


@pytest.mark.parametrize("overlap", Overlap)
def test_a_manual_retry_queues_unless_runs_may_overlap(overlap):
    expected = OverlapDecision(state=State.PENDING, queued=overlap is not Overlap.ALLOW)
    assert queue_on_overlap(overlap, LiveCounts(running=1)) == expected
