import { serverTime } from "../lib/clock";
import { DAY } from "../lib/time";

/** A chart of fewer runs says no more than their list. */
export const RUNS_FOR_A_CHART = 5;

/** Whether a chart by day would show something. Daily totals outlive the runs that they count. */
export function hasDaysToShow({ created_at }: { created_at: string }, runs: number): boolean {
  return runs >= RUNS_FOR_A_CHART || serverTime.now() - Date.parse(created_at) > 7 * DAY;
}
