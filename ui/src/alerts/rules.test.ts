import { expect, it } from "vitest";
import type { RuleOut } from "../api/schema";
import {
  asRouted,
  describeRule,
  NEW_RULE,
  positionsAfterMove,
  ruleFormOf,
  ruleFrom,
  rulesAfterNew,
  sortByPosition,
} from "./ruleForm";
import { abbreviateList, describeScope, MATCH_ALL, scopeTitle } from "./scope";

const rule = (name: string, overrides: Partial<RuleOut> = {}): RuleOut => ({
  name,
  enabled: true,
  error: null,
  notifies: [],
  escalates_to: [],
  notes: [],
  version: 1,
  created_at: "2026-12-24T00:00:00Z",
  updated_at: "2026-12-24T00:00:00Z",
  when: MATCH_ALL,
  on: [],
  failures: 1,
  late: null,
  longest_run: null,
  skipped_percent: null,
  failed_percent: null,
  severity: null,
  channels: null,
  recovered: true,
  remind: null,
  escalate: null,
  pause_after: null,
  position: 0,
  ...overrides,
});

it("describes a scope", () => {
  const words = (overrides: object) => describeScope({ ...MATCH_ALL, ...overrides });
  expect(words({})).toBe("everything");
  expect(words({ kinds: ["job"] })).toBe("all jobs");
  expect(words({ tags: ["shop", "sync"] })).toBe("jobs and monitors tagged shop or sync");
  expect(words({ kinds: ["monitor"], tags: ["shop"] })).toBe("monitors tagged shop");
  expect(words({ names: ["a", "b", "c", "d"] })).toBe("a, b and 2 others");
  expect(words({ names: ["a*"], tags: ["shop"] })).toBe("a*, if tagged shop");
  expect(abbreviateList(["one"])).toBe("one");
});

it("round-trips a rule", () => {
  const full = rule("payments", {
    when: { kinds: ["job"], names: ["pay-*"], tags: ["shop"] },
    on: ["failed"],
    failures: 3,
    late: "5m",
    longest_run: "1h",
    skipped_percent: 0,
    severity: "critical",
    channels: ["ops"],
    recovered: false,
    remind: "1h",
    escalate: { after: "15m", channels: ["boss"] },
    pause_after: 5,
    position: 7,
  });
  const {
    version: _v,
    created_at: _c,
    updated_at: _u,
    error: _e,
    notifies: _n,
    escalates_to: _t,
    notes: _o,
    ...definition
  } = full;
  expect(ruleFrom(ruleFormOf(full))).toEqual(definition);
  // An empty list notifies nobody, while null selects the default channels.
  expect(ruleFrom(ruleFormOf(rule("a", { channels: [] }))).channels).toEqual([]);
  expect(ruleFrom(ruleFormOf(rule("a"))).channels).toBeNull();
});

it("describes a rule's effect", () => {
  expect(describeRule(NEW_RULE)).toEqual(["Notifies the default channels immediately."]);
  expect(
    describeRule({
      ...NEW_RULE,
      recipients: "these",
      channels: ["ops"],
      failures: "3",
      on: ["failed", "missed"],
      severity: "critical",
      late: "5m",
      skipped_percent: "50",
      remind: "1h",
      escalate_after: "15m",
      escalate_to: ["boss"],
      recovered: false,
      pause_after: "5",
    }),
  ).toEqual([
    "Notifies ops after 3 consecutive failures, as critical.",
    "Only when a job or monitor fails or misses a run.",
    "Also alerts when a job starts more than 5m late or skips more than 50% of its runs.",
    "Warns when more than 40% of the last 20 runs fail.",
    "Until acknowledged: reminds every 1h, escalates to boss after 15m.",
    "Does not notify on recovery.",
    "Pauses a job after 5 consecutive failures.",
  ]);
  expect(describeRule({ ...NEW_RULE, recipients: "nobody" })).toEqual(["Notifies nobody."]);
});

it("sorts rules in evaluation order, and moves one", () => {
  const rules = sortByPosition([rule("c"), rule("a", { position: 3 }), rule("b")]);
  expect(rules.map((rule) => rule.name)).toEqual(["b", "c", "a"]);
  const changes = positionsAfterMove(rules, 2, -1).map(({ rule, position }) => [
    rule.name,
    position,
  ]);
  expect(changes).toEqual([
    ["a", 1],
    ["c", 2],
  ]);
});

it("does not capitalize a resource's name", () => {
  expect(scopeTitle({ ...MATCH_ALL, names: ["import"] })).toBe("import");
  expect(scopeTitle({ ...MATCH_ALL, kinds: ["job"], names: ["import"] })).toBe("Jobs import");
  expect(scopeTitle(MATCH_ALL)).toBe("Everything");
});

it.each([
  ["a tag precedes all monitors", { tags: ["pay"] }, ["monitors", "all"]],
  ["so does a name", { names: ["pay-*"] }, ["monitors", "all"]],
  ["a kind precedes only everything", { kinds: ["job" as const] }, ["all"]],
  ["every name is everything, and comes last", { names: ["*"] }, []],
])("places a new rule: %s", (_, when, following) => {
  const rules = [
    rule("off", { enabled: false }),
    rule("db", { when: { ...MATCH_ALL, tags: ["db"] }, position: 1 }),
    rule("monitors", { when: { ...MATCH_ALL, kinds: ["monitor"] }, position: 2 }),
    rule("all", { position: 3 }),
  ];
  const found = rulesAfterNew(rules, { ...MATCH_ALL, ...when });
  expect(found.map(({ name }) => name)).toEqual(following);
});

it("names the channels that get a rule's alerts, until the form changes them", () => {
  const stored = rule("db", { channels: ["dbteam"], notifies: ["ops"] });
  const form = ruleFormOf(stored);
  expect(describeRule(asRouted(form, stored))).toEqual(["Notifies ops immediately."]);
  expect(asRouted({ ...form, channels: ["web"] }, stored).channels).toEqual(["web"]);
});
