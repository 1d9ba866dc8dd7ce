import type { ExecutionOut } from "../api/schema";
import { RelTime } from "./Time";

/** Why a run's last attempt failed, in one line. */
export function lastError(run: ExecutionOut): string {
  return run.latest_attempt?.cause ?? run.error ?? "";
}

/** Which attempt of a run is next, and when: `attempt 3 of 6 in 19s`. */
export function NextAttempt({ run }: { run: ExecutionOut }) {
  const next = run.next_attempt;
  if (!next) return null;
  return (
    <span className="nowrap">
      {next.label} {next.at ? <RelTime at={next.at} /> : "waits for its pool"}
    </span>
  );
}
