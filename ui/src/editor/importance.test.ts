import { expect, it } from "vitest";
import { type JobForm, NEW_JOB, newChildForm, overlapOf, trackOf } from "../lib/form";
import { ANSWERS, importanceOf, withImportance } from "./importance";

const SAVED = {
  ...NEW_JOB,
  track: "",
  overlap: "allow",
  retry: { ...NEW_JOB.retry, on: ["timeout", "5xx"] },
};

const scheduled = (schedule: Partial<JobForm["schedule"]>) => ({
  ...NEW_JOB,
  schedule: { ...NEW_JOB.schedule, ...schedule },
});

it("shows each answer after it is chosen, whatever was chosen before", () => {
  for (const start of [NEW_JOB, SAVED, newChildForm("load")]) {
    for (const before of ANSWERS) {
      const form = { ...start, ...withImportance(start, before) };
      const shown = ANSWERS.map((next) => importanceOf({ ...form, ...withImportance(form, next) }));
      expect(shown).toEqual(ANSWERS);
    }
  }
});

it("retries no timeout under any answer, and queues the runs that matter", () => {
  const forms = ANSWERS.map((answer) => ({ ...SAVED, ...withImportance(SAVED, answer) }));
  expect(forms.map((form) => form.retry.on)).toEqual(ANSWERS.map(() => ["500-503"]));
  expect(forms.map(({ track, overlap, delivery }) => [track, overlap, delivery])).toEqual([
    ["latest", "skip", "at_least_once"],
    ["every", "queue", "at_least_once"],
    ["every", "queue", "at_most_once"],
  ]);
});

it("calls other combinations custom, and uses the track that a saved job implies", () => {
  expect(importanceOf(SAVED, "every")).toBe("custom");
  expect(importanceOf({ ...SAVED, overlap: "queue" }, "every")).toBe("custom");
  expect(importanceOf({ ...NEW_JOB, track: "", overlap: "queue" }, "every")).toBe("every");
  expect(importanceOf({ ...NEW_JOB, track: "latest", delivery: "at_most_once" })).toBe("custom");
});

it("suggests that every run matters, unless the job runs more often than hourly", () => {
  const rare = [NEW_JOB, newChildForm("load"), scheduled({ kind: "every", every: "1h30m" })];
  const frequent = [
    scheduled({ cron: "*/5 * * * *" }),
    scheduled({ kind: "cron", cron: "0 * * * * *" }),
    scheduled({ kind: "every", every: "15m" }),
  ];
  for (const form of rare) expect([trackOf(form), overlapOf(form)]).toEqual(["every", "queue"]);
  for (const form of frequent) expect([trackOf(form), overlapOf(form)]).toEqual(["latest", "skip"]);
});
