import { errorKindLabel } from "./labels";

const SERVER_ERRORS = Array.from({ length: 100 }, (_, index) => 500 + index);
const MAX_EXCEPTIONS = 3;

/** The conditions of `retry.on` in words. */
export function describeConditions(on: readonly string[]): string {
  const isStatus = (condition: string) => /^\d/.test(condition);
  const kinds = on.filter((condition) => !isStatus(condition)).map(conditionLabel);
  const statuses = joinServerErrors(on.filter(isStatus)).join(", ");
  return [...kinds, ...(statuses ? [`status ${statuses}`] : [])].join(", ");
}

function conditionLabel(condition: string): string {
  if (condition === "command_timeout") return "command timed out";
  return errorKindLabel(condition === "exit_status" ? "exit" : condition);
}

/** Replaces ranges that have nearly all server errors with the few that they leave out. */
function joinServerErrors(statuses: string[]): string[] {
  const ranges = statuses.filter((status) => /^5\d\d/.test(status));
  const bounds = ranges.map((range) => range.split("-").map(Number) as [number, number?]);
  const missing = SERVER_ERRORS.filter(
    (status) => !bounds.some(([first, last = first]) => first <= status && status <= last),
  );
  if (missing.length === 0 || missing.length > MAX_EXCEPTIONS) return statuses;
  const others = statuses.filter((status) => !ranges.includes(status));
  return [...others, `5xx except ${new Intl.ListFormat("en-GB").format(missing.map(String))}`];
}
