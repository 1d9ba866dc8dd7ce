export type Placeholder = readonly [name: string, meaning: string];

/** The most useful first. docs/usage/placeholders.md has their variants. */
export const PLACEHOLDERS: readonly Placeholder[] = [
  ["fire_date", "The scheduled date, such as 2026-12-01"],
  ["fire_date-1", "The day before the scheduled date"],
  ["fire_time", "The scheduled time, in UTC"],
  ["since", "The scheduled time of the last success"],
  ["period_key", "The same for all runs that do the same work"],
  ["period_date", "The date before a calendar moved the run"],
  ["fire_time_s", "The scheduled time, in seconds since 1970"],
  ["fire_time_ms", "The scheduled time, in milliseconds since 1970"],
  ["execution_id", "The id of the run"],
  ["job_name", "The name of the job"],
  ["job_id", "The id of the job"],
  ["attempt", "The number of the attempt, from 1"],
];

/** `{{{{` is a literal `{{`, and begins no placeholder. */
const BEGUN = /(?<!\{)(?:\{\{\{\{)*(\{\{ *([\w.+-]*))$/;

/** The placeholder that has been begun at the end of `before`: its length, and its name so far. */
export function findBegun(before: string): { length: number; name: string } | null {
  const [, all, name = ""] = BEGUN.exec(before.slice(-200)) ?? [];
  return all === undefined ? null : { length: all.length, name };
}

/** Puts a placeholder in place of the selection, or completes the one that the caret is in. */
export function insertPlaceholder(text: string, start: number, end: number, name: string) {
  const begun = findBegun(text.slice(0, start));
  const before = `${text.slice(0, start - (begun?.length ?? 0))}{{ ${name} }}`;
  const after = begun ? text.slice(end).replace(/^[\w.+-]* *\}\}/, "") : text.slice(end);
  return { text: before + after, caret: before.length };
}
