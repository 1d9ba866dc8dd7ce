import { expect, it } from "vitest";
import { explainError } from "./labels";

it("calls a missing output that, and not an unexpected number", () => {
  const titles = ["output", "expect"].map((kind) => explainError(kind, null, "command").title);
  expect(titles).toEqual(["Missing or unusable output", "Unexpected number"]);
});
