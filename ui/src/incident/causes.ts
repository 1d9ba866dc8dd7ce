import type { IncidentOut, SubjectOut } from "../api/schema";

/** Subjects that fail in the same way. */
export interface Cause {
  /** The most recent subject, whose error and output represent the group. */
  example: SubjectOut;
  subjects: readonly SubjectOut[];
}

/**
 * Groups the subjects that are down (or all, if none is) by cause, in the server's order. A job that
 * waits for another of them is no cause.
 */
export function causesOf(incident: Pick<IncidentOut, "subjects">): Cause[] {
  const down = incident.subjects.filter((subject) => subject.recovered_at === null);
  const groups = new Map<string, SubjectOut[]>();
  const subjects = down.length > 0 ? down : incident.subjects;
  const ids = new Set(subjects.map(({ id }) => id));
  for (const subject of subjects) {
    if (subject.waits_for_parent && subject.caused_by.some((id) => ids.has(id))) continue;
    // Group jobs by host, because response bodies often differ by a request id. Group monitors by
    // output, because an error such as "exit status 1" does not identify the cause.
    const detail = subject.kind === "job" ? subject.host : subject.output;
    const key = JSON.stringify([subject.kind, subject.trouble, subject.error, detail]);
    groups.set(key, [...(groups.get(key) ?? []), subject]);
  }
  return [...groups.values()].map((group) => ({
    example: latestBy(group, "last_at") as SubjectOut,
    subjects: group,
  }));
}

/** The subject with the latest value of a timestamp, if any has one. */
export function latestBy(
  subjects: readonly SubjectOut[],
  field: "last_at" | "last_success_at" | "definition_updated_at",
): SubjectOut | undefined {
  const time = (subject: SubjectOut) => Date.parse(subject[field] ?? "");
  return subjects.filter((subject) => subject[field]).sort((a, b) => time(b) - time(a))[0];
}
