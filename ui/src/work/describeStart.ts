import type { QueryClient } from "@tanstack/react-query";
import { executionQuery } from "../api/queries";
import type { ExecutionOut, JobOut } from "../api/schema";
import { withoutAdvice } from "../lib/advice";
import { formatParams, obstacleOf } from "../lib/runs";

const MAX_POLLS = 8;
const POLL_INTERVAL_MS = 200;

/**
 * Says what became of a run that was just requested, such as `started`. Every new run waits for a
 * moment, and one that fails often does so at once, so this watches it briefly.
 */
export async function describeStart(client: QueryClient, job: JobOut, created: ExecutionOut) {
  if (created.next_attempt) return "has a run that is being retried";
  let run = created;
  for (let polls = 0; polls < MAX_POLLS && !(run.finished_at || run.error_kind); polls++) {
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
    // The run exists, so a failed request is no reason to report a failure.
    run = await client.fetchQuery({ ...executionQuery(run.id), staleTime: 0 }).catch(() => run);
  }
  if (run.state === "skipped") return `was skipped: ${run.reason_text}`;
  if (run.error_kind) {
    const cause = withoutAdvice(run.latest_attempt?.cause ?? run.error ?? "");
    const values = run.params ? ` with ${formatParams(run)}` : "";
    return `failed${values}${run.finished_at ? "" : ", and will be retried"}: ${cause}`;
  }
  if (hasStarted(job, run)) return "started";
  if (run.finished_at) return "ended before it started";
  const obstacle = obstacleOf(run);
  return obstacle ? `is waiting for ${obstacle}` : "is waiting to start";
}

function hasStarted(job: JobOut, { state, attempts, latest_attempt }: ExecutionOut): boolean {
  if (attempts.some((attempt) => attempt.started !== false)) return true;
  if (state !== "claimed") return false;
  // A node claims a command before it offers it to the runners.
  return latest_attempt ? !latest_attempt.waiting_for : !job.target.runner;
}
