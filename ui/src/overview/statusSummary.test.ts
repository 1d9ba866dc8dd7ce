import { describe, expect, it } from "vitest";
import type { IncidentOut, JobOut, MonitorOut, SubjectOut } from "../api/schema";
import { type Problems, withoutIncident } from "./problems";
import { type StatusInput, summarizeStatus } from "./statusSummary";

const subject = (name: string, overrides: Partial<SubjectOut> = {}) =>
  ({ kind: "monitor", id: name, name, title: "", trouble: "missed", ...overrides }) as SubjectOut;

const incident = (subjects: SubjectOut[], overrides: Partial<IncidentOut> = {}) =>
  ({
    subjects,
    down_count: subjects.length,
    acknowledged_at: null,
    severity: "critical",
    ...overrides,
  }) as IncidentOut;

const list = <Item>(names: string, total = names.length) => ({
  items: [...names].map((name) => ({ id: name, name }) as Item),
  total,
  hasMore: total > names.length,
});

/** Each letter names a job or a monitor that is down. */
const down = (
  jobs: string,
  monitors = "",
  incidents: IncidentOut[] = [],
  more: Partial<Problems> = {},
) => ({
  problems: {
    incidents,
    hasMoreIncidents: false,
    jobs: list<JobOut>(jobs),
    monitors: list<MonitorOut>(monitors),
    ...more,
  },
});

const FINE: StatusInput = {
  reachable: true,
  ready: true,
  limited: false,
  readyProblems: [],
  recent: undefined,
  jobs: { up: 3 },
  monitors: {},
  ...down(""),
  undone: 0,
  missed: 0,
  lapsedNodes: 0,
  replication: null,
};
const DEGRADED = { recent: { failed: 5, succeeded: 4, degraded: true } };
const WARNING = { severity: "warning" } as const;
const ACKNOWLEDGED = { acknowledged_at: "2026-12-24T09:00:00Z" };
const UNPROVEN = incident([subject("a", { trouble: "unproven" })], WARNING);
const RUNNER = incident([
  subject("Runner db-1 offline", { kind: "component", trouble: "unavailable" }),
]);
const RECOVERED = subject("b", { recovered_at: "2026-12-24T09:00:00Z" });

describe("the overview's headline", () => {
  // Each case changes the healthy baseline in one respect.
  it.each<[Partial<StatusInput>, string, string]>([
    [{}, "good", "All systems operational"],
    [{ reachable: false }, "bad", "Server unreachable"],
    [{ ready: false, readyProblems: ["no lease"], ...down("a") }, "bad", "This node is not ready"],
    [
      { ready: false, replication: { leader: null, problems: ["none"] } },
      "bad",
      "No cluster leader",
    ],
    [{ replication: { leader: "n1", problems: ["n2"] } }, "warn", "The cluster needs attention"],
    [{ lapsedNodes: 1 }, "warn", "1 node not responding"],
    [DEGRADED, "warn", "High failure rate"],
    [{ ...DEGRADED, ...down("abcd", "xyz") }, "bad", "4 jobs and 3 monitors are down"],
    [down("a"), "bad", "a is failing"],
    [down("", "a"), "bad", "a is down"],
    [down("", "a", [incident([subject("a", { title: "Import" })])]), "bad", "Import missed a run"],
    [down("", "a", [incident([subject("a", { trouble: "new" as "failed" })])]), "bad", "a is down"],
    [
      down("", "a", [incident([RECOVERED, subject("a")], { down_count: 1 })]),
      "bad",
      "a missed a run",
    ],
    [down("bc", "", [UNPROVEN, RUNNER]), "bad", "2 jobs are down"],
    [down("", "", [], { monitors: list("ab", 400) }), "bad", "400 monitors are down"],
    [
      down("", "", [], { monitors: { ...list("ab", 3), total: undefined } }),
      "bad",
      "More than 2 monitors are down",
    ],
    [down("", "a", [incident([subject("a")], ACKNOWLEDGED)]), "warn", "a missed a run"],
    [
      down("b", "a", [incident([subject("a")], ACKNOWLEDGED)]),
      "bad",
      "1 job and 1 monitor are down",
    ],
    [
      down("", "a", [incident([subject("a")], ACKNOWLEDGED)], { hasMoreIncidents: true }),
      "bad",
      "a missed a run",
    ],
    [down("", "", [UNPROVEN]), "warn", "a has no proven success"],
    [down("", "", [RUNNER]), "bad", "Runner db-1 offline"],
    [down("", "", [RUNNER, UNPROVEN]), "bad", "2 incidents need attention"],
    [{ undone: 2 }, "warn", "2 runs are undone"],
    [{ missed: 2 }, "warn", "Some runs were missed"],
    [{ monitors: { unknown: 1 } }, "warn", "Nothing is down"],
    [{ jobs: { late: 1 } }, "warn", "Nothing is down"],
    [{ monitors: { late: 1 } }, "good", "All systems operational"],
    [{ jobs: { paused: 2 } }, "warn", "No active jobs"],
    [{ jobs: { ended: 2 } }, "warn", "No active jobs"],
    [{ jobs: { ended: 2 }, monitors: { up: 2 } }, "good", "All systems operational"],
    [{ jobs: {} }, "quiet", "No jobs or monitors yet"],
    [{ limited: true }, "good", "Nothing is down"],
    [{ limited: true, ...down("a") }, "bad", "a is failing"],
    [{ problems: undefined }, "quiet", "Loading…"],
    [{ lapsedNodes: undefined }, "quiet", "Loading…"],
    [{ undone: undefined }, "quiet", "Loading…"],
    [{ jobs: undefined }, "quiet", "Loading…"],
  ])("case %#", (change, tone, title) => {
    expect(summarizeStatus({ ...FINE, ...change })).toMatchObject({ tone, title });
  });
});

it("lists nothing beside an incident that may contain it", () => {
  const { items } = list<JobOut>("ab");
  expect(withoutIncident(items, [incident([subject("a")])])).toEqual([items[1]]);
  expect(withoutIncident(items, [incident([subject("a")], { down_count: 400 })])).toEqual([]);
});
