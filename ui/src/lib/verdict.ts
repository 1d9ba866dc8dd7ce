import type { ReplicationOut } from "../api/schema";
import { type Down, headlineOf } from "../overview/down";
import { capital, count } from "./text";
import type { Tone } from "./words";

export interface Facts {
  /** Whether the server could be read at all. */
  reachable: boolean;
  ready: boolean | undefined;
  readyProblems: readonly string[];
  degraded: boolean;
  degradedReason: string | null;
  jobs: { active: number; paused: number; completed: number; cancelled: number } | undefined;
  /** Whether the key sees some jobs only, and so no figures of all. */
  limited: boolean;
  /** How many monitors there are; not known to a key that sees some only. */
  monitors: number | undefined;
  /** Not known before it was looked at. */
  down: Down | undefined;
  /** Whether there is more down than was counted. */
  downMore: boolean;
  skipped: number;
  /** Executions that failed within the window, of jobs that have recovered since. */
  failed: number;
  /** Not known before the nodes were looked at. */
  lapsedNodes: number | undefined;
  replication: Pick<ReplicationOut, "leader" | "problems"> | null;
  window: string;
}

export interface Verdict {
  tone: Tone;
  title: string;
  detail: string;
}

/** Is everything fine? One honest sentence, the worst thing first. */
export function verdict(facts: Facts): Verdict {
  if (!facts.reachable) {
    return {
      tone: "bad",
      title: "The server does not answer",
      detail: "This page may be out of date. It retries every few seconds.",
    };
  }
  // Not capitalised: most begin with the name of a node.
  const trouble = facts.replication?.problems.join(" · ") ?? "";
  if (facts.replication?.leader === null) {
    return { tone: "bad", title: "This node reaches no leader", detail: trouble };
  }
  if (facts.ready === false) {
    return {
      tone: "bad",
      title: facts.replication ? "This node is not ready" : "This node does not fire",
      detail:
        trouble ||
        `${capital(facts.readyProblems.filter(Boolean).join("; ") || "it is not ready")}.`,
    };
  }
  if (
    (!facts.jobs && !facts.limited) ||
    facts.ready === undefined ||
    facts.down === undefined ||
    facts.lapsedNodes === undefined
  ) {
    return { tone: "quiet", title: "Looking…", detail: "" };
  }
  if (facts.degraded) {
    return {
      tone: "bad",
      title: "Many calls fail",
      detail: `${capital(facts.degradedReason ?? "Too many recent executions failed")}.`,
    };
  }
  if (facts.down.subjects.length > 0) {
    const { incidents, acknowledged, alone } = facts.down;
    const handled = incidents === acknowledged && alone.length === 0 && !facts.downMore;
    return {
      tone: handled ? "warn" : "bad",
      title: headlineOf(facts.down, facts.downMore),
      detail: handled
        ? "Acknowledged: somebody is handling it."
        : incidents === 0
          ? "The last failure will not be retried."
          : acknowledged === 0
            ? incidents === 1
              ? "Nobody has acknowledged it yet."
              : "None of them is acknowledged yet."
            : `${acknowledged} of ${count(incidents, "incident")} acknowledged.`,
    };
  }
  if (trouble) return { tone: "warn", title: "The cluster needs attention", detail: trouble };
  if (facts.lapsedNodes > 0) {
    return {
      tone: "warn",
      title: `${capital(count(facts.lapsedNodes, "node"))} went silent`,
      detail: "Its lease has ended; the others take over what it held.",
    };
  }
  if (!facts.jobs) {
    return {
      tone: "good",
      title: "Nothing that this key sees is down",
      detail: "It is limited to jobs and monitors with its tags.",
    };
  }
  const all = facts.jobs.active + facts.jobs.paused + facts.jobs.completed + facts.jobs.cancelled;
  const monitors = facts.monitors ?? 0;
  if (all + monitors === 0) {
    return {
      tone: "quiet",
      title: "Ready, and nothing to do",
      detail: "There are no jobs and no monitors yet.",
    };
  }
  if (all > 0 && facts.jobs.active === 0) {
    return {
      tone: "warn",
      title: "No job is active",
      detail: facts.jobs.paused
        ? `${capital(count(facts.jobs.paused, "job is", "jobs are"))} paused; nothing is going to fire.`
        : "All of them are completed or cancelled; nothing is going to fire.",
    };
  }
  if (facts.skipped > 0) {
    return {
      tone: "warn",
      title: facts.failed > 0 ? "Nothing is down at the moment" : "Everything that ran succeeded",
      detail: `${capital(count(facts.skipped, "fire"))} did not run within the last ${facts.window}; see why below.`,
    };
  }
  const watched = [
    all > 0 && count(facts.jobs.active, "active job"),
    monitors > 0 && count(monitors, "monitor"),
  ];
  return {
    tone: "good",
    title: "Everything is fine",
    detail: `${watched.filter(Boolean).join(" and ")}, nothing down.`,
  };
}
