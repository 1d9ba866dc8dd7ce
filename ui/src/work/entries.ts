import type { PeriodOfJobOut, RepairStepOut } from "../api/schema";

/** A period with its job or monitor. */
export type Entry = PeriodOfJobOut;

export const keyOf = ({ job_id, period }: Entry) => `${job_id}/${period.id}`;

/** Keeps the first of the entries for each period. */
export function distinct<T extends Entry>(entries: readonly T[]): T[] {
  const seen = new Set<string>();
  return entries.filter((entry) => !seen.has(keyOf(entry)) && seen.add(keyOf(entry)));
}

export function without<T extends Entry>(entries: readonly T[], others: readonly Entry[]): T[] {
  const keys = new Set(others.map(keyOf));
  return entries.filter((entry) => !keys.has(keyOf(entry)));
}

/** Groups entries in the order of their first appearance, by default by job. */
export function groupEntries<T extends Entry>(
  entries: readonly T[],
  groupOf = (entry: T) => entry.job_id,
): [T, ...T[]][] {
  const groups = new Map<string, [T, ...T[]]>();
  for (const entry of entries) {
    const group = groups.get(groupOf(entry));
    if (group) group.push(entry);
    else groups.set(groupOf(entry), [entry]);
  }
  return [...groups.values()];
}

export function entriesOf({ job_id, job_name, timezone, periods }: RepairStepOut): Entry[] {
  return periods.map((period) => ({ job_id, job_name, timezone, period }));
}

/** The job of an entry or an execution. */
export function jobOf({ job_id, job_name }: { job_id: string; job_name: string }) {
  return { kind: "job", id: job_id, name: job_name } as const;
}
