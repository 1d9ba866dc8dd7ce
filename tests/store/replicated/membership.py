"""A membership manager without a cluster."""

from types import SimpleNamespace
from typing import Any

from tocsin.cluster.discovery import PeerDiscovery
from tocsin.node.replication.members import MembershipManager
from tocsin.store.replicated.status import ReplicaStatus


def members(status: ReplicaStatus, *, etcd: Any = None, process: Any = None) -> MembershipManager:
    return MembershipManager(
        etcd=etcd,
        process=process,
        peers=None,
        status=status,
        compactor=SimpleNamespace(problem="", used=0, quota=1),
        seeds=PeerDiscovery(),
        certified=False,
    )
