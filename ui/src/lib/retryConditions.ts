export const SERVER_DEFAULT = ["connection", "dns", "timeout", "408", "425", "429", "5xx"];

/** A proxy reports its own timeout as 504 or 524, while the application goes on working. */
const TIMEOUTS = ["timeout", "504", "524"];
export const OTHER_SERVER_ERRORS = "500-503";

/** The conditions of `retry.on`, except those that a slow target meets. */
export function withoutTimeouts(on: readonly string[] | null): string[] {
  return (on ?? SERVER_DEFAULT)
    .filter((condition) => !TIMEOUTS.includes(condition))
    .map((condition) => (condition === "5xx" ? OTHER_SERVER_ERRORS : condition));
}
