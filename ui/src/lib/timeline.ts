import type {
  AheadSpanOut,
  JobOut,
  LaneOut,
  LanesOut,
  MonitorLaneOut,
  PastSpanOut,
  ReportRowOut,
} from "../api/schema";
import { pagePath } from "./paths";
import { capitalize, count } from "./text";
import { DAY } from "./time";

const MINUTE = 60_000;
export const MAX_PAST_MS = 14 * DAY;
export const MAX_FUTURE_MS = 60 * DAY;
export const MIN_RANGE_MS = 5 * MINUTE;
export const MAX_RANGE_MS = MAX_PAST_MS;
export const DEFAULT_RANGE_MS = DAY;
/** The part of its range by which a view reaches beyond its center. */
export const AHEAD = 0.25;

export interface View {
  since: number;
  until: number;
  step: number;
}

/**
 * The visible time range: `range` milliseconds before `center`, and a little after it. It is
 * aligned to its step and clamped to the period that the server can return.
 */
export function viewOf(center: number, range: number, now: number): View {
  const before = Math.min(MAX_RANGE_MS, Math.max(MIN_RANGE_MS, range));
  const length = before * (1 + AHEAD);
  const step = stepOf(length);
  const earliest = Math.ceil((now - MAX_PAST_MS + MINUTE) / step) * step;
  const latest = Math.floor((now + MAX_FUTURE_MS - MINUTE) / step) * step;
  let since = Math.floor((center - before) / step) * step;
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

/** The runs of a job, a monitor, or the one-off jobs that share a tag. */
export interface Lane {
  kind: ReportRowOut["kind"];
  id: string;
  name: string;
  past: readonly (PastSpanOut & { unknown?: number })[];
  ahead: readonly AheadSpanOut[];
  /** When it was down. Of a job, only the present time is known, and that has no end. */
  down: readonly { since: string; until: string | null }[];
  /** Before this time, a job's successes or a monitor's reports may have been deleted. */
  keptSince?: string | undefined;
  /** Its row of the period report, unless nothing was due. */
  report?: ReportRowOut | undefined;
}

type DownJob = Pick<JobOut, "id" | "health" | "updated_at">;

export function jobLane(lane: LaneOut, job?: DownJob): Lane {
  const { job_id: id, job_name: name, past, ahead, successes_since: keptSince, report } = lane;
  const down = job ? [{ since: job.health?.since ?? job.updated_at, until: null }] : [];
  return { kind: "job", id, name, past, ahead, down, keptSince, report };
}

function oneOffLane({ past, report }: LanesOut["one_off"][number]): Lane {
  return {
    kind: report.kind,
    id: report.name,
    name: report.name,
    past,
    ahead: [],
    down: [],
    report,
  };
}

export function monitorLane(lane: MonitorLaneOut): Lane {
  const { monitor_id: id, monitor_name: name, ahead, down, reports_since: keptSince } = lane;
  const none = { at_least: false, cancelled: 0, live: 0, late: 0, started_at: null };
  const past = lane.past.map((span) => ({ ...span, ...none, execution_id: null }));
  return { kind: "monitor", id, name, past, ahead, down, keptSince, report: lane.report };
}

/** The page of a lane's job or monitor; for one-off jobs, the list of runs. */
export function lanePath({ kind, id }: Lane): string {
  return kind === "one_off_jobs" ? "/executions" : pagePath({ kind, id });
}

export function hasTrouble(lane: Lane): boolean {
  return lane.down.length > 0 || Boolean(lane.report?.not_done || lane.report?.listed);
}

/** All lanes in the order of the report, and then by name those in which nothing was due. */
export function lanesOf(found: LanesOut, down: readonly DownJob[]): Lane[] {
  const downById = new Map(down.map((job) => [job.id, job]));
  const position = (lane: Lane) => lane.report?.position ?? Number.MAX_SAFE_INTEGER;
  return [
    ...found.items.map((lane) => jobLane(lane, downById.get(lane.job_id))),
    ...found.one_off.map(oneOffLane),
    ...found.monitors.map(monitorLane),
  ].sort((a, b) => position(a) - position(b) || a.name.localeCompare(b.name, "en"));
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
  /** Where a single late run started, in pixels from the left. */
  startedX?: number | undefined;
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
  ["late", "succeeded late"],
  ["succeeded", "succeeded"],
] as const;

/** The marks of a lane: a point for each single run, and a bar for each dense group of runs. */
export function marksOf(lane: Lane, xAt: (at: number) => number): Mark[] {
  const past = lane.past.map((counted) => {
    const span = { unknown: 0, ...counted, succeeded: counted.succeeded - counted.late };
    const found = STATES.filter(([state]) => span[state] > 0);
    const parts = found.map(([state, word]) => `${span[state].toLocaleString("en")} ${word}`);
    const [worst] = found[0] ?? ["live"];
    const isNamed = span.count === 1 || (span[worst] === 1 && worst !== "late");
    const single = span.execution_id && isNamed;
    return {
      ...layoutSpan(span, xAt),
      state: worst,
      atLeast: span.at_least,
      failing: span.failed / span.count,
      good: counted.succeeded / span.count,
      startedX: span.started_at ? xAt(Date.parse(span.started_at)) : undefined,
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
    to: lanePath(lane),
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
  if (lane.kind === "monitor") return lanePath(lane);
  const query = new URLSearchParams(lane.kind === "job" ? { job: lane.name } : {});
  query.set("since", span.since);
  query.set("until", span.until);
  if (!["succeeded", "late", "live"].includes(worst)) query.set("state", worst);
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
