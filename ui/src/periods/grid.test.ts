import { describe, expect, it } from "vitest";
import type { GridOut, JobPeriodOut } from "../api/schema";
import { axisOf, initialPosition, movePosition, showsAllDone } from "./grid";
import { canRunPeriod } from "./states";

const scheduled = (...times: string[]) =>
  times.map((time) => ({ fire_time: `${time}Z`, trigger_id: null }));

describe("the axis", () => {
  it.each([
    [
      ["2026-12-01T00:00", "2027-01-01T00:00"],
      ["Dec", "Jan"],
      ["2026", "2027"],
    ],
    // The clocks change, so this day has 23 hours.
    [["2027-03-27T21:00", "2027-03-28T20:00"], ["27", "28"], ["Mar 2027"]],
    [
      ["2026-12-01T22:00", "2026-12-01T23:00"],
      ["23h", "00h"],
      ["1 Dec", "2 Dec"],
    ],
    [["2026-12-01T08:00", "2026-12-01T08:15"], [":00", ":15"], ["1 Dec, 09h"]],
    [["2026-12-01T08:00:00", "2026-12-01T08:00:05"], [":00", ":05"], ["09:00"]],
  ])("tells %j apart in the job's time zone", (times, labels, groups) => {
    const axis = axisOf(scheduled(...times), "Europe/Berlin");
    expect([axis.labels, axis.groups.map(({ label }) => label)]).toEqual([labels, groups]);
  });

  it("takes its unit from the schedule, not from a trigger", () => {
    const trigger = { fire_time: "2026-12-02T03:05Z", trigger_id: "manual" };
    const axis = axisOf([...scheduled("2026-12-01T03:00", "2026-12-02T03:00"), trigger], "UTC");
    expect(axis.groups).toEqual([{ label: "Dec 2026", start: 0, span: 3 }]);
  });
});

describe("the selection", () => {
  const gridOf = (...cells: (Partial<JobPeriodOut> | null)[]) =>
    ({
      columns: cells,
      rows: [
        { id: "parent", cells: [] },
        { id: "job", cells },
      ],
    }) as unknown as GridOut;

  it("starts at the job's newest period that needs repair, or else at its newest", () => {
    const [done, open] = [{ status: "done" }, { status: "not_done" }] as const;
    const blocked = { status: "in_progress", reason: "blocked" } as const;
    expect(initialPosition(gridOf(open, blocked, null, done), "job")).toEqual({
      row: 1,
      column: 1,
    });
    expect(initialPosition(gridOf(open, done), "parent")).toEqual({ row: 1, column: 0 });
    expect(initialPosition(gridOf(done, done), "job")).toEqual({ row: 1, column: 1 });
  });

  it("does not start at an extra run, unless there is nothing else", () => {
    const extra = { status: "not_done", extra: true } as const;
    for (const status of ["done", "not_done"] as const)
      expect(initialPosition(gridOf({ status }, extra, extra), "job").column).toBe(0);
    expect(initialPosition(gridOf(extra, extra), "job").column).toBe(1);
  });

  it("moves by key, and stops at the edges", () => {
    const move = (key: string) => movePosition({ row: 0, column: 5 }, key, { row: 2, column: 5 });
    expect(["ArrowLeft", "ArrowRight", "ArrowUp", "PageDown", "Home", "Tab"].map(move)).toEqual([
      { row: 0, column: 4 },
      { row: 0, column: 5 },
      { row: 0, column: 5 },
      { row: 2, column: 5 },
      { row: 0, column: 0 },
      null,
    ]);
  });
});

it.each([
  ["job", "02", "03", true],
  ["job", "02", "04", false],
  ["job", "01", "03", false], // It begins on an older page.
  ["absent", "02", "03", false],
])("the grid shows that %s has done the days %s to %s: %s", (id, first, last, expected) => {
  const day = (number: string) => `2026-12-${number}T03:00Z`;
  const grid = {
    columns: ["02", "03", "04"].map((number) => ({ fire_time: day(number) })),
    rows: [{ id: "job", cells: [{ status: "done" }, null, { status: "not_done" }] }],
    next_cursor: "older",
  } as unknown as GridOut;
  expect(showsAllDone(grid, [id], { first: day(first), last: day(last) })).toBe(expected);
});

it.each([
  [{}, true],
  [{ status: "skipped" }, true],
  [{ status: "in_progress", executions: [{ state: "pending" }] }, true],
  [{ status: "in_progress", executions: [{ state: "claimed" }] }, false],
  [{ status: "done" }, false],
  [{ trigger_id: "manual" }, false],
  [{ status: "done", mark: { by: "ops" } }, true],
  [{ custom: true }, false],
])("a period with %j can be run: %s", (fields, expected) => {
  const period = {
    status: "not_done",
    trigger_id: null,
    custom: false,
    mark: null,
    executions: [],
    ...fields,
  };
  expect(canRunPeriod(period as JobPeriodOut)).toBe(expected);
});
