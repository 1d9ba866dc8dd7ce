"""Cluster status for ``scheduled-db``. Without replication every node counts as leader."""

from tocsin.domain.jobs.model import Json
from tocsin.services.stats.cluster import ClusterStatus


def acts_as_leader(cluster: ClusterStatus) -> bool:
    """Return whether this node is the replication leader, or the cluster is not replicated."""
    return cluster.replication is None or cluster.replication.leader == cluster.this_name


def get_leader_address(cluster: ClusterStatus) -> str:
    """Return the leader's address; empty if this node is the leader."""
    if cluster.replication is None or acts_as_leader(cluster):
        return ""
    return dict(_list_node_addresses(cluster)).get(cluster.replication.leader or "", "")


def node_role_json(cluster: ClusterStatus) -> dict[str, Json]:
    """Render whether this node is the leader or a follower, in the ``scheduled-db`` format."""
    return {
        "role": "leader" if acts_as_leader(cluster) else "follower",
        "node_id": cluster.this_name,
        "leader": get_leader_address(cluster),
    }


def cluster_json(cluster: ClusterStatus, jobs: int) -> dict[str, Json]:
    """Render the cluster status."""
    return {
        "node_id": cluster.this_name,
        "is_leader": acts_as_leader(cluster),
        "leader": get_leader_address(cluster),
        "raft_state": "Leader" if acts_as_leader(cluster) else "Follower",
        "servers": [
            {"id": name, "address": address} for name, address in _list_node_addresses(cluster)
        ],
        "job_count": jobs,
    }


def is_member(cluster: ClusterStatus, node_id: str, address: str) -> bool:
    """Return whether the cluster has a node with the given name or address."""
    return any(node_id == node[0] or address == node[1] for node in _list_node_addresses(cluster))


def _list_node_addresses(cluster: ClusterStatus) -> list[tuple[str, str]]:
    if cluster.replication is not None:
        return [(copy.name, copy.address) for copy in cluster.replication.copies]
    return [(member.node.name, member.node.address) for member in cluster.members]
