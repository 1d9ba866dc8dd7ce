import { describe, expect, it } from "vitest";
import type { AheadSpanOut, LanesOut, PastSpanOut } from "../api/schema";
import {
  describeLane,
  jobLane,
  lanesOf,
  MAX_FUTURE_MS,
  MAX_PAST_MS,
  marksOf,
  monitorLane,
  POINT_WIDTH,
  stepOf,
  viewOf,
  wrapName,
} from "./timeline";

const NOW = Date.parse("2026-11-27T12:00:30Z");
const HOUR = 3_600_000;

const at = (ms: number) => new Date(ms).toISOString();
const NONE = {
  succeeded: 0,
  failed: 0,
  cancelled: 0,
  skipped: 0,
  live: 0,
  late: 0,
  started_at: null,
};
const span = (since: number, until: number, count: number, more: Partial<PastSpanOut> = {}) => ({
  since: at(since),
  until: at(until),
  count,
  at_least: false,
  ...NONE,
  succeeded: count,
  execution_id: "e1",
  ...more,
});
const laneOf = (past: PastSpanOut[], ahead: AheadSpanOut[] = []) =>
  jobLane({ job_id: "j1", job_name: "nightly", past, ahead });

describe("the visible time range", () => {
  it("lies on the grid of its steps, with now in it", () => {
    for (const range of [300_000, HOUR, 6 * HOUR, 24 * HOUR, 7 * 24 * HOUR, 14 * 24 * HOUR]) {
      const view = viewOf(NOW, range, NOW);
      expect(view.since % view.step).toBe(0);
      expect(view.until % view.step).toBe(0);
      expect((view.until - view.since) / view.step).toBeLessThanOrEqual(169);
      expect(view.since).toBeLessThan(NOW);
      expect(view.until).toBeGreaterThan(NOW);
    }
  });

  it("is clamped to the period that the server can return", () => {
    for (const center of [0, NOW - 60 * 24 * HOUR, NOW + 400 * 24 * HOUR]) {
      for (const range of [300_000, 28 * 24 * HOUR]) {
        const view = viewOf(center, range, NOW);
        expect(view.since).toBeGreaterThanOrEqual(NOW - MAX_PAST_MS);
        expect(view.until).toBeLessThanOrEqual(NOW + MAX_FUTURE_MS);
        expect(view.until).toBeGreaterThan(view.since);
      }
    }
  });

  it("covers the whole range before now", () => {
    expect(viewOf(NOW, 24 * HOUR, NOW).since).toBeLessThanOrEqual(NOW - 24 * HOUR);
  });

  it("has steps of whole minutes", () => {
    expect(stepOf(300_000)).toBe(60_000);
    expect(stepOf(28 * 24 * HOUR)).toBe(4 * HOUR);
  });
});

