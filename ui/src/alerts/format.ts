import type {
  Closing,
  IncidentOut,
  NotificationType,
  Severity,
  SubjectOut,
  Trouble,
} from "../api/schema";
import type { Tone } from "../lib/labels";
import { capitalize, count } from "../lib/text";
import { compactTime, formatDuration } from "../lib/time";

export const SEVERITIES: readonly Severity[] = ["critical", "warning", "info"];

export function severityDisplay(severity: string): { label: string; tone: Tone } {
  const labels: Record<Severity, { label: string; tone: Tone }> = {
    critical: { label: "Critical", tone: "bad" },
    warning: { label: "Warning", tone: "warn" },
    info: { label: "Info", tone: "busy" },
  };
  return labels[severity as Severity] ?? { label: capitalize(severity), tone: "quiet" };
}

/** A short label for an alert type. */
export function alertTypeLabel(trouble: string): string {
  const labels: Record<Trouble, string> = {
    failed: "failed",
    missed: "missed",
    late: "late",
    overrun: "running too long",
    stale: "no heartbeat",
    never_reported: "never reported",
    silent: "no report after outage",
    unavailable: "needs action",
    degraded: "needs attention",
  };
  return labels[trouble as Trouble] ?? trouble;
}

type SubjectCondition = Pick<SubjectOut, "trouble" | "since" | "count" | "recovered_at"> & {
  set_aside?: boolean;
};

/** Describes a subject's condition, such as `failing since Thu 01:30, 2 in a row`. */
export function describeCondition(subject: SubjectCondition, zone: string, now: number): string {
  const since = Date.parse(subject.since);
  if (subject.recovered_at) {
    const at = Date.parse(subject.recovered_at);
    if (subject.set_aside) return `no longer expected since ${compactTime(at, zone, now)}`;
    return `recovered ${compactTime(at, zone, now)}, after ${formatDuration(at - since)}`;
  }
  const when = compactTime(since, zone, now);
  const many = subject.count > 1;
  const labels: Record<Trouble, string> = {
    failed: many ? `failing since ${when}, ${subject.count} in a row` : `failed ${when}`,
    missed: many
      ? `missed ${subject.count} runs in a row since ${when}`
      : `missed the run due ${when}`,
    late: `late since ${when}`,
    overrun: `running too long since ${when}`,
    stale: `no heartbeat since ${when}`,
    never_reported: `never reported, expected since ${when}`,
    silent: `no report since a Tocsin outage, ${when}`,
    unavailable: `needs action since ${when}`,
    degraded: `needs attention since ${when}`,
  };
  return labels[subject.trouble as Trouble] ?? `${subject.trouble} since ${when}`;
}

export function displayName(subject: Pick<SubjectOut, "title" | "name">): string {
  return subject.title || subject.name;
}

/**
 * A title such as `import and 3 others`. It counts the subjects that are down, or all if none is.
 */
export function incidentTitle(incident: IncidentOut): string {
  const first = incident.subjects[0];
  if (!first) return `Incident ${incident.number}`;
  const many = incident.down_count || incident.subject_count;
  return many > 1 ? `${displayName(first)} and ${count(many - 1, "other")}` : displayName(first);
}

/** Why an incident closed. */
export function closeReasonLabel(closing: string | null, kind?: SubjectOut["kind"]): string {
  const labels: Record<Closing, string> = {
    recovered: "recovered",
    by_hand: "closed manually",
    deleted: "closed on deletion",
    paused: kind === "component" ? "no longer checked" : "closed on pause",
    expired: "expired",
    rescheduled: "closed on a schedule change",
    clock_reset: "closed on a clock correction",
  };
  return labels[closing as Closing] ?? closing ?? "closed";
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

  secret: "/secrets",
};

/** The page of a job or a monitor, or the list that has a component; `null` if there is none. */
export function subjectPath(subject: Pick<SubjectOut, "kind" | "name">): string | null {
  if (subject.kind === "component") {
    const [component = "", name = ""] = subject.name.split("/");
    if (component === "backfill" || component === "schedule")
      return `/jobs/${encodeURIComponent(name)}`;
    return COMPONENT_PAGES[component] ?? null;
  }
  return `/${subject.kind}s/${encodeURIComponent(subject.name)}`;
}

const SEVERITY_RANK: Record<string, number> = { critical: 0, warning: 1, info: 2 };

/** Sorts incidents by severity, then unacknowledged first, then newest first. */
export function byUrgency(a: IncidentOut, b: IncidentOut): number {
  return (
    (SEVERITY_RANK[a.severity] ?? 3) - (SEVERITY_RANK[b.severity] ?? 3) ||
    Number(a.acknowledged_at !== null) - Number(b.acknowledged_at !== null) ||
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

/**
 * Only failed and missed runs of jobs can be retried. Late or slow runs have already started, and
 * the retry of a blocked run would ignore its parents.
 */
export function canRetry({
  kind,
  trouble,
  caused_by,
}: Pick<SubjectOut, "kind" | "trouble"> & Partial<SubjectOut>): boolean {
  return kind === "job" && !caused_by?.length && (trouble === "failed" || trouble === "missed");
}

/**
 * The jobs whose repairs cover an incident: first those that lead a chain or have a failed
 * backfill, then those that failed alone. A job that another one of them holds up is left out.
 */
export function jobsToRepair({ subjects }: Pick<IncidentOut, "subjects">): RepairTarget[] {
  const down = subjects.filter((subject) => !subject.recovered_at);
  const jobIds = new Set(down.filter(({ kind }) => kind === "job").map(({ id }) => id));
  const causes = new Set(down.flatMap((subject) => subject.caused_by ?? []));
  const targets = down.flatMap((subject): RepairTarget[] => {
    const { kind, id, name, caused_by: parents = [] } = subject;
    const [component, job] = name.split("/");
    // A component has only its job's name, which the API accepts instead of the id.
    if (kind === "component" && component === "backfill" && job)
      return [{ id: job, name: job, alone: false }];
    if (kind !== "job" || parents.some((parent) => jobIds.has(parent))) return [];
    const alone = parents.length === 0 && !causes.has(id);
    return alone && !canRetry(subject) ? [] : [{ id, name, alone }];
  });
  return targets
    .toSorted((a, b) => Number(a.alone) - Number(b.alone))
    .filter(({ name }, index, all) => all.findIndex((other) => other.name === name) === index);
}

interface RepairTarget {
  id: string;
  name: string;
  /** Whether a retry of its failed run would do as well. */
  alone: boolean;
}
