import type {
  AheadSpanOut,
  JobOut,
  LaneOut,
  LanesOut,
  MonitorLaneOut,
  PastSpanOut,
} from "../api/schema";
import { pagePath } from "./paths";
import { capitalize, count } from "./text";
import { DAY } from "./time";

const MINUTE = 60_000;
export const MAX_PAST_MS = 14 * DAY;
export const MAX_FUTURE_MS = 60 * DAY;
export const MIN_RANGE_MS = 5 * MINUTE;
export const MAX_RANGE_MS = 28 * DAY;

export interface View {
  since: number;
  until: number;
  step: number;
}

/**
 * The visible time range: `range` milliseconds, two thirds of them before `center`. It is aligned
 * to its step and clamped to the period that the server can return.
 */
export function viewOf(center: number, range: number, now: number): View {
  const length = Math.min(MAX_RANGE_MS, Math.max(MIN_RANGE_MS, range));
  const step = stepOf(length);
  const earliest = Math.ceil((now - MAX_PAST_MS + MINUTE) / step) * step;
  const latest = Math.floor((now + MAX_FUTURE_MS - MINUTE) / step) * step;
  let since = Math.floor((center - (length * 2) / 3) / step) * step;
  since = Math.min(Math.max(since, earliest), latest - step);
  const until = Math.min(since + Math.ceil(length / step) * step, latest);
  return { since, until, step };
}

/** The smallest step that divides `length` into at most 168 buckets. */
export function stepOf(length: number): number {
  const minutes = [1, 2, 5, 10, 15, 30, 60, 120, 180, 240, 360, 720, 1_440];
  const found = minutes.find((step) => length / (step * MINUTE) <= 168);
  return (found ?? 1_440) * MINUTE;
}

/** The runs of a job or a monitor. */
export interface Lane {
  kind: "job" | "monitor";
  id: string;
  name: string;
  past: readonly (PastSpanOut & { unknown?: number })[];
  ahead: readonly AheadSpanOut[];
  /** When it was down. Of a job, only the present time is known, and that has no end. */
  down: readonly { since: string; until: string | null }[];
  /** Before this time, a job's successes or a monitor's reports may have been deleted. */
  keptSince: string | undefined;
}

type JobLaneOut = LaneOut & { downSince?: string };

/** The server's lanes, in which a job that is down has the time since when. */
export interface Lanes extends LanesOut {
  items: JobLaneOut[];
}

export function jobLane(lane: JobLaneOut): Lane {
  const { job_id: id, job_name: name, past, ahead, successes_since: keptSince } = lane;
  const down = lane.downSince ? [{ since: lane.downSince, until: null }] : [];
  return { kind: "job", id, name, past, ahead, down, keptSince };
}

/**
 * Gives each job that is down a lane, because the server lists only jobs with runs in the range.
 * `beyondLimit` has lanes that the server counted in its total, but may have left out of `lanes`.
 */
export function withDownJobs(
  lanes: LanesOut,
  down: readonly Pick<JobOut, "id" | "name" | "health" | "updated_at">[],
  beyondLimit: readonly LaneOut[],
): Lanes {
  const items = new Map<string, JobLaneOut>(lanes.items.map((lane) => [lane.job_id, lane]));
  let total = lanes.total;
  for (const job of down) {
    const counted = items.get(job.id) ?? beyondLimit.find((lane) => lane.job_id === job.id);
    if (!counted) total += 1;
    const lane = counted ?? { job_id: job.id, job_name: job.name, past: [], ahead: [] };
    items.set(job.id, { ...lane, downSince: job.health?.since ?? job.updated_at });
  }
  return { ...lanes, items: [...items.values()], total };
}

export function monitorLane(lane: MonitorLaneOut): Lane {
  const { monitor_id: id, monitor_name: name, ahead, down, reports_since: keptSince } = lane;
  const none = { at_least: false, cancelled: 0, live: 0, execution_id: null };
  const past = lane.past.map((span) => ({ ...span, ...none }));
  return { kind: "monitor", id, name, past, ahead, down, keptSince };
}

export function hasTrouble(lane: Lane): boolean {
  return lane.down.length > 0 || lane.past.some((span) => span.failed > 0);
}

/** The lanes of jobs and monitors together: those with trouble first, and then by name. */
export function lanesOf({ items, monitors }: Lanes): Lane[] {
  return [...items.map(jobLane), ...monitors.map(monitorLane)].sort(
    (a, b) => Number(hasTrouble(b)) - Number(hasTrouble(a)) || a.name.localeCompare(b.name, "en"),
  );
}

