"""Response schemas for a replicated cluster."""

from typing import Annotated

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.store.port.replication import ReplicaInfo, ReplicationOverview


class CopyOut(TypedDict):
    """The status of one node's database replica, as reported within the last second."""

    name: str
    address: Annotated[str, Field(description="Where the other nodes reach it.")]
    role: Annotated[
        str,
        Field(
            description="`leader`, `follower`, `restoring` (it takes a snapshot), `stopped`, or "
            "`silent` (not heard from for 5 s)."
        ),
    ]
    position: Annotated[int, Field(description="How far it has applied the log.")]
    lag_ms: Annotated[int, Field(description="The age of the oldest entry that it lacks.")]
    checked_position: int | None
    digest: Annotated[str | None, Field(description="The hash of its rows at that position.")]
    problem: str | None


class ReplicationOut(TypedDict):
    """The status of the replication log and of each replica, according to the responding node."""

    leader: Annotated[str | None, Field(description="The leader's name.")]
    term: Annotated[int, Field(description="How many elections there have been.")]
    log_bytes: int
    quota_bytes: int
    copies: list[CopyOut]
    problems: Annotated[list[str], Field(description="Descriptions of current problems.")]


class MemberOut(TypedDict):
    """The name of a node that is being added to or removed from the cluster."""

    name: str


def replication_json(overview: ReplicationOverview) -> ReplicationOut:
    """Render the replication status."""
    return {
        "leader": overview.leader,
        "term": overview.term,
        "log_bytes": overview.log_bytes,
        "quota_bytes": overview.quota_bytes,
        "copies": list(map(_replica_json, overview.copies)),
        "problems": list(overview.problems),
    }


def _replica_json(copy: ReplicaInfo) -> CopyOut:
    return {
        "name": copy.name,
        "address": copy.address,
        "role": copy.role,
        "position": copy.position,
        "lag_ms": copy.lag_ms,
        "checked_position": copy.checked or None,
        "digest": copy.digest or None,
        "problem": copy.problem or copy.degraded or None,
    }
