"""Pure functions that pick leader candidates, detect diverged replicas and limit log trimming."""

from collections import Counter
from collections.abc import Sequence

from tocsin.store.port.replication import ReplicaInfo

MAX_SUCCESSOR_LAG_MS = 1_000
"""The lag below which a replica can take over immediately."""


def usable_replicas(copies: Sequence[ReplicaInfo]) -> list[ReplicaInfo]:
    """Return the reachable, intact replicas."""
    return [one for one in copies if one.usable]


def leader_candidates(copies: Sequence[ReplicaInfo], own: str) -> list[ReplicaInfo]:
    """Return the other replicas that could lead now."""
    return [
        one
        for one in usable_replicas(copies)
        if one.address != own
        and not one.problem
        and not one.stopping
        and one.lag_ms < MAX_SUCCESSOR_LAG_MS
    ]


def has_diverged(own: ReplicaInfo, copies: Sequence[ReplicaInfo]) -> bool:
    """Return whether this replica's content hash differs from that of the majority.

    If no hash has a majority, the leader's hash is the reference.
    """
    replicas = [own, *(one for one in copies if one.address != own.address)]
    hashed = [one for one in replicas if one.checked == own.checked and one.digest]
    if own not in hashed:
        return False
    most_common, count = Counter(one.digest for one in hashed).most_common(1)[0]
    if 2 * count > len(replicas):
        return most_common != own.digest
    if own.role == "leader" or any(one not in hashed for one in usable_replicas(replicas)):
        return False
    return any(one.role == "leader" and one.digest != own.digest for one in hashed)


def safe_trim_position(copies: Sequence[ReplicaInfo], *, crowded: bool) -> int:
    """Return the position up to which the replication log may be trimmed.

    An entry is kept until every reachable replica, and a majority of all replicas, has applied it.
    If the log is short of space (``crowded``), a majority of the healthy replicas suffices; the
    rest restore from a snapshot.
    """
    if crowded:
        return _majority_position(
            [one for one in usable_replicas(copies) if not one.problem] or usable_replicas(copies)
        )
    return min(
        [_majority_position(copies), *(one.position for one in copies if one.role != "silent")]
    )


def _majority_position(copies: Sequence[ReplicaInfo]) -> int:
    positions = sorted((one.position for one in copies), reverse=True)
    return positions[len(positions) // 2] if positions else 0
