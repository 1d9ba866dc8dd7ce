import { expect, it } from "vitest";
import type { IncidentOut, JobOut, SubjectOut } from "../api/schema";
import { collectProblems, problemsHeadline } from "./problems";

const subject = (name: string, overrides: Partial<SubjectOut> = {}) =>
  ({ kind: "monitor", id: name, name, title: "", trouble: "missed", ...overrides }) as SubjectOut;

const incident = (subjects: SubjectOut[], overrides: Partial<IncidentOut> = {}) =>
  ({ subjects, down_count: subjects.length, acknowledged_at: null, ...overrides }) as IncidentOut;

const job = (name: string) => ({ id: name, name }) as JobOut;

const headline = (incidents: IncidentOut[], failing: JobOut[] = [], truncated = false) =>
  problemsHeadline(collectProblems(incidents, failing), truncated);

it("counts each subject once, with or without an incident", () => {
  const fails = incident([subject("pay", { kind: "job", trouble: "failed" })]);
  expect(headline([fails], [job("pay")])).toBe("pay is failing");
  expect(collectProblems([fails], [job("pay")]).jobsWithoutIncident).toEqual([]);
  expect(headline([fails], [job("pay"), job("sync")])).toBe("2 jobs are failing");
  expect(headline([fails, incident([subject("a"), subject("b")])])).toBe(
    "1 job is failing, 2 monitors are down",
  );
});

it("names the problem of a single subject", () => {
  expect(headline([incident([subject("a")])])).toBe("a missed a run");
  expect(headline([incident([subject("a", { title: "Nightly import" })])])).toBe(
    "Nightly import missed a run",
  );
  expect(headline([incident([subject("a", { trouble: "failed" })])])).toBe("a is down");
  expect(headline([incident([subject("a", { trouble: "new word" as "failed" })])])).toBe(
    "a is down",
  );
});

it("counts components apart from monitors", () => {
  const runner = subject("runner db-1", { kind: "component", trouble: "unavailable" });
  expect(headline([incident([runner])])).toBe("runner db-1 needs action");
  expect(headline([incident([runner, subject("a")])])).toBe(
    "1 monitor is down, 1 problem needs attention",
  );
});

it("ignores recovered subjects", () => {
  const half = incident([subject("a", { recovered_at: "2026-12-24T09:00:00Z" }), subject("b")], {
    down_count: 1,
  });
  expect(headline([half])).toBe("b missed a run");
});

it("counts what an incident does not list", () => {
  expect(headline([incident([subject("a")], { down_count: 400 })])).toBe(
    "400 jobs or monitors are down",
  );
  expect(headline([incident([subject("a")])], [], true)).toBe("More than 1 monitor is down");
});