describe("the marks of a lane", () => {
  const place = (when: number) => (when - NOW) / 1_000;

  it("are points that link to the execution for single runs", () => {
    const [good, bad, ahead] = marksOf(
      laneOf(
        [span(NOW, NOW, 1), span(NOW + 9_000, NOW + 9_000, 1, { succeeded: 0, failed: 1 })],
        [{ since: at(NOW + 20_000), until: at(NOW + 20_000), count: 1 }],
      ),
      place,
    );
    expect(good).toMatchObject({
      x: 0,
      width: POINT_WIDTH,
      state: "succeeded",
      summary: "Succeeded",
    });
    expect(bad).toMatchObject({ x: 9, state: "failed", summary: "Failed", to: "/executions/e1" });
    expect(ahead).toMatchObject({
      x: 20,
      state: "ahead",
      summary: "Upcoming",
      to: "/jobs/j1",
    });
  });

  it("lead from the due time of a late run to its start", () => {
    const late = span(NOW, NOW, 1, { late: 1, started_at: at(NOW + 90_000) });
    expect(marksOf(laneOf([late]), place)).toMatchObject([
      { x: 0, startedX: 90, state: "late", summary: "Succeeded late", to: "/executions/e1" },
    ]);
  });

  it("are bands with their count where there are many", () => {
    const past = span(NOW, NOW + 100_000, 4_000, { succeeded: 3_000, failed: 1_000 });
    const ahead = { since: at(NOW + 100_000), until: at(NOW + 200_000), count: 4_320 };
    const [band, next] = marksOf(laneOf([past], [ahead]), place);
    expect(band).toMatchObject({
      x: 0,
      width: 99,
      state: "failed",
      failing: 0.25,
      summary: "1,000 failed, 3,000 succeeded",
    });
    const query = new URLSearchParams(band?.to.split("?")[1]);
    expect(Object.fromEntries(query)).toEqual({
      job: "nightly",
      since: past.since,
      until: past.until,
      state: "failed",
    });
    expect(next?.summary).toBe("4,320 upcoming runs");
  });

  it("link to the only failed execution of a group", () => {
    const [band] = marksOf(
      laneOf([span(NOW, NOW + 60_000, 60, { succeeded: 59, failed: 1 })]),
      place,
    );
    expect(band?.to).toBe("/executions/e1");
  });

  it("of a monitor lead to its page, and an unknown result is no success", () => {
    const ended = { ...span(NOW, NOW, 1), succeeded: 0, unknown: 1 };
    const down = [{ since: at(NOW), until: at(NOW + HOUR) }];
    const names = { monitor_id: "m1", monitor_name: "backup" };
    const lane = monitorLane({ ...names, past: [ended], ahead: [], down });
    expect(marksOf(lane, place)).toMatchObject([
      { state: "unknown", summary: "Result unknown", to: "/monitors/m1" },
    ]);
    expect(describeLane(lane)).toBe("1 run, 0 failed; down 1 time; 0 upcoming runs");
  });

  it("have a summary for screen readers", () => {
    const lane = laneOf(
      [span(NOW, NOW, 1), span(NOW, NOW, 2_000, { failed: 3, at_least: true })],
      [{ since: at(NOW), until: at(NOW), count: 1 }],
    );
    expect(describeLane(lane)).toBe("at least 2,001 runs, 3 failed; 1 upcoming run");
  });
});

describe("the name of a lane", () => {
  it("wraps at separators into at most two lines", () => {
    expect(wrapName("nightly", 12)).toEqual(["nightly"]);
    expect(wrapName("nightly-report-eu", 12)).toEqual(["nightly-", "report-eu"]);
    expect(wrapName("nightlyreporteu", 12)).toEqual(["nightlyrepor", "teu"]);
  });

  it("keeps its end, where similar names differ", () => {
    const start = "acme-billing-production-invoice-export";
    expect(wrapName(`${start}-eu-west-1`, 20)).toEqual([
      "acme-billing-produc…",
      "export-eu-west-1",
    ]);
    expect(wrapName(`${start}-eu-west-2`, 20)).toEqual([
      "acme-billing-produc…",
      "export-eu-west-2",
    ]);
    expect(wrapName("x".repeat(100), 20).map((line) => line.length)).toEqual([20, 20]);
  });
});

describe("the lanes", () => {
  it("have the order of the report, and end with those in which nothing was due", () => {
    const job = (id: string, position?: number) => ({
      job_id: id,
      job_name: id,
      report: position === undefined ? undefined : { position },
    });
    const found = {
      items: [job("z", 0), job("y", 3), job("a")],
      one_off: [{ report: { name: "one-off jobs", position: 2 } }],
      monitors: [{ monitor_name: "m", past: [], report: { position: 1 } }],
    } as unknown as LanesOut;
    const lanes = lanesOf(found, [{ id: "y", updated_at: at(NOW) }]);
    expect(lanes.map(({ name }) => name)).toEqual(["z", "m", "one-off jobs", "y", "a"]);
    expect(lanes[3]?.down).toEqual([{ since: at(NOW), until: null }]);
  });
});
