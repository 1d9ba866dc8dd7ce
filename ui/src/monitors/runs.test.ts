import { expect, it } from "vitest";
import type { ReportOut } from "../api/schema";
import { groupIntoRuns } from "./runs";

let number = 0;

/** A report at the given minute after 09:00. */
const said = (status: ReportOut["status"], minute: number, more: Partial<ReportOut> = {}) => ({
  id: `r${number++}`,
  status,
  at: `2026-12-24T09:${String(minute).padStart(2, "0")}:00Z`,
  told_at: null,
  run: "",
  exit_status: null,
  duration_ms: null,
  error: null,
  skip_reason: null,
  host: null,
  source: null,
  size: 0,
  ...more,
});

const live = (run: string) => ({
  run,
  started_at: "2026-12-24T09:00:00Z",
  heard_at: "2026-12-24T09:00:00Z",
});

it("groups a start, its heartbeats and its end into one run", () => {
  const runs = groupIntoRuns(
    [
      said("succeeded", 9, { size: 5 }),
      said("heartbeat", 7),
      said("heartbeat", 5),
      said("started", 3),
      said("failed", 2, { error: "no disk" }),
      said("started", 1),
    ],
    [],
  );
  expect(runs).toMatchObject([
    { status: "succeeded", heartbeats: 2, durationMs: 360_000, outputs: [{ size: 5 }] },
    { status: "failed", heartbeats: 0, durationMs: 60_000, error: "no disk" },
  ]);
});

it("separates overlapping runs", () => {
  const runs = groupIntoRuns(
    [
      said("succeeded", 9, { run: "a" }),
      said("succeeded", 8, { run: "b" }),
      said("started", 3, { run: "b" }),
      said("started", 1, { run: "a" }),
    ],
    [],
  );
  expect(runs.map((run) => [run.run, run.durationMs])).toEqual([
    ["a", 480_000],
    ["b", 300_000],
  ]);
});

it("distinguishes active runs from runs that reported no end", () => {
  const reports = [said("started", 9), said("started", 5)];
  expect(groupIntoRuns(reports, [live("")]).map((run) => run.status)).toEqual(["running", "lost"]);
  expect(groupIntoRuns(reports, []).map((run) => run.status)).toEqual(["lost", "lost"]);
});

it("treats an end without a start as a run, but not a log entry", () => {
  const runs = groupIntoRuns([said("log", 9), said("succeeded", 8), said("succeeded", 7)], []);
  expect(runs.map((run) => [run.status, run.startedAt])).toEqual([
    ["log", null],
    ["succeeded", null],
    ["succeeded", null],
  ]);
});
