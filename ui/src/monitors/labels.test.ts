import { expect, it } from "vitest";
import { describeHealth, durationSuffix } from "./labels";
import { pausePresets } from "./pauses";

const NOW = Date.parse("2026-12-24T09:00:00Z");

const how = (more: Partial<Parameters<typeof describeHealth>[0]>) =>
  describeHealth(
    {
      health: "down",
      since: "2026-12-24T00:30:00Z",
      reason: null,
      failures_in_a_row: 1,
      due_at: null,
      deadline_at: null,
      paused_until: null,
      last_report_at: null,
      ...more,
    },
    "Europe/Berlin",
    NOW,
  );

it("describes a monitor's health and its start", () => {
  expect(how({ reason: "failed" })).toBe("Failed 01:30");
  expect(how({ health: "unknown", reason: "silent" })).toMatch(/^No report after outage, 01:30/);
  expect(how({ reason: "failed", failures_in_a_row: 2, since: "2026-12-22T00:30:00Z" })).toBe(
    "Failing since Tue 01:30, 2 in a row",
  );
  expect(how({ reason: "missed", due_at: "2026-12-24T01:00:00Z" })).toBe(
    "Missed the run due 02:00",
  );
  expect(
    how({
      reason: "missed",
      since: "2026-12-22T00:30:00Z",
      last_report_at: "2026-12-23T00:00:00Z",
    }),
  ).toBe("Down since Tue 01:30: missed a run");
  expect(how({ health: "up", failures_in_a_row: 0 })).toBe("Up since 01:30");
  expect(how({ health: "up" })).toBe("The last run failed, too few for an alert");
  expect(how({ health: "up", failures_in_a_row: 2 })).toBe(
    "The last 2 runs failed, too few for an alert",
  );
  expect(how({ health: "paused", paused_until: "2026-12-25T07:00:00Z" })).toBe(
    "Paused until Fri 08:00",
  );
});

it("names the deadline of the next report", () => {
  const due = { due_at: "2026-12-24T08:55:00Z", deadline_at: "2026-12-24T09:05:00Z" };
  expect(how({ health: "late", ...due })).toBe(
    "Late: expected 09:55, down at 10:05 without a report",
  );
  expect(how({ health: "new", ...due })).toBe("Waiting for the first report, due by 10:05");
  expect(how({ health: "new", deadline_at: "2026-12-24T08:00:00Z" })).toBe(
    "Never reported, expected by 09:00",
  );
});

it("shows an unknown health verbatim", () => {
  expect(how({ health: "dreaming" as "up" })).toBe("Dreaming since 01:30");
});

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

it("words a time limit that was only learned as an estimate", () => {
  const error = "The run is taking longer than usual, which is up to 10m.";
  expect(how({ reason: "overrun", error })).toMatch(/^Longer than usual since/);
  expect(how({ reason: "overrun", error: "a run did not end" })).toMatch(/^Running too long/);
});

it("says first that a failed monitor has missed its next run", () => {
  const failed = { reason: "failed", due_at: "2026-12-24T07:00:00Z" } as const;
  expect(how({ ...failed, deadline_at: "2026-12-24T10:00:00Z" })).toBe("Failed 01:30");
  expect(how({ ...failed, deadline_at: "2026-12-24T08:00:00Z" })).toBe(
    "Missed every run since 08:00; before that, failed 01:30",
  );
});
