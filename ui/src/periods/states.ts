import type { JobPeriodOut } from "../api/schema";
import { toWallTime } from "../lib/time";

export type PeriodStatus = JobPeriodOut["status"] | "waiting";

/** The status to display. The API counts a period that waits for a parent as in progress. */
export function shownStatus({ status, reason }: JobPeriodOut): PeriodStatus {
  const waits = reason === "waiting" || reason === "blocked" || reason === "not_started";
  return status === "in_progress" && waits ? "waiting" : status;
}

/** In the order of the legend. */
export const STATUSES: Record<PeriodStatus, string> = {
  done: "Done",
  in_progress: "In progress",
  waiting: "Waiting",
  not_done: "Not done",
  check: "Check",
  skipped: "Skipped",
};

export const CHECK_HELP =
  "“Check” means that Tocsin cannot know whether the work was done, or is still wanted.";

/** Whether a period will not get done unless a person repairs or marks something. */
export function needsAttention({ status, reason }: JobPeriodOut): boolean {
  return status === "not_done" || status === "check" || reason === "blocked";
}

/** Why a period has its status, with a warning if its repair could repeat work. */
export function describePeriod(period: JobPeriodOut): string {
  if (!period.extra || !needsAttention(period)) return period.description;
  return `${period.description} This run was in addition to the scheduled ones, so repairing it may do that work twice.`;
}

/** Whether a period has neither succeeded nor a call in progress. */
export function canMark(period: JobPeriodOut): boolean {
  const isRunning = period.executions.some((run) => run.state === "claimed");
  return !isRunning && (period.status !== "done" || period.mark !== null);
}

/** Whether to offer a run for a period's time. One that is running now would be done twice. */
export function canRunPeriod(period: JobPeriodOut): boolean {
  return period.trigger_id === null && !period.custom && canMark(period);
}

/** A period's time with the date that it sends. It names its zone, which may not be the page's. */
export function formatPeriodOf({ fire_time, former_timezone }: JobPeriodOut, zone: string): string {
  const own = former_timezone ?? zone;
  return `${formatPeriod(fire_time, own)} ${own}`;
}

/** A scheduled time in the job's zone, with seconds only if it has any. */
export function formatPeriod(instant: string, zone: string): string {
  return toWallTime(Date.parse(instant), zone)
    .replace("T", " ")
    .replace(/(:\d\d):00$/, "$1");
}
