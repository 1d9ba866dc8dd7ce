import {
  IconAlertTriangle,
  IconCheck,
  IconCrown,
  IconHourglass,
  IconMinus,
} from "@tabler/icons-react";
import type { CopyOut } from "../api/schema";
import type { Tone } from "../lib/labels";
import { formatMillis } from "../lib/time";
import { ScrollX } from "./ScrollX";

const ROLES: Record<string, [label: string, tone: Tone, icon: typeof IconCheck]> = {
  leader: ["Leader", "busy", IconCrown],
  follower: ["Follower", "good", IconCheck],
  restoring: ["Restoring", "warn", IconHourglass],
  stopped: ["Stopped", "warn", IconMinus],
  silent: ["Unreachable", "bad", IconAlertTriangle],
};

/** Replication lag above this many milliseconds is highlighted. */
const LAG_WARNING_MS = 1_000;

/** Whether a replica is the leader or a follower, and reports no problem. */
export function isHealthy(replica: CopyOut): boolean {
  return isLive(replica) && !replica.problem;
}

/** Whether a replica is the leader or a follower. The lag of any other is out of date. */
function isLive(replica: CopyOut): boolean {
  return replica.role === "leader" || replica.role === "follower";
}

/** The state, log position and lag of each database replica. */
export function ReplicaTable({
  replicas,
  currentNode,
}: {
  replicas: readonly CopyOut[];
  currentNode: string;
}) {
  return (
    <ScrollX label="Database replicas">
      <table className="table stacked">
        <thead>
          <tr>
            <th>Node</th>
            <th>State</th>
            <th className="right">Position</th>
            <th className="right">Lag</th>
            <th>Cluster address</th>
          </tr>
        </thead>
        <tbody>
          {replicas.map((replica) => (
            <tr key={replica.address}>
              <td className="nowrap">
                <span style={{ fontWeight: 550 }}>{replica.name}</span>
                {replica.name === currentNode && <span className="dim"> this node</span>}
              </td>
              <td data-label="State">
                <RoleBadge replica={replica} />
              </td>
              <td data-label="Position" className="right num">
                {replica.position.toLocaleString("en")}
              </td>
              <td
                data-label="Lag"
                className={`right nowrap${replica.lag_ms > LAG_WARNING_MS ? " tone-warn" : ""}`}
              >
                {isLive(replica) ? formatMillis(replica.lag_ms) : "–"}
              </td>
              <td data-label="Cluster address" className="mono">
                {replica.address}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </ScrollX>
  );
}

function RoleBadge({ replica }: { replica: CopyOut }) {
  const [label, tone, Icon] =
    isLive(replica) && replica.problem
      ? ["Unhealthy", "bad", IconAlertTriangle]
      : (ROLES[replica.role] ?? [replica.role, "quiet", IconMinus]);
  return (
    <span className={`state tone-${tone}`}>
      <Icon size={14} stroke={2.25} aria-hidden="true" />
      {label}
    </span>
  );
}
