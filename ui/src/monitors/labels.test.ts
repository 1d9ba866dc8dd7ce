import { expect, it } from "vitest";
import { durationSuffix } from "./labels";
import { pausePresets } from "./pauses";

const NOW = Date.parse("2026-12-24T09:00:00Z");

it("offers pauses that end in a morning", () => {
  // A Thursday.
  expect(pausePresets(NOW, "Europe/Berlin")).toEqual([
    { label: "For 1 hour", until: "2026-12-24T10:00:00.000Z" },
    { label: "Until tomorrow, 08:00", until: "2026-12-25T07:00:00.000Z" },
    { label: "Until Monday, 08:00", until: "2026-12-28T07:00:00.000Z" },
    { label: "Until resumed", until: null },
  ]);
  const sunday = pausePresets(Date.parse("2026-12-27T09:00:00Z"), "UTC");
  expect(sunday.map((preset) => preset.label)).not.toContain("Until Monday, 08:00");
});

it("gives no duration to a change that was reported late", () => {
  expect([1, 400, 120_000].map(durationSuffix)).toEqual(["", " · for under 1s", " · for 2m"]);
});
