"""Pure functions that pick leader candidates, detect diverged replicas and limit log trimming."""

from collections import Counter
from collections.abc import Sequence

from tocsin.store.port.replication import ReplicaInfo

MAX_SUCCESSOR_LAG_MS = 1_000
"""The lag below which a replica can take over immediately."""


def usable_replicas(copies: Sequence[ReplicaInfo]) -> list[ReplicaInfo]:
    """Return the reachable, intact replicas."""
    return [copy for copy in copies if copy.usable]


def leader_candidates(copies: Sequence[ReplicaInfo], own: str) -> list[ReplicaInfo]:
    """Return the other replicas that could lead now."""
    return [
        replica
        for replica in usable_replicas(copies)
        if replica.address != own
        and not replica.problem
        and not replica.stopping
        and replica.lag_ms < MAX_SUCCESSOR_LAG_MS
    ]


def has_diverged(own: ReplicaInfo, copies: Sequence[ReplicaInfo]) -> bool:
    """Return whether this replica's content hash differs from that of the majority.

    If no hash has a majority, the leader's hash is the reference.
    """
    replicas = [own, *(copy for copy in copies if copy.address != own.address)]
    hashed = [replica for replica in replicas if replica.checked == own.checked and replica.digest]
    if own not in hashed:
        return False
    most_common, count = Counter(replica.digest for replica in hashed).most_common(1)[0]
    if 2 * count > len(replicas):
        return most_common != own.digest
    if own.role == "leader" or any(replica not in hashed for replica in usable_replicas(replicas)):
        return False
    return any(replica.role == "leader" and replica.digest != own.digest for replica in hashed)


def safe_trim_position(copies: Sequence[ReplicaInfo], *, crowded: bool) -> int:
    """Return the position up to which the replication log may be trimmed.

    An entry is kept until every reachable replica, and a majority of all replicas, has applied it.
    If the log is short of space (``crowded``), a majority of the healthy replicas suffices; the
    rest restore from a snapshot.
    """
    if crowded:
        return _majority_position(
            [replica for replica in usable_replicas(copies) if not replica.problem]
            or usable_replicas(copies)
        )
    return min(
        [_majority_position(copies), *(copy.position for copy in copies if copy.role != "silent")]
    )


def _majority_position(copies: Sequence[ReplicaInfo]) -> int:
    positions = sorted((copy.position for copy in copies), reverse=True)
    return positions[len(positions) // 2] if positions else 0
