import type { WorkSummaryOut } from "../api/schema";

export type RunMode = "repair" | "latest" | "now" | "repeat" | "chain" | "date" | "range";

/** What Run preselects for a scheduled job. If a person has to check first, that is nothing. */
export function defaultMode({ latest, lacks_parent }: WorkSummaryOut): RunMode | null {
  if (latest?.status === "check") return null;
  if (lacks_parent) return "repair";
  return latest?.status === "not_done" ? "latest" : "now";
}
