import { useQuery } from "@tanstack/react-query";
import { clusterQuery } from "../api/queries";
import { Throughput } from "../cluster/Throughput";
import { ErrorNote } from "../components/ErrorNote";
import { ClusterProblems, NodeTable } from "../components/Nodes";
import { Figure, Panel, SkeletonLines } from "../components/Panel";
import { isHealthy, ReplicaTable } from "../components/Replicas";
import { describeCoordination, isLeader } from "../lib/nodes";
import { useTitle } from "../lib/useTitle";

export default function Cluster() {
  useTitle("Cluster");
  const cluster = useQuery(clusterQuery());
  const data = cluster.data;
  const replication = data?.replication;
  const hasNoLeader = replication?.leader === null;
  // In a replicated cluster only the leader makes calls, so only its capacity counts.
  const capacity = replication
    ? data.nodes.find((node) => isLeader(data, node))?.load
    : data?.totals.load;
  if (cluster.error && !data) {
    return <ErrorNote error={cluster.error} retry={() => void cluster.refetch()} />;
  }
  return (
    <>
      <div className="page-head">
        <h1>Cluster</h1>
      </div>
      <div className="grid">
        {cluster.error && <ErrorNote error={cluster.error} retry={() => void cluster.refetch()} />}
        <ClusterProblems problems={replication?.problems} tone={hasNoLeader ? "bad" : "warn"} />
        <section className="panel" aria-label="Summary">
          <div className="figures" style={{ borderTop: 0 }}>
            {replication ? (
              <Figure
                label="Healthy replicas"
                value={replication.copies.filter(isHealthy).length}
                note={`of ${replication.copies.length}`}
                {...(replication.copies.every(isHealthy) ? {} : { tone: "bad" })}
              />
            ) : (
              <Figure
                label="Nodes"
                value={data ? data.totals.leases.held : "–"}
                unit="healthy"
                note={
                  data?.totals.leases.lapsed
                    ? `${data.totals.leases.lapsed} unreachable`
                    : "none unreachable"
                }
                {...(data?.totals.leases.lapsed ? { tone: "bad" } : {})}
              />
            )}
            <Figure
              label="Calls in flight"
              value={data?.totals.load.in_flight?.toLocaleString("en") ?? "–"}
              note={capacity ? `of ${capacity.max_in_flight?.toLocaleString("en")}` : ""}
            />
            <Figure
              label="Assigned runs"
              value={data?.totals.load.held?.toLocaleString("en") ?? "–"}
              note={capacity ? `of ${capacity.max_held?.toLocaleString("en")}` : ""}
            />
            <Figure
              label="Unsaved results"
              value={data?.totals.load.waiting_results?.toLocaleString("en") ?? "–"}
            />
            <Figure
              label="Leader"
              value={data ? (replication?.leader ?? "none") : "–"}
              note={data ? (replication ? `term ${replication.term}` : "no leader needed") : ""}
              {...(hasNoLeader ? { tone: "bad" } : {})}
            />
            <Figure
              label="Database"
              value={data ? (data.database.kind === "sqlite" ? "SQLite" : "PostgreSQL") : "–"}
              note={data ? `schema ${data.database.schema_revision}` : ""}
            />
          </div>
        </section>
        {replication && (
          <Panel
            title="Replicas"
            flush
            aside={`Log: ${mebibytes(replication.log_bytes)} of ${mebibytes(replication.quota_bytes)} MiB`}
          >
            <ReplicaTable replicas={replication.copies} currentNode={data.this.name} />
          </Panel>
        )}
        <Panel title="Nodes" flush>
          {data ? <NodeTable cluster={data} /> : <SkeletonLines count={3} />}
        </Panel>
        {data && (
          <p className="dim" style={{ margin: 0, maxWidth: 640 }}>
            {describeCoordination(data)} A node that cannot renew its lease stops making calls, and
            the other nodes take over its work.
          </p>
        )}
        <Throughput />
      </div>
    </>
  );
}

function mebibytes(bytes: number): string {
  return (bytes / 2 ** 20).toLocaleString("en", { maximumFractionDigits: 1 });
}
