import type { ClusterOut, NodeOut } from "../api/schema";

/** Whether the node is the leader. Only replicated clusters have one. */
export function isLeader(cluster: Pick<ClusterOut, "leader">, node: NodeOut): boolean {
  return cluster.leader !== null && node.incarnation === cluster.leader;
}

/** Describes how the nodes coordinate: through a shared database or through a leader. */
export function describeCoordination(
  cluster: Pick<ClusterOut, "replication" | "database">,
): string {
  if (!cluster.replication) {
    return cluster.database.kind === "sqlite"
      ? "All processes share one SQLite database. There is no leader."
      : "All nodes share one PostgreSQL database. There is no leader.";
  }
  const { leader } = cluster.replication;
  return leader === null
    ? "No leader. Jobs resume when one is elected."
    : `${leader} is the leader. Every node has a full replica and can take over.`;
}
