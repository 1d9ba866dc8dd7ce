import type { Health, MonitorOut, Trouble } from "../api/schema";
import type { Tone } from "../lib/labels";
import { capitalize } from "../lib/text";
import { compactTime, formatDuration } from "../lib/time";

export const HEALTHS: readonly Health[] = ["down", "unknown", "late", "new", "paused", "up"];

/** The label and tone of a health. An unknown health is shown verbatim. */
export function healthDisplay(health: string): { label: string; tone: Tone } {
  const known: Record<Health, { label: string; tone: Tone }> = {
    down: { label: "Down", tone: "bad" },
    late: { label: "Late", tone: "warn" },
    unknown: { label: "Unknown", tone: "warn" },
    new: { label: "New", tone: "busy" },
    paused: { label: "Paused", tone: "quiet" },
    up: { label: "Up", tone: "good" },
  };
  return known[health as Health] ?? { label: capitalize(health), tone: "quiet" };
}

type HealthFields = Pick<
  MonitorOut,
  | "health"
  | "since"
  | "reason"
  | "failures_in_a_row"
  | "due_at"
  | "deadline_at"
  | "paused_until"
  | "last_report_at"
> &
  Partial<Pick<MonitorOut, "condition" | "entry" | "error" | "no_result" | "runs">>;

/** Describes a monitor's health, such as `Up since Thu 01:30`. */
export function describeHealth(monitor: HealthFields, zone: string, now: number): string {
  const when = (at: string | null) => compactTime(Date.parse(at ?? monitor.since), zone, now);
  const since = when(monitor.since);
  const { deadline_at: deadline } = monitor;
  const known: Record<Health, () => string> = {
    down: () => {
      const down = describeDown(monitor, when);
      const isOverdue = deadline && Date.parse(deadline) < now && !monitor.runs?.length;
      return monitor.reason === "failed" && isOverdue
        ? `Missed every run since ${when(monitor.due_at)}; before that, f${down.slice(1)}`
        : down;
    },
    late: () =>
      `Late: expected ${when(monitor.due_at)}, ${deadline ? `down at ${when(deadline)} without a report` : "no report yet"}`,
    unknown: () =>
      monitor.reason === "silent"
        ? `No report after outage, ${since}: it may have been lost while Tocsin was down`
        : `Unknown since ${since}: ${monitor.no_result?.split(":")[0] ?? "waiting for the next report"}`,
    new: () => {
      if (monitor.entry && monitor.last_report_at) return "Waiting for the first result";
      return deadline && Date.parse(deadline) < now
        ? `Never reported, expected by ${when(deadline)}`
        : `Waiting for the first report${deadline ? `, due by ${when(deadline)}` : ""}`;
    },
    paused: () => {
      const entry = monitor.entry?.status ?? "enabled";
      const pause =
        entry !== "enabled"
          ? `Paused since ${since}: ${entry} in its scheduler`
          : monitor.paused_until
            ? `Paused until ${when(monitor.paused_until)}`
            : `Paused since ${since}`;
      return [pause, monitor.condition?.summary].filter(Boolean).join(" · ");
    },
    up: () => {
      const failures = monitor.failures_in_a_row;
      if (failures === 0) return `Up since ${since}`;
      return `The last ${failures > 1 ? `${failures} runs` : "run"} failed, too few for an alert`;
    },
  };
  return known[monitor.health as Health]?.() ?? `${capitalize(monitor.health)} since ${since}`;
}

/** What the row and the page of a monitor without a schedule say. It is no warning. */
export const MISSES_UNNOTICED = "A missed run cannot be noticed";

/** Whether an overrun's error says that its time limit was only learned from earlier runs. */
export function isLongerThanUsual(error: string | null | undefined): boolean {
  return error?.startsWith("The run is taking longer than usual") ?? false;
}

function describeDown(monitor: HealthFields, when: (at: string | null) => string): string {
  const since = when(monitor.since);
  const failures = monitor.failures_in_a_row;
  const known: Partial<Record<Trouble, string>> = {
    failed: failures > 1 ? `Failing since ${since}, ${failures} in a row` : `Failed ${since}`,
    // A later start has advanced `due_at`, so it no longer names the missed run.
    missed:
      Date.parse(monitor.last_report_at ?? "") > Date.parse(monitor.since)
        ? `Down since ${since}: missed a run`
        : `Missed the run due ${when(monitor.due_at)}`,
    overrun: `${isLongerThanUsual(monitor.error) ? "Longer than usual" : "Running too long"} since ${since}`,
    stale: `Heartbeat overdue since ${since}`,
  };
  return known[monitor.reason as Trouble] ?? `Down since ${since}`;
}

/** The reason for a change of health, for transitions that have no `detail`. */
export function describeTransition(health: string, reason: string | null): string {
  const known: Partial<Record<Trouble, string>> = {
    failed: "a run failed",
    missed: "a run was missed",
    overrun: "a run took too long",
    stale: "heartbeats stopped",
    never_reported: "never reported",
    silent: "no report after outage",
  };
  if (reason !== null) return known[reason as Trouble] ?? reason;
  return health === "up" ? "report received" : health === "late" ? "no report when due" : "";
}

/**
 * ` · for 38m`: the time between two changes of health. Empty if it is unknown: the server records
 * a report that is older than the previous change 1 ms after that change.
 */
export function durationSuffix(ms: number): string {
  return ms <= 1 ? "" : ` · for ${ms < 1_000 ? "under 1s" : formatDuration(ms)}`;
}
