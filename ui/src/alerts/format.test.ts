import { describe, expect, it } from "vitest";
import type { IncidentOut, SubjectOut } from "../api/schema";
import {
  byUrgency,
  describeCondition,
  formatDowntime,
  jobsToRepair,
  subjectsToMark,
} from "./format";

const NOW = Date.parse("2026-12-24T09:00:00Z");

const subject = (overrides: Partial<SubjectOut>): SubjectOut => ({
  kind: "job",
  id: "id",
  name: "import",
  title: "",
  description: "",
  target: null,
  trouble: "failed",
  label: "failed",
  phrase: [],
  waits_for_parent: false,
  alert: null,
  paused_by_rule: false,
  since: "2026-12-24T00:30:00Z",
  last_at: "2026-12-24T08:30:00Z",
  missed_since: null,
  count: 1,
  error: null,
  owner: null,
  links: [],
  tags: [],
  changed: null,
  last_success_at: null,
  definition_updated_at: null,
  recovered_at: null,
  set_aside: false,
  marked_by: null,
  caused_by: [],
  host: null,
  output: null,
  last_line: null,
  hint: null,
  execution_id: null,
  ...overrides,
});

const incident = (overrides: Partial<IncidentOut>): IncidentOut => ({
  id: "id",
  number: 1,
  title: "import",
  severity: "critical",
  opened_at: "2026-12-24T00:30:00Z",
  updated_at: "2026-12-24T00:30:00Z",
  closed_at: null,
  closing: null,
  closing_label: null,
  downtime_ms: null,
  accept_sets: "accept_unproven",
  acknowledged_at: null,
  acknowledged_by: null,
  acknowledged_until: null,
  channels: [],
  told_at: null,
  undeliverable: false,
  muted: false,
  suppressed: false,
  silences: [],
  subject_count: 1,
  down_count: 1,
  subjects: [subject({})],
  ...overrides,
});

it("shows the server's words for a subject, with times in the reader's zone", () => {
  const condition = (overrides: Partial<SubjectOut>) =>
    describeCondition(subject(overrides), "Europe/Berlin", NOW);
  const at = "2026-12-24T02:00:00Z";
  const phrase = ["Recovered ", { at }, ", after ", { duration_ms: 5_400_000 }];
  const wait = { phrase, waits_for_parent: true, error: "waiting for load" };
  expect(condition(wait)).toBe("Waiting for load");
  expect(condition({ ...wait, recovered_at: at })).toBe("Recovered 03:00, after 1h 30m");
});

it("sorts severe and unacknowledged incidents first", () => {
  const found = [
    incident({ number: 1, severity: "info" }),
    incident({ number: 2, acknowledged_until: "2026-12-25T01:00:00Z" }),
    incident({ number: 3 }),
    incident({ number: 4, acknowledged_at: "2026-12-20T01:00:00Z" }),
    incident({ number: 5, severity: "warning" }),
  ];
  expect(found.sort(byUrgency).map((incident) => incident.number)).toEqual([4, 3, 2, 5, 1]);
});

it("offers a mark only for failed and missed runs", () => {
  const troubles = ["failed", "missed", "overrun", "late"] as const;
  expect(troubles.filter((trouble) => subjectsToMark([subject({ trouble })]).length)).toEqual([
    "failed",
    "missed",
  ]);
  expect(subjectsToMark([subject({ kind: "component" })])).toEqual([]);
});

it("measures an open incident from its first failure, and a closed one as the server does", () => {
  const subjects = [subject({ since: "2026-12-23T09:00:00Z" })];
  expect(formatDowntime(incident({ subjects }), NOW)).toBe("1d");
  const closed = { closed_at: "2026-12-24T08:59:01Z", downtime_ms: 42_000 };
  expect(formatDowntime(incident({ subjects, ...closed }), NOW)).toBe("42s");
});

describe("a job that its parent holds up", () => {
  const load = subject({ id: "load" });
  const report = subject({ id: "report", name: "report", trouble: "missed", caused_by: ["load"] });

  const names = (...subjects: SubjectOut[]) => jobsToRepair({ subjects }).map(({ id }) => id);

  it("is repaired through that parent, or itself once the parent has recovered", () => {
    expect(names(load, report)).toEqual(["load"]);
    expect(names(report, { ...load, recovered_at: "2026-01-01T00:00:00Z" })).toEqual(["report"]);
  });

  it("is left out among jobs that failed alone or have a failed backfill", () => {
    const other = subject({ id: "other", name: "other" });
    const slow = subject({ id: "slow", name: "slow", trouble: "overrun" });
    const backfill = subject({ kind: "component", name: "backfill/mail" });
    expect(names(other, slow, load, report, backfill)).toEqual(["other", "load", "mail"]);
  });
});
