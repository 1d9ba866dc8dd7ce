import type { ExecutionOut } from "../api/schema";

type Run = Pick<ExecutionOut, "fire_time" | "original_fire_time">;

/** The period that a run is for. The `fire_time` of a retry or backfill is when it was requested. */
export function periodOf(run: Run): string {
  return run.original_fire_time ?? run.fire_time;
}

/** A run's parameters, such as `region=eu, full=yes`. */
export function formatParams({ params }: { params?: Record<string, string> | null }): string {
  return Object.entries(params ?? {})
    .map(([name, value]) => `${name}=${value}`)
    .join(", ");
}

/** What keeps a run from starting, such as `the pool reports`; `null` if nothing is known to. */
export function obstacleOf(run: ExecutionOut): string | null {
  if (run.pool_wait) return `the pool ${run.pool_wait.pool}: ${run.pool_wait.description}`;
  if (run.queued) return "an earlier run to end";
  return awaitedRunner(run);
}

/** The runner that has not taken a run yet: by its name, if the run is limited to some. */
export function awaitedRunner({ latest_attempt, runners, bound_runners }: ExecutionOut) {
  const any = latest_attempt?.waiting_for ?? null;
  const names = runners ?? bound_runners;
  if (!(any && names)) return any;
  return `the ${names.length > 1 ? "runners" : "runner"} ${names.join(", ")}`;
}

/** Whether a run has failed before it started on the one host to which its chain bound it. */
export function lackedItsHost({ state, bound_runners, attempts }: ExecutionOut): boolean {
  const hasStarted = attempts.some((attempt) => attempt.started !== false);
  return state === "failed" && bound_runners?.length === 1 && !hasStarted;
}
