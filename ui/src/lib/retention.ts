/** Describes a job's own retention settings; empty if it has none. */
export function describeRetention(job: { retention?: string; success_retention?: string }): string {
  const { retention, success_retention: successes } = job;
  if (retention && successes) return `Runs ${retention}, successes ${successes}`;
  if (retention) return `Runs ${retention}`;
  return successes ? `Successes ${successes}` : "";
}
