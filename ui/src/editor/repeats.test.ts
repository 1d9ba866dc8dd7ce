import { expect, it } from "vitest";
import { NEW_JOB, newChildForm, overlapOf } from "../lib/form";
import { repeatsOf, withRepeats } from "./repeats";

it("shows each answer after it is chosen, whatever was chosen before", () => {
  const answers = ["safe", "not_after_timeout", "never"] as const;
  for (const before of answers) {
    const form = { ...NEW_JOB, ...withRepeats(NEW_JOB, before) };
    expect(answers.map((next) => repeatsOf({ ...form, ...withRepeats(form, next) }))).toEqual(
      answers,
    );
  }
});

it("queues the runs that no later run would make up for", () => {
  const onDemand = { ...NEW_JOB, schedule: { ...NEW_JOB.schedule, kind: "on_demand" as const } };
  const forms = [NEW_JOB, onDemand, newChildForm("load"), { ...NEW_JOB, overlap: "allow" }];
  expect(forms.map(overlapOf)).toEqual(["skip", "queue", "queue", "allow"]);
});
