import { expect, it } from "vitest";
import { overallState } from "./backfills";

it.each([
  ["succeeded", ["succeeded"], "succeeded"],
  ["succeeded", ["succeeded", "failed"], "failed"],
  ["succeeded", ["cancelled"], "cancelled"],
  ["failed", ["running"], "running"],
  ["cancelled", [], "cancelled"],
] as const)("a backfill that has %s, with children %j, is shown as %s", (state, states, shown) => {
  expect(overallState({ state, children: states.map((child) => ({ state: child })) })).toBe(shown);
});
