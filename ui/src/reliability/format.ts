import type { ReliabilityChange, ReliabilityRow } from "../api/schema";
import { DAY, formatDay, formatDuration, formatMillis } from "../lib/time";

export type Metric = keyof ReliabilityChange;

export const METRICS: Record<Metric, string> = {
  success_rate: "Success rate",
  on_time_rate: "On-time rate",
  uptime: "Uptime",
  incidents: "Incidents",
  time_to_acknowledge_ms: "Time to acknowledge",
  time_to_recover_ms: "Time to recover",
  mean_duration_ms: "Mean duration",
};

export const RATES = ["success_rate", "on_time_rate", "uptime"] as const;
const isRate = (metric: Metric) => RATES.some((other) => other === metric);

/** Rounded down, so that `100%` means no failure at all. */
export function formatRate(rate: number): string {
  return `${basisPoints(rate) / 100}%`;
}

function basisPoints(rate: number): number {
  return Math.floor(rate * 10_000 + 1e-9);
}

export function formatMetric(metric: Metric, value: number | null | undefined): string {
  if (value === null || value === undefined) return "–";
  if (isRate(metric)) return formatRate(value);
  if (metric === "incidents") return value.toLocaleString("en");
  return metric === "mean_duration_ms" ? formatMillis(value) : formatDuration(value);
}

/** A change with its sign, such as `−0.42 pp`; `null` if it is unknown or too small to show. */
export function formatChange(
  metric: Metric,
  current: number | null | undefined,
  previous: number | null | undefined,
): { text: string; tone: "good" | "bad" } | null {
  if (typeof current !== "number" || typeof previous !== "number") return null;
  // Subtract the rates as they are shown, so that the three numbers agree.
  const change = isRate(metric) ? basisPoints(current) - basisPoints(previous) : current - previous;
  if (Math.abs(change) < (metric.startsWith("time_to") ? 1_000 : 1)) return null;
  const size = Math.abs(change);
  const text = isRate(metric) ? `${(size / 100).toFixed(2)} pp` : formatMetric(metric, size);
  const rose = change > 0;
  return { text: `${rose ? "+" : "−"}${text}`, tone: rose === isRate(metric) ? "good" : "bad" };
}

export function rowName(row: ReliabilityRow): string {
  return row.name || "No tag";
}

/** `2026-11-27`, the UTC date. */
export function isoDate(at: number): string {
  return new Date(at).toISOString().slice(0, 10);
}

export function addDays(date: string, days: number): string {
  return isoDate(Date.parse(date) + days * DAY);
}

/** `27 Nov`. */
export function shortDate(date: string): string {
  return formatDay(Date.parse(date), "UTC").replace(/^\w+ /, "");
}

/** `1 Nov – 30 Nov 2026`. */
export function formatPeriod({ from, to }: { from: string; to: string }): string {
  const [first, last] = [from.slice(0, 4), to.slice(0, 4)];
  return `${shortDate(from)}${first === last ? "" : ` ${first}`} – ${shortDate(to)} ${last}`;
}

/** The current month and the 13 before it, newest first. */
export function recentMonths(now: number): string[] {
  const today = new Date(now);
  return Array.from({ length: 14 }, (_, back) =>
    isoDate(Date.UTC(today.getUTCFullYear(), today.getUTCMonth() - back)).slice(0, 7),
  );
}

/** `November 2026`; other text is returned as it is. */
export function monthName(month: string): string {
  const at = /^\d{4}-\d\d$/.test(month) ? Date.parse(month) : Number.NaN;
  if (Number.isNaN(at)) return month;
  return new Date(at).toLocaleString("en", { month: "long", year: "numeric", timeZone: "UTC" });
}
