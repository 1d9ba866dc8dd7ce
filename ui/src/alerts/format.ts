import type { IncidentOut, NotificationType, Severity, SubjectOut } from "../api/schema";
import type { Tone } from "../lib/labels";
import { hasPageById, lookupPath, pagePath } from "../lib/paths";
import { formatPhrase } from "../lib/phrase";
import { capitalize } from "../lib/text";
import { formatDuration } from "../lib/time";
import type { Named, Subject } from "../work/requests";

export const SEVERITIES: readonly Severity[] = ["critical", "warning", "info"];

export function severityDisplay(severity: string): { label: string; tone: Tone } {
  const labels: Record<Severity, { label: string; tone: Tone }> = {
    critical: { label: "Critical", tone: "bad" },
    warning: { label: "Warning", tone: "warn" },
    info: { label: "Info", tone: "busy" },
  };
  return labels[severity as Severity] ?? { label: capitalize(severity), tone: "quiet" };
}

/** A subject's condition. For a job that only waits, that is the error, which names its parents. */
export function describeCondition(subject: SubjectOut, zone: string, now: number): string {
  const wait = subject.waits_for_parent && !subject.recovered_at && subject.error;
  return wait ? capitalize(wait) : formatPhrase(subject.phrase, zone, now);
}

export function displayName(subject: Pick<SubjectOut, "title" | "name">): string {
  return subject.title || subject.name;
}

export function notificationTypeLabel(notificationType: string): string {
  const labels: Record<NotificationType, string> = {
    opened: "Opened",
    changed: "Updated",
    grew: "More affected",
    reopened: "Reopened",
    reminder: "Reminder",
    escalated: "Escalated",
    acknowledged: "Acknowledged",
    closed: "Closed",
    test: "Test",
    board: "Board",
    digest: "Digest",
    output: "Output of a run",
  };
  return labels[notificationType as NotificationType] ?? capitalize(notificationType);
}

const COMPONENT_PAGES: Record<string, string> = {
  runner: "/runners",
  undone: "/undone",
  secret: "/secrets",
};

/** The page of a resource, or the list that has a component; `null` if there is none. */
export function subjectPath(subject: { kind: string; id: string; name: string }): string | null {
  if (subject.kind === "component") {
    const [component = "", name = ""] = subject.name.split("/");
    if (["backfill", "schedule", "dependency"].includes(component)) return lookupPath("job", name);
    return COMPONENT_PAGES[component] ?? null;
  }
  if (hasPageById(subject.kind)) return pagePath(subject);
  return `/${subject.kind}s/${encodeURIComponent(subject.name)}`;
}

const SEVERITY_RANK: Record<string, number> = { critical: 0, warning: 1, info: 2 };

/** Sorts incidents by severity, then unacknowledged first, then newest first. */
export function byUrgency(a: IncidentOut, b: IncidentOut): number {
  return (
    (SEVERITY_RANK[a.severity] ?? 3) - (SEVERITY_RANK[b.severity] ?? 3) ||
    Number(a.acknowledged_until !== null) - Number(b.acknowledged_until !== null) ||
    b.number - a.number
  );
}

/** The downtime of an incident. It starts at the first failure, which may precede the incident. */
export function formatDowntime(incident: IncidentOut, now: number): string {
  if (incident.downtime_ms !== null) return formatDuration(incident.downtime_ms);
  const began = Math.min(
    Date.parse(incident.opened_at),
    ...incident.subjects.map((subject) => Date.parse(subject.since)),
  );
  return formatDuration(now - began);
}

/** Whether a job or monitor has work undone. A late or slow run has already started. */
export function lacksRun({ trouble, recovered_at, caused_by }: SubjectOut): boolean {
  return (
    !recovered_at && (trouble === "failed" || trouble === "missed" || Boolean(caused_by?.length))
  );
}

/** The jobs whose repairs cover an incident. One that another of them holds up is left out. */
export function jobsToRepair({ subjects }: Pick<IncidentOut, "subjects">): Named[] {
  const jobs = subjects.filter((subject) => subject.kind === "job" && lacksRun(subject));
  const leaders = jobs.filter(({ caused_by }) => !jobs.some(({ id }) => caused_by?.includes(id)));
  // A component has only its job's name.
  const backfilled = subjects.flatMap(({ kind, name, recovered_at }) => {
    const [component, job] = name.split("/");
    const isFailing = kind === "component" && component === "backfill" && !recovered_at;
    return isFailing && job && !jobs.some((other) => other.name === job)
      ? [{ id: job, name: job }]
      : [];
  });
  return [...leaders, ...backfilled];
}

/** The jobs and monitors of an incident whose work a person may have done or given up. */
export function subjectsToMark(subjects: readonly SubjectOut[]): Subject[] {
  return subjects
    .filter(lacksRun)
    .flatMap(({ kind, id, name }) => (kind === "component" ? [] : [{ kind, id, name }]));
}

/** Whether a subject is a warning about the list of undone work. */
export function isAboutUndoneWork({ kind, name }: SubjectOut): boolean {
  return kind === "component" && /^(undone|dependency)\//.test(name);
}
