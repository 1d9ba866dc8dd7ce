import { displayName } from "../alerts/format";
import type { IncidentOut, JobOut, MonitorOut, SubjectOut } from "../api/schema";
import { count } from "../lib/text";

/** How many jobs or monitors have each health. */
export type HealthCounts = Partial<Record<string, number>>;

export function countAll(counts: HealthCounts | undefined): number {
  return Object.values(counts ?? {}).reduce<number>((sum, number) => sum + (number ?? 0), 0);
}

/** The first of the jobs or of the monitors that are down. */
export interface DownList<Item> {
  items: readonly Item[];
  /** The number of all; `undefined` if the server does not count them for this key. */
  total: number | undefined;
  hasMore: boolean;
}

/** What needs attention. */
export interface Problems {
  incidents: readonly IncidentOut[];
  hasMoreIncidents: boolean;
  jobs: DownList<JobOut>;
  monitors: DownList<MonitorOut>;
}

/** What is down has no incident if no rule has opened one yet, or if it was closed by hand. */
export function withoutIncident<Item extends { id: string }>(
  items: readonly Item[],
  incidents: readonly IncidentOut[],
): Item[] {
  const listed = openSubjects(incidents);
  // If an incident's list of subjects is truncated, any of the items might belong to it.
  if (countSubjects(incidents) > listed.length) return [];
  return items.filter((item) => !listed.some((subject) => subject.id === item.id));
}

/** A headline such as `push-prices is failing` or `4 jobs and 3 monitors are down`, if any is. */
export function downHeadline({ incidents, jobs, monitors }: Problems): string | null {
  const [jobCount, monitorCount] = [countDown(jobs), countDown(monitors)];
  const total = jobCount + monitorCount;
  if (total === 0) return null;
  const [only] = [...jobs.items, ...monitors.items];
  if (total === 1 && only) {
    const subject = openSubjects(incidents).find(({ id }) => id === only.id);
    return subject ? describeSubject(subject) : `${only.name} is ${jobCount ? "failing" : "down"}`;
  }
  const isPartial = [jobs, monitors].some((list) => list.total === undefined && list.hasMore);
  const parts = [
    jobCount && count(jobCount, "job"),
    monitorCount && count(monitorCount, "monitor"),
  ];
  const verb = total === 1 ? "is" : "are";
  return `${isPartial ? "More than " : ""}${parts.filter(Boolean).join(" and ")} ${verb} down`;
}

/** A headline for open incidents while nothing is down: warnings, and problems of components. */
export function incidentsHeadline(incidents: readonly IncidentOut[]): string {
  const [first] = openSubjects(incidents);
  return first && countSubjects(incidents) === 1
    ? describeSubject(first)
    : count(incidents.length, "incident needs attention", "incidents need attention");
}

function countDown(list: DownList<unknown>): number {
  // The list and the count are separate responses, so either can be the newer one.
  return list.hasMore ? Math.max(list.total ?? 0, list.items.length) : list.items.length;
}

function openSubjects(incidents: readonly IncidentOut[]): SubjectOut[] {
  return incidents.flatMap(({ subjects }) => subjects.filter((subject) => !subject.recovered_at));
}

function countSubjects(incidents: readonly IncidentOut[]): number {
  return incidents.reduce((sum, incident) => sum + incident.down_count, 0);
}

function describeSubject(subject: SubjectOut): string {
  if (subject.kind === "component") return displayName(subject);
  if (subject.missed_since) return `${displayName(subject)} has stopped running`;
  const verbs: Record<SubjectOut["trouble"], string> = {
    failed: subject.kind === "job" ? "is failing" : "is down",
    missed: "missed a run",
    late: "is late",
    overrun: "is running too long",
    stale: "stopped sending heartbeats",
    never_reported: "never reported",
    silent: "has not reported since an outage",
    unproven: "has no proven success",
    unavailable: "is not working",
    degraded: "fails too often",
  };
  return `${displayName(subject)} ${verbs[subject.trouble] ?? "is down"}`;
}
