import { expect, test } from "vitest";
import { formatChange, formatPeriod, formatRate, monthName, recentMonths } from "./format";

test("a rate is 100% only without any failure", () => {
  expect([1, 0.999999, 0.29, 0].map(formatRate)).toEqual(["100%", "99.99%", "29%", "0%"]);
});

test("a change is good if a rate rises or anything else falls", () => {
  expect(formatChange("uptime", 0.9942, 0.99)).toEqual({ text: "+0.42 pp", tone: "good" });
  expect(formatChange("incidents", 3, 1)).toEqual({ text: "+2", tone: "bad" });
  expect(formatChange("time_to_recover_ms", 60_000, 180_000)).toEqual({
    text: "−2m",
    tone: "good",
  });
  expect(formatChange("uptime", 0.990001, 0.99)).toBeNull();
  expect(formatChange("uptime", 1 / 47, 0)?.text).toBe(
    `+${formatRate(1 / 47).replace("%", " pp")}`,
  );
});

test("months and periods cross the end of a year", () => {
  const months = recentMonths(Date.parse("2026-01-31T23:00:00Z"));
  expect([months[0], months[1], months[13]]).toEqual(["2026-01", "2025-12", "2024-12"]);
  expect(monthName("2025-12")).toBe("December 2025");
  expect(formatPeriod({ from: "2025-12-29", to: "2026-01-04" })).toBe("29 Dec 2025 – 4 Jan 2026");
});
