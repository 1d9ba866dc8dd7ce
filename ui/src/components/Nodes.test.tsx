import { renderToStaticMarkup } from "react-dom/server";
import { describe, expect, it } from "vitest";
import type { ClusterOut, NodeOut } from "../api/schema";
import { describeCoordination } from "../lib/nodes";
import { ClusterProblems, NodeTable } from "./Nodes";
import { isHealthy, ReplicaTable } from "./Replicas";

const LOAD = { held: 1, max_held: 10, in_flight: 2, max_in_flight: 20, waiting_results: 0 };

function node(name: string, more: Partial<NodeOut> = {}): NodeOut {
  return {
    incarnation: `inc-${name}`,
    name,
    this: false,
    address: `http://${name}:8080`,
    version: "0.1.0",
    format: 3,
    started_at: "2026-11-27T10:00:00Z",
    uptime_ms: 60_000,
    heartbeat_at: "2026-11-27T10:01:00Z",
    lease: { state: "held", until: "2026-11-27T10:01:05Z", remaining_ms: 4_000 },
    load: LOAD,
    clock_offset_ms: 1,
    round_trip_ms: 0.5,
    clock_set_back_ms: 0,
    capabilities: [],
    zone_rules: "2026f",
    ...more,
  };
}

function cluster(more: Partial<ClusterOut> = {}): ClusterOut {
  const nodes = [node("alpha", { this: true }), node("beta"), node("gamma")];
  return {
    now: "2026-11-27T10:01:01Z",
    this: { name: "alpha", incarnation: "inc-alpha" },
    database: { kind: "postgresql", schema_revision: "0004" },
    coordination: "database",
    leader: null,
    replication: null,
    totals: { nodes: nodes.length, leases: { held: 3, lapsed: 0 }, load: LOAD },
    nodes,
    ...more,
  };
}

const REPLICATION = {
  leader: "beta",
  term: 1,
  log_bytes: 1,
  quota_bytes: 2,
  copies: [],
  problems: [],
};
const LED = cluster({ coordination: "replication", leader: "inc-beta", replication: REPLICATION });

describe("replicas", () => {
  it.each([
    ["leader", null, "Leader 1,204 12 ms", true],
    ["follower", null, "Follower 1,204 12 ms", true],
    ["follower", "its disk is full", "Unhealthy 1,204 12 ms", false],
    ["restoring", "its file is damaged", "Restoring 1,204 –", false],
    ["silent", null, "Unreachable 1,204 –", false],
    ["later", null, "later 1,204 –", false],
  ])("%s (%s) reads %s", (role, problem, words, healthy) => {
    const copy = {
      name: "n1",
      address: "a:7380",
      role,
      problem,
      position: 1_204,
      lag_ms: 12,
      checked_position: null,
      digest: null,
    };
    const html = renderToStaticMarkup(<ReplicaTable replicas={[copy]} currentNode="n1" />);
    expect(html.replace(/(<[^>]*>|\s)+/g, " ")).toContain(`n1 this node ${words} a:7380`);
    expect(isHealthy(copy)).toBe(healthy);
  });

  it("have a note only where something is wrong", () => {
    expect(renderToStaticMarkup(<ClusterProblems problems={[]} />)).toBe("");
    expect(renderToStaticMarkup(<ClusterProblems problems={["n2 is stopped"]} />)).toContain(
      "n2 is stopped",
    );
  });
});

describe("nodes", () => {
  it("have no leader if they share a database", () => {
    const html = renderToStaticMarkup(<NodeTable cluster={cluster()} />);
    expect(html).not.toContain("data-leader");
    expect(describeCoordination(cluster())).toContain("All nodes share one PostgreSQL");
    const sqlite = cluster({ database: { kind: "sqlite", schema_revision: "0004" } });
    expect(describeCoordination(sqlite)).toContain("one SQLite database");
  });

  it("mark the leader", () => {
    const html = renderToStaticMarkup(<NodeTable cluster={LED} />);
    expect(html.match(/data-leader/g)).toHaveLength(1);
    expect(html.indexOf("beta")).toBeLessThan(html.indexOf("data-leader"));
    expect(html.indexOf("data-leader")).toBeLessThan(html.indexOf("gamma"));
    expect(describeCoordination(LED)).toContain("beta is the leader");
  });

  it("report a missing leader", () => {
    expect(
      describeCoordination({ ...LED, replication: { ...REPLICATION, leader: null } }),
    ).toContain("No leader");
  });
});
