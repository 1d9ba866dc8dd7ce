/** The settings that few monitors need: field, label, meaning, default. */
export const TUNING = [
  ["early", "Early success", "Counts for a run this far ahead.", "a tenth, 5m at most"],
  ["clock_change_grace", "Clock changes", "More grace when clocks change.", "1h"],
  ["outage_after", "Outage of Tocsin", "A longer one excuses silence.", "30s"],
  ["outage_wait", "Wait after an outage", "At least, before anybody is told.", "5m"],
  ["reopen_within", "Reopen within", "Down again this soon is the same incident.", "10m"],
  ["reopen_quiet", "Quiet after reopening", "Between messages that it is down again.", "30m"],
  ["max_reports", "Reports kept", "The newest ones.", "1000"],
  ["retention", "History kept", "Reports and changes of health.", "as the server says, 30d"],
] as const;

export type Tuned = (typeof TUNING)[number][0];

/** A value for each of them. */
export function eachTuned<T>(of: (field: Tuned) => T): Record<Tuned, T> {
  return Object.fromEntries(TUNING.map(([field]) => [field, of(field)])) as Record<Tuned, T>;
}
