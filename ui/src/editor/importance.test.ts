import { expect, it } from "vitest";
import { definitionFrom, type JobForm, NEW_JOB, newChildForm } from "../lib/form";
import { ANSWERS, type Importance, importanceOf, withImportance } from "./importance";

const STATED: JobForm = {
  ...NEW_JOB,
  overlap: "allow",
  retry: { ...NEW_JOB.retry, max_attempts: "3", initial: "1s", on: ["timeout", "5xx"] },
};

function answered(form: JobForm, answer: Importance, next?: Importance): JobForm {
  const result = { ...form, ...withImportance(form, answer) };
  return next ? answered(result, next) : result;
}

function saved(form: JobForm) {
  const { track, overlap, delivery } = definitionFrom(form).definition;
  return [track, overlap, delivery];
}

it("leaves a new job without an answer", () => {
  for (const form of [NEW_JOB, newChildForm("load")]) {
    expect(importanceOf(form)).toBe("automatic");
    expect(saved(form)).toEqual([undefined, undefined, undefined]);
  }
});

it("shows each answer after it is chosen, whatever was chosen before", () => {
  for (const start of [NEW_JOB, STATED]) {
    for (const before of ANSWERS) {
      expect(ANSWERS.map((next) => importanceOf(answered(start, before, next)))).toEqual(ANSWERS);
    }
  }
});

it("saves the fields of the answer, and none of the one before", () => {
  for (const before of ANSWERS) {
    expect(ANSWERS.map((next) => saved(answered(NEW_JOB, before, next)))).toEqual([
      [undefined, undefined, "at_least_once"],
      ["latest", undefined, "at_least_once"],
      ["every", "queue", "at_least_once"],
      ["every", "queue", "at_most_once"],
    ]);
  }
});

it("keeps stated retries, and an overlap policy that no answer has set", () => {
  for (const answer of ANSWERS) expect(answered(STATED, answer).retry).toEqual(STATED.retry);
  expect(answered(STATED, "latest").overlap).toBe("allow");
  expect(answered({ ...STATED, overlap: "queue" }, "latest").overlap).toBe("queue");
});

it("calls other combinations custom", () => {
  expect(importanceOf({ ...NEW_JOB, track: "every" })).toBe("every");
  expect(importanceOf({ ...STATED, track: "every" })).toBe("custom");
  expect(importanceOf({ ...NEW_JOB, delivery: "at_most_once" })).toBe("custom");
  expect(importanceOf({ ...NEW_JOB, track: "latest", delivery: "at_most_once" })).toBe("custom");
});
