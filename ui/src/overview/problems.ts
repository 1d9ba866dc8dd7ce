import { displayName } from "../alerts/format";
import type { IncidentOut, JobOut, SubjectOut } from "../api/schema";
import { count } from "../lib/text";

type DownSubject = Pick<SubjectOut, "kind" | "id" | "name" | "title" | "trouble">;

/** The subjects that are currently down, without duplicates. */
export interface Problems {
  subjects: readonly DownSubject[];
  /** The number of further subjects that the incidents count but do not list. */
  more: number;
  /** The number of open incidents. */
  incidents: number;
  acknowledged: number;
  /** Failing jobs have no incident if no rule has opened one yet, or if it was closed manually. */
  jobsWithoutIncident: readonly JobOut[];
}

export function collectProblems(
  incidents: readonly IncidentOut[],
  failing: readonly JobOut[],
): Problems {
  const subjectsById = new Map<string, DownSubject>();
  let downCount = 0;
  for (const incident of incidents) {
    downCount += incident.down_count;
    for (const subject of incident.subjects)
      if (!subject.recovered_at) subjectsById.set(subject.id, subject);
  }
  const more = Math.max(0, downCount - subjectsById.size);
  // If an incident's subject list is truncated, any failing job might belong to that incident.
  const jobsWithoutIncident = more > 0 ? [] : failing.filter((job) => !subjectsById.has(job.id));
  for (const { id, name } of jobsWithoutIncident) {
    subjectsById.set(id, { kind: "job", id, name, title: "", trouble: "failed" });
  }
  return {
    subjects: [...subjectsById.values()],
    more,
    incidents: incidents.length,
    acknowledged: incidents.filter((incident) => incident.acknowledged_at !== null).length,
    jobsWithoutIncident,
  };
}

/** A headline such as `push-prices is failing` or `1 job is failing, 2 monitors are down`. */
export function problemsHeadline({ subjects, more }: Problems, truncated: boolean): string {
  const [first] = subjects;
  const prefix = truncated ? "More than " : "";
  if (first && subjects.length === 1 && !more && !truncated)
    return `${displayName(first)} ${verbOf(first)}`;
  const countKind = (kind: DownSubject["kind"]) =>
    subjects.filter((subject) => subject.kind === kind).length;
  const [jobs, monitors, components] = [
    countKind("job"),
    countKind("monitor"),
    countKind("component"),
  ];
  if (more > 0 && components > 0) return `${prefix}${count(subjects.length + more, "problem")}`;
  if (more > 0)
    return `${prefix}${count(subjects.length + more, "job or monitor is", "jobs or monitors are")} down`;
  const parts = [
    jobs && count(jobs, "job is failing", "jobs are failing"),
    monitors && count(monitors, "monitor is down", "monitors are down"),
    components && count(components, "problem needs attention", "problems need attention"),
  ];
  return prefix + parts.filter(Boolean).join(", ");
}

function verbOf({ kind, trouble }: DownSubject): string {
  const verbs: Record<SubjectOut["trouble"], string> = {
    failed: kind === "job" ? "is failing" : "is down",
    missed: "missed a run",
    late: "is late",
    overrun: "is running too long",
    stale: "stopped sending heartbeats",
    never_reported: "never reported",
    silent: "has not reported since an outage",
    unproven: "has no proven success",
    unavailable: "needs action",
    degraded: "needs attention",
  };
  return verbs[trouble] ?? "is down";
}
