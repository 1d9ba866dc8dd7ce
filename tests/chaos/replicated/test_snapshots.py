"""All machines are restored from snapshots that were taken at different times."""

import contextlib
from pathlib import Path

import httpx
import pytest

from tests.chaos.conftest import ON_REPLICAS
from tests.chaos.replicated.disks import restore_snapshot, take_snapshots, wipe
from tests.chaos.replicated.scenario import under_load, until, write
from tests.support.processes.process import Rows

pytestmark = [*ON_REPLICAS, pytest.mark.exhaustive]


def has_noticed(node):
    assert not list(node.events("leader.elected"))
    with contextlib.suppress(httpx.TransportError):
        response = node.client.get("/readyz")
        assert response.status_code == 503
        return "restored from a snapshot" in response.text
    return not node.alive


@pytest.mark.parametrize("election", [True, False], ids=["election between", "no election"])
def test_a_later_snapshot_does_not_become_a_second_leader(
    replicas, receiver, election, record_property
):
    first, second, late = replicas.start().nodes
    replicas.move_etcd_leader(first)
    take_snapshots(*replicas.nodes)
    if election:
        replicas.move_etcd_leader(second)
    until(lambda: write(late).is_success, "a job is created between the snapshots")
    until(lambda: late.rows().query("SELECT 1 FROM jobs"), "the last node has it")
    take_snapshots(late)
    index = until(late.etcd_status, "its member responds")["raftIndex"]
    for node in replicas.nodes:
        node.kill()
    for node in replicas.nodes:
        restore_snapshot(node)

    replicas.start([first, second])
    until(lambda: first.etcd_status().get("raftIndex", 0) > index, "its Raft indexes are reused")
    late.start(ready=False)
    # If the others have reused its Raft term as well, its member follows them with other keys.
    # Otherwise it is stuck, which has no equivalent from a network fault, and needs an operator.
    until(lambda: has_noticed(late), "it exits or reports the cause")
    assert not list(late.events("leader.elected"))
    if stuck := late.alive:
        late.kill()
        wipe(late)
    else:
        assert (late.wait(), "start it again" in late.log()) == (1, True)

    with under_load(replicas, receiver, receiver.url("")) as scene:
        record_property("counts", f"{scene.check()}, {'stuck' if stuck else 'diverged'}")
    assert stuck or Rows(Path(f"{late.database}.diverged")).query("SELECT 1 FROM jobs")
