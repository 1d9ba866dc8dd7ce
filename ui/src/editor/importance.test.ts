import { expect, it } from "vitest";
import {
  definitionFrom,
  type JobForm,
  NEW_JOB,
  newChildForm,
  overlapOf,
  type ScheduleKind,
  trackOf,
} from "../lib/form";
import PRESETS from "../lib/presets.test.json";
import { parseDuration } from "../lib/time";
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

const retryOf = (form: JobForm) =>
  definitionFrom(form).definition.retry as { max_attempts: number; initial: string };

it("saves the fields that the command line's presets set", () => {
  const saved = ANSWERS.map(
    (answer) => definitionFrom({ ...NEW_JOB, ...withImportance(NEW_JOB, answer) }).definition,
  );
  const retry = { on: PRESETS.on, max_attempts: 6, initial: "10s" };
  expect(saved).toMatchObject(Object.values(PRESETS.answers).map((one) => ({ ...one, retry })));
});

it.each(PRESETS.retries)("retries a new job with %s %s as a preset does", (...row) => {
  const [kind, text, attempts, initial] = row;
  const retry = retryOf(scheduled({ kind: kind as ScheduleKind, [String(kind)]: String(text) }));
  expect([retry.max_attempts, Math.round(parseDuration(retry.initial))]).toEqual([
    attempts,
    initial,
  ]);
});

it("shows the answer of a job with short retries, and keeps them until it gets another", () => {
  const retry = { ...NEW_JOB.retry, max_attempts: "3", initial: "1s" };
  const earlier = { ...NEW_JOB, track: "every", overlap: "queue", retry };
  expect(importanceOf(earlier)).toBe("every");
  expect(retryOf(earlier)).toMatchObject({ max_attempts: 3, initial: "1s" });
  expect(retryOf({ ...earlier, ...withImportance(earlier, "latest") }).max_attempts).toBe(6);
  const tuned = { ...earlier, retry: { ...retry, max_attempts: "2" } };
  expect(retryOf({ ...tuned, ...withImportance(tuned, "latest") }).max_attempts).toBe(2);
});
