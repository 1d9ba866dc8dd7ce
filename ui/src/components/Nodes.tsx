import { IconAlertTriangle, IconCheck, IconCrown } from "@tabler/icons-react";
import type { ReactNode } from "react";
import type { ClusterOut } from "../api/schema";
import { isLeader } from "../lib/nodes";
import { formatDuration, formatMillis } from "../lib/time";
import { ScrollX } from "./ScrollX";
import { RelTime } from "./Time";

/** A clock offset above this many milliseconds is highlighted. */
const OFFSET_WARNING_MS = 100;

/** A table of the nodes with their lease, load, clock offset and version. */
export function NodeTable({ cluster }: { cluster: ClusterOut }) {
  return (
    <ScrollX label="Nodes">
      <table className="table stacked">
        <thead>
          <tr>
            <th>Node</th>
            <th>Lease</th>
            <th>In flight</th>
            <th>Runs</th>
            <th className="right">Clock offset</th>
            <th className="right">Uptime</th>
            <th>Renewed</th>
            <th>Version</th>
            <th>Address</th>
          </tr>
        </thead>
        <tbody>
          {cluster.nodes.map((node) => {
            const held = node.lease.state === "held";
            const offset = node.clock_offset_ms;
            return (
              <tr key={node.incarnation}>
                <td className="nowrap">
                  <div style={{ display: "flex", alignItems: "center", gap: 6 }}>
                    <span style={{ fontWeight: 550 }} data-tip={`Incarnation ${node.incarnation}`}>
                      {node.name}
                    </span>
                    {isLeader(cluster, node) && <LeaderBadge />}
                    {node.this && <span className="dim"> this node</span>}
                  </div>
                </td>
                <td data-label="Lease">
                  <LeaseBadge held={held}>
                    {held
                      ? `Valid, ${(node.lease.remaining_ms / 1_000).toFixed(1)} s left`
                      : `Expired ${formatDuration(node.lease.remaining_ms)} ago`}
                  </LeaseBadge>
                </td>
                <td data-label="In flight">
                  <LoadBar value={node.load.in_flight} max={node.load.max_in_flight} />
                </td>
                <td data-label="Runs">
                  <LoadBar value={node.load.held} max={node.load.max_held} />
                </td>
                <td
                  data-label="Clock offset"
                  className={`right nowrap${offset !== null && Math.abs(offset) > OFFSET_WARNING_MS ? " tone-warn" : ""}`}
                >
                  {offset === null ? (
                    <span
                      className="dim"
                      data-tip="All processes on one SQLite file share one clock."
                    >
                      shared
                    </span>
                  ) : (
                    <span data-tip={`Measured in ${formatMillis(node.round_trip_ms)}`}>
                      {offset > 0 ? "+" : ""}
                      {Math.round(offset)} ms
                    </span>
                  )}
                </td>
                <td data-label="Uptime" className="right nowrap">
                  {formatDuration(node.uptime_ms)}
                </td>
                <td data-label="Renewed">
                  <RelTime at={node.heartbeat_at} />
                </td>
                <td data-label="Version" className="num">
                  {node.version} <span className="dim nowrap">format {node.format}</span>
                </td>
                <td data-label="Address" className="mono">
                  {node.address}
                </td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </ScrollX>
  );
}

/** The problems that the server reports for a replicated cluster. */
export function ClusterProblems({
  problems,
  tone = "warn",
}: {
  problems: readonly string[] | undefined;
  tone?: "warn" | "bad";
}) {
  if (!problems?.length) return null;
  return (
    <div className={`note ${tone}`} role="alert" aria-label="Cluster problems">
      <IconAlertTriangle size={17} className={`tone-${tone}`} aria-hidden="true" />
      <div className="grow grid" style={{ gap: 6 }}>
        {problems.map((problem) => (
          <div key={problem}>{problem}</div>
        ))}
      </div>
    </div>
  );
}

function LeaderBadge() {
  return (
    <span className="state tone-busy" data-leader="">
      <IconCrown size={14} stroke={2} aria-hidden="true" />
      Leader
    </span>
  );
}

function LeaseBadge({ held, children }: { held: boolean; children: ReactNode }) {
  const Icon = held ? IconCheck : IconAlertTriangle;
  return (
    <span className={`state tone-${held ? "good" : "bad"}`}>
      <Icon size={14} stroke={2.25} aria-hidden="true" />
      {children}
    </span>
  );
}

function LoadBar({ value, max }: { value: number | null; max: number | null }) {
  if (value === null) return <span className="dim">–</span>;
  const fraction = max ? Math.min(1, value / max) : 0;
  return (
    <div style={{ minWidth: 110 }}>
      <span className="num">{value.toLocaleString("en")}</span>
      {max !== null && <span className="dim num"> / {max.toLocaleString("en")}</span>}
      <div className="load" aria-hidden="true">
        <i
          style={{
            width: `${fraction * 100}%`,
            background: fraction > 0.9 ? "var(--bad-fill)" : "var(--busy-fill)",
          }}
        />
      </div>
    </div>
  );
}
