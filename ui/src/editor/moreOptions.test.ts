import { expect, it } from "vitest";
import { type JobForm, NEW_JOB, newChildForm } from "../lib/form";
import { ANSWERS, withImportance } from "./importance";
import { usedOptions } from "./moreOptions";

const used = (change: Partial<JobForm>) =>
  Object.entries(usedOptions({ ...NEW_JOB, ...change })).flatMap(([part, is]) => (is ? part : []));

it("counts nothing that the rest of the form sets", () => {
  expect(used(newChildForm("load"))).toEqual([]);
  for (const answer of ANSWERS) expect(used(withImportance(NEW_JOB, answer))).toEqual([]);
});

it("finds the part that has a value", () => {
  expect(used({ retry: { ...NEW_JOB.retry, on: [] } })).toEqual(["retries"]);
  expect(used({ success: ["404"] })).toEqual(["retries"]);
  expect(used({ on_failure: "cleanup" })).toEqual(["handler"]);
  expect(used({ overlap: "replace" })).toEqual(["policies"]);
  expect(used({ after: ["load"], owner: "ops" })).toEqual(["parents", "contact"]);
});