export interface Mark {
  /** Pixels from the left. */
  x: number;
  width: number;
  /** The most severe state among its runs, or `ahead` for upcoming runs. */
  state: string;
  count: number;
  /** Whether `count` is only a lower bound. */
  atLeast: boolean;
  /** The fractions of its runs that failed and that succeeded. */
  failing: number;
  good: number;
  /** A summary for display, such as `1 failed, 59 succeeded`. */
  summary: string;
  since: number;
  until: number;
  /** The route that a click opens. */
  to: string;
}

/** The width of a single run's mark, in pixels. */
export const POINT_WIDTH = 3;

const STATES = [
  ["failed", "failed"],
  ["skipped", "skipped"],
  ["cancelled", "cancelled"],
  ["unknown", "result unknown"],
  ["live", "running or waiting"],
  ["succeeded", "succeeded"],
] as const;

/** The marks of a lane: a point for each single run, and a bar for each dense group of runs. */
export function marksOf(lane: Lane, xAt: (at: number) => number): Mark[] {
  const past = lane.past.map((counted) => {
    const span = { unknown: 0, ...counted };
    const found = STATES.filter(([state]) => span[state] > 0);
    const parts = found.map(([state, word]) => `${span[state].toLocaleString("en")} ${word}`);
    const [worst] = found[0] ?? ["live"];
    const single = span.execution_id && (span.count === 1 || span[worst] === 1);
    return {
      ...layoutSpan(span, xAt),
      state: worst,
      atLeast: span.at_least,
      failing: span.failed / span.count,
      good: span.succeeded / span.count,
      summary: span.count === 1 ? capitalize(found[0]?.[1] ?? "") : parts.join(", "),
      to: single ? `/executions/${span.execution_id}` : historyRoute(lane, span, worst),
    };
  });
  const ahead = lane.ahead.map((span) => ({
    ...layoutSpan(span, xAt),
    state: "ahead",
    atLeast: false,
    failing: 0,
    good: 0,
    summary: span.count === 1 ? "Upcoming" : `${count(span.count, "upcoming run")}`,
    to: pagePath(lane),
  }));
  return [...past, ...ahead];
}

function layoutSpan(span: AheadSpanOut, xAt: (at: number) => number) {
  const [since, until] = [Date.parse(span.since), Date.parse(span.until)];
  const x = xAt(since);
  const width = span.count === 1 ? POINT_WIDTH : Math.max(POINT_WIDTH, xAt(until) - x - 1);
  return { x, width, since, until, count: span.count };
}

/** The route that lists a span's executions, filtered to the worst state if any did not succeed. */
function historyRoute(lane: Lane, span: PastSpanOut, worst: string): string {
  if (lane.kind === "monitor") return pagePath(lane);
  const query = new URLSearchParams({ job: lane.name, since: span.since, until: span.until });
  if (worst !== "succeeded" && worst !== "live") query.set("state", worst);
  return `/executions?${query}`;
}

/** A lane's label for screen readers: the numbers of past, failed and upcoming runs. */
export function describeLane(lane: Lane): string {
  const sum = (spans: readonly { count: number }[]) =>
    spans.reduce((total, span) => total + span.count, 0);
  const failed = lane.past.reduce((total, span) => total + span.failed, 0);
  const prefix = lane.past.some((span) => span.at_least) ? "at least " : "";
  return (
    `${prefix}${count(sum(lane.past), "run")}, ` +
    `${failed.toLocaleString("en")} failed; ` +
    (lane.down.length > 0 ? `down ${count(lane.down.length, "time")}; ` : "") +
    `${count(sum(lane.ahead), "upcoming run")}`
  );
}

/**
 * Wraps a name into at most two lines of limited length. A longer name is truncated in the middle,
 * because similar names usually differ at the end.
 */
export function wrapName(name: string, maxLength: number): string[] {
  if (name.length <= maxLength) return [name];
  const breaks = [...name.matchAll(/[-_.]/g)].map((found) => found.index + 1);
  const fits = breaks.filter((at) => at <= maxLength && name.length - at <= maxLength).at(-1);
  if (fits !== undefined) return [name.slice(0, fits), name.slice(fits)];
  if (name.length <= 2 * maxLength) return [name.slice(0, maxLength), name.slice(maxLength)];
  const end = breaks.find(
    (at) => name.length - at <= maxLength && name.length - at > maxLength / 2,
  );
  return [`${name.slice(0, maxLength - 1)}…`, name.slice(end ?? name.length - maxLength)];
}
