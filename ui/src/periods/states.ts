import type { JobPeriodOut, PeriodState } from "../api/schema";
import { toWallTime } from "../lib/time";

/** A period's state, except that a period whose parent needs attention is shown as blocked. */
export type ShownState = PeriodState | "blocked";

/** In the order of the legend. */
export const PERIOD_LABELS: Record<ShownState, string> = {
  done: "Done",
  in_progress: "In progress",
  blocked: "Blocked",
  open: "Needs repair",
  uncertain: "Uncertain",
  waived: "Waived",
  dropped: "Dropped",
  unknown: "Unknown",
};

type Outcome = Pick<JobPeriodOut, "state" | "reason">;

export function shownStateOf({ state, reason }: Outcome): ShownState {
  if (state === "in_progress" && reason === "blocked") return "blocked";
  return state in PERIOD_LABELS ? state : "unknown";
}

export function needsRepair(period: Outcome): boolean {
  return ["open", "blocked"].includes(shownStateOf(period));
}

/** Whether to offer a trigger for a period. One that is running now would be done twice. */
export function canRunPeriod(period: JobPeriodOut): boolean {
  const isScheduled = period.trigger_id === null && !period.custom;
  const isRunning = period.executions.some((run) => run.state === "claimed");
  return isScheduled && period.state !== "done" && !isRunning;
}

/** A scheduled time in the job's zone, with seconds only if it has any. */
export function formatPeriod(instant: string, zone: string): string {
  return toWallTime(Date.parse(instant), zone)
    .replace("T", " ")
    .replace(/(:\d\d):00$/, "$1");
}
