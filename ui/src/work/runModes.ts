import type { ExecutionOut, JobOut, WorkSummaryOut } from "../api/schema";

export type RunMode = "repair" | "latest" | "now" | "repeat" | "chain" | "date" | "range";

/** What Run preselects for a scheduled job. If a person has to check first, that is nothing. */
export function defaultMode({ latest, lacks_parent }: WorkSummaryOut): RunMode | null {
  if (latest?.status === "check") return null;
  if (lacks_parent) return "repair";
  return latest?.status === "not_done" ? "latest" : "now";
}

/** The id of a job's latest rolling run, if that has left work undone and no other run is `viewed`. */
export function findStoppedRollout(
  { target, last_execution: last }: JobOut,
  { undone }: WorkSummaryOut,
  viewed: ExecutionOut | undefined,
): string | null {
  const hasStopped = target.at_once && last?.state === "failed" && undone > 0;
  return hasStopped && (viewed ?? last).id === last.id ? last.id : null;
}
