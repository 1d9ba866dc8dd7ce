import type { JobOut } from "../api/schema";
import { capitalize } from "../lib/text";
import { compactTime } from "../lib/time";

type HealthFields = Pick<
  JobOut,
  | "health"
  | "status"
  | "failing_since"
  | "failures_in_a_row"
  | "paused_until"
  | "last_execution"
  | "skipped_fire_at"
>;

/** Describes a job's health in the words of a monitor's, such as `Failed Thu 01:30`. */
export function describeJobHealth(job: HealthFields, zone: string, now: number): string {
  const when = (at: string) => compactTime(Date.parse(at), zone, now);
  const { health, failures_in_a_row: failures } = job;
  if (health?.since) {
    const since = when(health.since);
    const known: Record<string, string> = {
      failed: failures > 1 ? `Failing since ${since}, ${failures} in a row` : `Failed ${since}`,
      missed: `Missed the run due ${since}`,
      late: health.waits_for_parent ? `Due ${since}` : `Late: expected ${since}`,
      overrun: `Running too long since ${since}`,
      stale: `Heartbeat overdue since ${since}`,
      unproven: `No proven success since ${since}`,
      undone: `The work for ${since} is still not done`,
      degraded: "Too many runs fail",
    };
    const text = known[health.reason ?? ""] ?? `${capitalize(health.state)} since ${since}`;
    return health.missed_since
      ? `Missed every run since ${when(health.missed_since)}; before that, f${text.slice(1)}`
      : text;
  }
  if (job.status !== "active") {
    const until = job.paused_until ? ` until ${when(job.paused_until)}` : "";
    return `${capitalize(job.status)}${until}${job.failing_since ? "; the last run failed" : ""}`;
  }
  const { last_execution: last } = job;
  if (last?.state === "pending" && last.reason === "upstream") return "Waiting for its parents";
  if (job.skipped_fire_at) return `Skips the run due ${when(job.skipped_fire_at)}`;
  return health?.state === "new" ? "Waiting for the first result" : "";
}
