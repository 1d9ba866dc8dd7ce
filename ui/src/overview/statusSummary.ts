import type { FailureRateOut, ReplicationOut } from "../api/schema";
import type { Tone } from "../lib/labels";
import { capitalize, count } from "../lib/text";
import {
  countAll,
  downHeadline,
  type HealthCounts,
  incidentsHeadline,
  type Problems,
  withoutIncident,
} from "./problems";

export interface StatusInput {
  /** Whether the server responded. */
  reachable: boolean;
  ready: boolean | undefined;
  readyProblems: readonly string[];
  /** Whether a restored database waits for its release. */
  isHeld?: boolean;
  /** This namespace's executions in the last 10 minutes. */
  recent: FailureRateOut | undefined;
  /** The counts and the problems are `undefined` while loading. */
  jobs: HealthCounts | undefined;
  monitors: HealthCounts | undefined;
  problems: Problems | undefined;
  /** The number of runs on the list of undone work. */
  undone: number | undefined;
  /** Why a request for any of these values has failed, so that it is missing or out of date. */
  failure?: string;
  failingChannels?: number;
  /** Whether the key is limited to tags, and so cannot read the namespace's totals. */
  limited: boolean;
  /** The number of runs that were missed in the last hour. */
  missed: number;
  /** The number of nodes whose lease has expired; `undefined` while loading. */
  lapsedNodes: number | undefined;
  replication: Pick<ReplicationOut, "leader" | "problems"> | null;
}

export interface StatusSummary {
  tone: Tone;
  title: string;
  detail: string;
}

/** The overview's headline: the most severe current problem, or that there is none. */
export function summarizeStatus(status: StatusInput): StatusSummary {
  if (!status.reachable) {
    return {
      tone: "bad",
      title: "Server unreachable",
      detail: "This page may be out of date. It retries every few seconds.",
    };
  }
  // Not capitalised, because most of these messages begin with a node's name.
  const clusterProblems = status.replication?.problems.join(" · ") ?? "";
  if (status.replication?.leader === null) {
    return { tone: "bad", title: "No cluster leader", detail: clusterProblems };
  }
  if (status.ready === false) {
    return {
      tone: "bad",
      title: "This node is not ready",
      detail:
        clusterProblems ||
        `${capitalize(status.readyProblems.filter(Boolean).join("; ") || "it is not ready")}.`,
    };
  }
  if (status.isHeld) {
    return {
      tone: "bad",
      title: "On hold after a restore",
      detail: "This page shows the state of the backup.",
    };
  }
  const { jobs, monitors, problems, undone, lapsedNodes } = status;
  const down = problems && downHeadline(problems);
  if (status.failure !== undefined) {
    const detail = `Part of this page could not be loaded: ${status.failure}`;
    return { tone: down ? "bad" : "warn", title: down || "The state is unknown", detail };
  }
  if (
    !(jobs && monitors && problems && status.ready) ||
    undone === undefined ||
    lapsedNodes === undefined
  ) {
    return { tone: "quiet", title: "Loading…", detail: "" };
  }
  if (down) return summarizeProblems(problems, down, "bad");
  if (clusterProblems)
    return { tone: "warn", title: "The cluster needs attention", detail: clusterProblems };
  if (lapsedNodes > 0) {
    return {
      tone: "warn",
      title: `${capitalize(count(lapsedNodes, "node"))} not responding`,
      detail: "The other nodes are taking over.",
    };
  }
  if (problems.incidents.length > 0) {
    const isCritical = problems.incidents.some(({ severity }) => severity === "critical");
    return summarizeProblems(
      problems,
      incidentsHeadline(problems.incidents),
      isCritical ? "bad" : "warn",
    );
  }
  if (undone > 0) {
    const detail = "Nothing is down. Repair the work below, or mark it as done.";
    return { tone: "warn", title: `${count(undone, "run is", "runs are")} undone`, detail };
  }
  if (status.failingChannels) {
    const title = `${count(status.failingChannels, "channel is", "channels are")} failing`;
    return { tone: "warn", title, detail: "Nothing is down, but alerts may not arrive." };
  }
  return summarizeHealth(status, jobs, monitors);
}

/** Acknowledging every incident lowers the tone to a warning. */
function summarizeProblems(problems: Problems, title: string, tone: Tone): StatusSummary {
  const { incidents, jobs, monitors } = problems;
  const acknowledged = incidents.filter((incident) => incident.acknowledged_at !== null).length;
  const others = withoutIncident([...jobs.items, ...monitors.items], incidents).length;
  if (incidents.length === 0) return { tone, title, detail: "No incident is open." };
  if (acknowledged === incidents.length && others === 0 && !problems.hasMoreIncidents)
    return { tone: "warn", title, detail: "Acknowledged." };
  const none = incidents.length === 1 ? "Not acknowledged yet." : "None acknowledged yet.";
  const some = `${acknowledged} of ${count(incidents.length, "incident")} acknowledged.`;
  return { tone, title, detail: acknowledged === 0 ? none : some };
}

/** The headline while nothing is down and no incident is open. Green needs proof. */
function summarizeHealth(
  status: StatusInput,
  jobs: HealthCounts,
  monitors: HealthCounts,
): StatusSummary {
  if (status.recent?.degraded) {
    const { failed, succeeded } = status.recent;
    return {
      tone: "warn",
      title: "High failure rate",
      detail: `${failed.toLocaleString("en")} of ${count(failed + succeeded, "execution")} failed in the last 10 minutes. Nothing is down now.`,
    };
  }
  if (status.missed > 0) {
    const detail = `${count(status.missed, "missed run")} recorded in the last hour. Nothing is down.`;
    return { tone: "warn", title: "Some runs were missed", detail };
  }
  const unknown = (jobs.unknown ?? 0) + (monitors.unknown ?? 0);
  // A late monitor is within its grace, as it is before every report of a long run.
  const doubts = [
    jobs.late && count(jobs.late, "job is late", "jobs are late"),
    unknown && `${count(unknown, "result is", "results are")} unknown`,
  ].filter(Boolean);
  if (doubts.length > 0)
    return { tone: "warn", title: "Nothing is down", detail: `But ${doubts.join(" and ")}.` };
  if (status.limited) {
    const detail = "This key sees only jobs and monitors with its tags.";
    return { tone: "good", title: "Nothing is down", detail };
  }
  const [jobCount, monitorCount] = [countAll(jobs), countAll(monitors)];
  if (jobCount + monitorCount === 0) {
    const detail = "Choose how to start. Each way ends with a test alert.";
    return { tone: "quiet", title: "No jobs or monitors yet", detail };
  }
  const active = jobCount - (jobs.paused ?? 0) - (jobs.ended ?? 0);
  if (active === 0 && (jobs.paused || monitorCount === 0)) {
    const detail = jobs.paused
      ? `${count(jobs.paused, "job is", "jobs are")} paused. No runs are scheduled.`
      : "All jobs are completed or cancelled.";
    return { tone: "warn", title: "No active jobs", detail };
  }
  const counts = [
    active && count(active, "active job"),
    monitorCount && count(monitorCount, "monitor"),
  ];
  const detail = `${counts.filter(Boolean).join(" and ")}, nothing down.`;
  return { tone: "good", title: "All systems operational", detail };
}
