import type { IncidentOut, SubjectOut } from "../api/schema";

/** Subjects that fail in the same way. */
export interface Cause {
  /** The most recent subject, whose error and output represent the group. */
  example: SubjectOut;
  subjects: readonly SubjectOut[];
}

/** The subjects that are down (or all, if none is), without the jobs that wait for one of them. */
export function failedThemselves(incident: Pick<IncidentOut, "subjects">): SubjectOut[] {
  const down = incident.subjects.filter((subject) => subject.recovered_at === null);
  const subjects = down.length > 0 ? down : incident.subjects;
  const ids = new Set(subjects.map(({ id }) => id));
  return subjects.filter(
    (subject) => !(subject.waits_for_parent && subject.caused_by.some((id) => ids.has(id))),
  );
}

/** Groups the subjects that have failed themselves by their error and output. */
export function causesOf(incident: Pick<IncidentOut, "subjects">): Cause[] {
  const groups = new Map<string, SubjectOut[]>();
  for (const subject of failedThemselves(incident)) {
    // Responses with the same meaning often differ by a request id or a time.
    const output = subject.output?.split(/\W+/).filter((word) => !/\d/.test(word));
    const host = subject.kind === "job" && subject.host;
    const key = JSON.stringify([subject.kind, subject.trouble, subject.error, host, output]);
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
