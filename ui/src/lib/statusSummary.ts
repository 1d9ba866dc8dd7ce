import type { FailureRateOut, ReplicationOut } from "../api/schema";
import { type Problems, problemsHeadline } from "../overview/problems";
import type { Tone } from "./labels";
import { capitalize, count } from "./text";

export interface StatusInput {
  /** Whether the server responded. */
  reachable: boolean;
  ready: boolean | undefined;
  readyProblems: readonly string[];
  /** Whether a restored database waits for its release. */
  isHeld?: boolean;
  /** This namespace's executions in the last 10 minutes. */
  recent: FailureRateOut | undefined;
  jobs: { active: number; paused: number; completed: number; cancelled: number } | undefined;
  /** Whether the key is limited to tags, and so cannot read the namespace's totals. */
  limited: boolean;
  /** The number of monitors; `undefined` for a key that is limited to tags. */
  monitors: number | undefined;
  /** The jobs and monitors that are down; `undefined` while loading. */
  down: Problems | undefined;
  /** Whether `down` is incomplete, because a list was truncated. */
  downMore: boolean;
  missed: number;
  /** The number of nodes whose lease has expired; `undefined` while loading. */
  lapsedNodes: number | undefined;
  replication: Pick<ReplicationOut, "leader" | "problems"> | null;
  window: string;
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
  if (
    (!status.jobs && !status.limited) ||
    status.ready === undefined ||
    status.down === undefined ||
    status.lapsedNodes === undefined
  ) {
    return { tone: "quiet", title: "Loading…", detail: "" };
  }
  if (status.recent?.degraded) {
    const { failed, succeeded } = status.recent;
    return {
      tone: "bad",
      title: "High failure rate",
      detail: `${failed.toLocaleString("en")} of ${count(failed + succeeded, "execution")} failed in the last 10 minutes.`,
    };
  }
  if (status.down.subjects.length > 0) {
    const { incidents, acknowledged, jobsWithoutIncident } = status.down;
    const handled =
      incidents === acknowledged && jobsWithoutIncident.length === 0 && !status.downMore;
    return {
      tone: handled ? "warn" : "bad",
      title: problemsHeadline(status.down, status.downMore),
      detail: handled
        ? "Acknowledged."
        : incidents === 0
          ? "The last failure will not be retried."
          : acknowledged === 0
            ? incidents === 1
              ? "Not acknowledged yet."
              : "None acknowledged yet."
            : `${acknowledged} of ${count(incidents, "incident")} acknowledged.`,
    };
  }
  if (clusterProblems)
    return { tone: "warn", title: "The cluster needs attention", detail: clusterProblems };
  if (status.lapsedNodes > 0) {
    return {
      tone: "warn",
      title: `${capitalize(count(status.lapsedNodes, "node"))} not responding`,
      detail: "The other nodes are taking over.",
    };
  }
  if (!status.jobs) {
    return {
      tone: "good",
      title: "Nothing is down",
      detail: "This key sees only jobs and monitors with its tags.",
    };
  }
  const jobCount =
    status.jobs.active + status.jobs.paused + status.jobs.completed + status.jobs.cancelled;
  const monitors = status.monitors ?? 0;
  if (jobCount + monitors === 0) {
    return {
      tone: "quiet",
      title: "No jobs or monitors yet",
      detail: "Choose how to start. Each way ends with a test alert.",
    };
  }
  if (jobCount > 0 && status.jobs.active === 0) {
    return {
      tone: "warn",
      title: "No active jobs",
      detail: status.jobs.paused
        ? `${capitalize(count(status.jobs.paused, "job is", "jobs are"))} paused. No runs are scheduled.`
        : "All jobs are completed or cancelled.",
    };
  }
  if (status.missed > 0) {
    return {
      tone: "warn",
      title: "Some runs were missed",
      detail: `${count(status.missed, "run")} missed in the last ${status.window}. Nothing is down.`,
    };
  }
  const counts = [
    jobCount > 0 && count(status.jobs.active, "active job"),
    monitors > 0 && count(monitors, "monitor"),
  ];
  return {
    tone: "good",
    title: "All systems operational",
    detail: `${counts.filter(Boolean).join(" and ")}, nothing down.`,
  };
}
