import { describe, expect, it } from "vitest";
import type { HeadlineOut } from "../api/schema";
import { type StatusInput, summarizeStatus } from "./statusSummary";

const says = (level: string, title: string) => ({
  headline: { level, title, detail: "" } as HeadlineOut,
});

const FINE: StatusInput = {
  reachable: true,
  ready: true,
  readyProblems: [],
  ...says("ok", "All systems operational"),
  lapsedNodes: 0,
  replication: null,
};
const FAILING = says("critical", "a is failing");
const UNDONE = says("warning", "a has 2 runs undone");
const NODE_LOST = { replication: { leader: "n1", problems: ["n2"] } };

describe("the overview's headline", () => {
  // Each case changes the healthy baseline in one or two respects.
  it.each<[Partial<StatusInput>, string, string]>([
    [{}, "good", "All systems operational"],
    [FAILING, "bad", "a is failing"],
    [UNDONE, "warn", "a has 2 runs undone"],
    [says("quiet", "No jobs or monitors yet"), "quiet", "No jobs or monitors yet"],
    [says("unheard of", "Something"), "warn", "Something"],
    [{ reachable: false }, "bad", "Server unreachable"],
    [{ ready: false, readyProblems: ["no lease"], ...FAILING }, "bad", "This node is not ready"],
    [
      { ready: false, replication: { leader: null, problems: ["none"] } },
      "bad",
      "No cluster leader",
    ],
    [{ isHeld: true, ...FAILING }, "bad", "On hold after a restore"],
    [NODE_LOST, "warn", "The cluster needs attention"],
    [{ ...NODE_LOST, ...UNDONE }, "warn", "The cluster needs attention"],
    [{ ...NODE_LOST, ...FAILING }, "bad", "a is failing"],
    [{ lapsedNodes: 1 }, "warn", "1 node not responding"],
    [{ lapsedNodes: 1, ...FAILING }, "bad", "a is failing"],
    [{ failure: "broken" }, "warn", "The state is unknown"],
    [{ failure: "broken", headline: undefined }, "warn", "The state is unknown"],
    [{ failure: "broken", ...FAILING }, "bad", "a is failing"],
    [{ headline: undefined }, "quiet", "Loading…"],
    [{ ready: undefined }, "quiet", "Loading…"],
    [{ lapsedNodes: undefined }, "quiet", "Loading…"],
  ])("case %#", (change, tone, title) => {
    expect(summarizeStatus({ ...FINE, ...change })).toMatchObject({ tone, title });
  });
});
