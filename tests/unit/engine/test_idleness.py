"""A node is idle only while no work can appear without an event."""

import pytest

from tests.support.engine.engine_lab import ManualClock
from tocsin.engine.idleness import Idleness
from tocsin.engine.options import EngineOptions
from tocsin.store.port.maintenance import PendingWork


@pytest.mark.parametrize(
    "work", [{"operations": True}, {"has_several_nodes": True}, {"runs_at": 0}]
)
def test_a_poll_that_finds_a_source_of_runs_ends_idleness(work):
    clock = ManualClock()
    idleness = Idleness(clock, EngineOptions(node_name="node-1"))
    for pending, is_idle in ((PendingWork(), True), (PendingWork(**work), False)):
        clock.pass_by(1_000)
        idleness.note_poll(pending, clock.monotonic())
        assert idleness.is_idle() is is_idle
