import type { ReportEventOut, ReportRowOut } from "../api/schema";
import { formatBandTimes } from "./bands";
import { clockTime, compactTime, dateOf, formatDuration } from "./time";

const COLUMNS = [
  { key: "due", heading: "Due", tone: "", always: true },
  { key: "done", heading: "Done", tone: "", always: true },
  { key: "late", heading: "Late", tone: "tone-warn", always: true },
  { key: "not_done", heading: "Not done", tone: "tone-bad", always: true },
  { key: "check", heading: "Check", tone: "tone-warn", always: false },
  { key: "skipped", heading: "Skipped", tone: "", always: false },
  { key: "in_progress", heading: "In progress", tone: "", always: true },
] as const;

export type Column = (typeof COLUMNS)[number];

/** The report's columns. The rarer ones appear only if a row needs them. */
export function columnsOf(rows: readonly (ReportRowOut | undefined)[]): Column[] {
  return COLUMNS.filter(({ key, always }) => always || rows.some((row) => row?.[key]));
}

export function formatCount(row: ReportRowOut, { key }: Column): string {
  return `${row[key].toLocaleString("en")}${row.at_least && row[key] ? "+" : ""}`;
}

/** A row's most frequent reason: `Sat 03:00, started 05:44, outage`. */
export function describeWhy(row: ReportRowOut, zone: string, now: number): string {
  const { why } = row;
  const parts = [];
  if (why) {
    const due = Date.parse(why.fire_time);
    const first = compactTime(due, zone, now);
    parts.push(why.periods === 1 ? first : `${why.periods.toLocaleString("en")} from ${first}`);
    if (why.started_at) {
      const at = Date.parse(why.started_at);
      const isSameDay = dateOf(at, zone) === dateOf(due, zone);
      parts.push(`started ${isSameDay ? clockTime(at, zone, false) : compactTime(at, zone, now)}`);
    }
    if (row.kind === "one_off_jobs") parts.push(why.name);
    if (!(why.started_at && why.reason === "late")) parts.push(why.text);
  }
  if (row.down_ms)
    parts.push(`down for ${formatDuration(Math.ceil(row.down_ms / 60_000) * 60_000)}`);
  return parts.join(", ");
}

/** An outage or pause with its effect: `Tocsin was down Sat 02:40 to 05:42: 8 runs not done`. */
export function describeEvent(event: ReportEventOut, zone: string, now: number): string {
  const when = formatBandTimes(event, zone, now);
  const by = event.by_rule ? " by an alert rule" : "";
  const what = {
    outage: `Tocsin was down ${when}`,
    restore: `Tocsin was restored, and has no record from ${when}`,
    pause: `Paused${by} ${when}${event.note ? ` (“${event.note}”)` : ""}, ${event.names}`,
  }[event.kind];
  return `${what}: ${event.effect || "no run was affected"}`;
}
