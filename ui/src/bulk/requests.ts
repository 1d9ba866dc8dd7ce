import { api, RETRY_429, requestContext, unwrap } from "../api/client";
import { messageOf } from "../api/problem";
import type { JobListPauseIn, ListedJobOut } from "../api/schema";
import { randomUuid } from "../lib/uuid";
import type { BulkKind } from "../plan/reading";

export type ListAction = "pause" | "resume" | "delete";
export type ListFields = Omit<JobListPauseIn, "jobs">;

/** What became, or would become, of one job or monitor. */
export interface Outcome {
  ref: string;
  /** Its present name, which may have changed since it was selected. */
  name?: string;
  /** Why it is left alone; `null` if it is not. */
  reason: string | null;
  /** False if it is left alone because it is in the wanted state already. */
  isRefused?: boolean;
  needsForce?: boolean;
  owesTimes?: boolean;
  pausedRuns?: ListedJobOut["paused_runs"];
  /** Its present pause, in the dry run of a resume. */
  pause?: ListedJobOut["pause"];
}

const BATCH = 500;
const CONCURRENT_RUNS = 6;
const AS_WANTED = { pause: "paused already", resume: "not paused", delete: "deleted already" };

/**
 * Pauses, resumes or deletes jobs or monitors by id or name. A batch that fails becomes the reason
 * of its entries, because the earlier batches have been changed. Only a dry run throws.
 */
export async function changeList(
  kind: BulkKind,
  action: ListAction,
  refs: readonly string[],
  fields: ListFields,
  dryRun = false,
): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  for (let start = 0; start < refs.length; start += BATCH) {
    const part = refs.slice(start, start + BATCH);
    const options = { ...RETRY_429, params: { query: dryRun ? { dry_run: true } : {} } };
    try {
      const { items } = await (kind === "job"
        ? unwrap(
            api.POST(`/api/v1/jobs:${action}`, { ...options, body: { ...fields, jobs: part } }),
          )
        : unwrap(
            api.POST(`/api/v1/monitors:${action}`, {
              ...options,
              body: { ...fields, monitors: part },
            }),
          ));
      for (const item of items) outcomes.push(readOutcome(item, action, dryRun));
    } catch (error) {
      if (dryRun) throw error;
      const refusal = { reason: messageOf(error), isRefused: true };
      return [...outcomes, ...refs.slice(start).map((ref) => ({ ref, ...refusal }))];
    }
  }
  return outcomes;
}

function readOutcome(
  item: ListedJobOut & { monitor?: { name: string } },
  action: ListAction,
  dryRun: boolean,
): Outcome {
  const { ref, problem, changed, pause, warnings = [] } = item;
  if (problem) {
    const reason = problem.status === 404 ? "no longer exists" : problem.detail;
    return { ref, reason, pause, isRefused: true, needsForce: problem.code === "needs_force" };
  }
  const name = (item.job ?? item.monitor)?.name;
  const subject = `${item.job ? "job" : "monitor"} ${name}`;
  for (const warning of dryRun ? [] : warnings) requestContext.onWarning(`${subject}: ${warning}`);
  return {
    ref,
    name,
    pause,
    reason: changed ? null : AS_WANTED[action],
    owesTimes: item.owes_times,
    pausedRuns: item.paused_runs,
  };
}

/** Triggers jobs. Each run is a write, so this waits for the rate limit. */
export async function triggerEach(refs: readonly string[]): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  const queue = [...refs];
  async function work() {
    for (let ref = queue.shift(); ref; ref = queue.shift()) {
      const params = { path: { ref }, header: { "Idempotency-Key": randomUuid() } };
      try {
        await unwrap(api.POST("/api/v1/jobs/{ref}/trigger", { ...RETRY_429, params, body: {} }));
        outcomes.push({ ref, reason: null });
      } catch (error) {
        outcomes.push({ ref, reason: messageOf(error), isRefused: true });
      }
    }
  }
  await Promise.all(Array.from({ length: CONCURRENT_RUNS }, work));
  return outcomes;
}
