import { describe, expect, it } from "vitest";
import type { IncidentOut, JobOut } from "../api/schema";
import { collectProblems } from "../overview/problems";
import { type StatusInput, summarizeStatus } from "./statusSummary";

const failing = (...names: string[]) =>
  collectProblems(
    [],
    names.map((name) => ({ id: name, name }) as JobOut),
  );

const FINE: StatusInput = {
  reachable: true,
  ready: true,
  limited: false,
  readyProblems: [],
  recent: undefined,
  jobs: { active: 3, paused: 0, completed: 0, cancelled: 0 },
  monitors: 0,
  down: collectProblems([], []),
  downMore: false,
  missed: 0,
  lapsedNodes: 0,
  replication: null,
  window: "1h",
};

describe("the overview's headline", () => {
  it("is positive if nothing is wrong", () => {
    expect(summarizeStatus(FINE)).toMatchObject({ tone: "good", title: "All systems operational" });
  });

  // Each case changes the healthy baseline in one respect.
  it.each<[string, Partial<StatusInput>, string, string]>([
    ["no response", { reachable: false }, "bad", "Server unreachable"],
    ["not ready", { ready: false, readyProblems: ["no lease"] }, "bad", "This node is not ready"],
    [
      "no leader",
      { ready: false, replication: { leader: null, problems: ["no node leads"] } },
      "bad",
      "No cluster leader",
    ],
    [
      "a replica is missing",
      { replication: { leader: "n1", problems: ["n2 is stopped"] } },
      "warn",
      "The cluster needs attention",
    ],
    [
      "degraded",
      { recent: { failed: 5, succeeded: 4, degraded: true } },
      "bad",
      "High failure rate",
    ],
    ["one failing", { down: failing("a") }, "bad", "a is failing"],
    ["several failing", { down: failing("a", "b") }, "bad", "2 jobs are failing"],
    [
      "many failing",
      { down: failing("a", "b"), downMore: true },
      "bad",
      "More than 2 jobs are failing",
    ],
    ["a silent node", { lapsedNodes: 1 }, "warn", "1 node not responding"],
    ["skipped runs", { missed: 2 }, "warn", "Some runs were missed"],
    ["what fails not known yet", { down: undefined }, "quiet", "Loading…"],
    ["the nodes not known yet", { lapsedNodes: undefined }, "quiet", "Loading…"],
    [
      "all paused",
      { jobs: { active: 0, paused: 2, completed: 0, cancelled: 0 } },
      "warn",
      "No active jobs",
    ],
    [
      "monitors alone",
      { jobs: { active: 0, paused: 0, completed: 0, cancelled: 0 }, monitors: 2 },
      "good",
      "All systems operational",
    ],
    [
      "nothing at all",
      { jobs: { active: 0, paused: 0, completed: 0, cancelled: 0 } },
      "quiet",
      "No jobs or monitors yet",
    ],
    [
      "a key that sees some jobs only",
      { limited: true, jobs: undefined },
      "good",
      "Nothing is down",
    ],
    [
      "such a key, and one of its jobs fails",
      { limited: true, jobs: undefined, down: failing("a") },
      "bad",
      "a is failing",
    ],
    ["not known yet", { jobs: undefined }, "quiet", "Loading…"],
  ])("%s", (_, change, tone, title) => {
    expect(summarizeStatus({ ...FINE, ...change })).toMatchObject({ tone, title });
  });

  it("drops to a warning once every incident is acknowledged", () => {
    const subject = { id: "a", kind: "job", name: "a", title: "", trouble: "failed" };
    const incident = {
      subjects: [subject],
      down_count: 1,
      acknowledged_at: "2026-12-24T09:00:00Z",
    };
    const down = collectProblems([incident as unknown as IncidentOut], []);
    expect(summarizeStatus({ ...FINE, down })).toMatchObject({
      tone: "warn",
      title: "a is failing",
    });
    expect(summarizeStatus({ ...FINE, down, downMore: true }).tone).toBe("bad");
  });

  it("names the worst first", () => {
    const worst = summarizeStatus({
      ...FINE,
      ready: false,
      recent: { failed: 5, succeeded: 4, degraded: true },
      down: failing("a"),
      missed: 9,
    });
    expect(worst.title).toBe("This node is not ready");
  });
});
