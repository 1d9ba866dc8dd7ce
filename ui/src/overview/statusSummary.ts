import type { HeadlineOut, ReplicationOut } from "../api/schema";
import type { Tone } from "../lib/labels";
import { capitalize, count } from "../lib/text";

export interface StatusInput {
  /** Whether the server responded. */
  reachable: boolean;
  ready: boolean | undefined;
  readyProblems: readonly string[];
  /** Whether a restored database waits for its release. */
  isHeld?: boolean;
  /** What the server says about the namespace; `undefined` while loading. */
  headline: HeadlineOut | undefined;
  /** Why a request of the page has failed, so that a part is missing or out of date. */
  failure?: string;
  /** The number of nodes whose lease has expired; `undefined` while loading. */
  lapsedNodes: number | undefined;
  replication: Pick<ReplicationOut, "leader" | "problems"> | null;
}

export interface StatusSummary {
  tone: Tone;
  title: string;
  detail: string;
  /** Whether `detail` lists the problems of the cluster. */
  isAboutCluster?: boolean;
}

const TONES: Record<HeadlineOut["level"], Tone> = {
  critical: "bad",
  warning: "warn",
  ok: "good",
  quiet: "quiet",
};

/** The tone of the server's headline. A level that only a newer server knows is not green. */
export function toneOf({ level }: HeadlineOut): Tone {
  return TONES[level] ?? "warn";
}

export function isTroubled(headline: HeadlineOut): boolean {
  return ["bad", "warn"].includes(toneOf(headline));
}

/**
 * The overview's headline. The server decides what it says about jobs and monitors. This adds only
 * the problems of Tocsin itself, and of this page's requests.
 */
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
    return {
      tone: "bad",
      title: "No cluster leader",
      detail: clusterProblems,
      isAboutCluster: true,
    };
  }
  if (status.ready === false) {
    return {
      tone: "bad",
      title: "This node is not ready",
      detail:
        clusterProblems ||
        `${capitalize(status.readyProblems.filter(Boolean).join("; ") || "it is not ready")}.`,
      isAboutCluster: clusterProblems !== "",
    };
  }
  if (status.isHeld) {
    return {
      tone: "bad",
      title: "On hold after a restore",
      detail: "This page shows the state of the backup.",
    };
  }
  const { headline, lapsedNodes } = status;
  if (status.failure !== undefined) {
    const detail = `Part of this page could not be loaded: ${status.failure}`;
    if (headline && isTroubled(headline))
      return { tone: toneOf(headline), title: headline.title, detail };
    return { tone: "warn", title: "The state is unknown", detail };
  }
  if (!(headline && status.ready) || lapsedNodes === undefined) {
    return { tone: "quiet", title: "Loading…", detail: "" };
  }
  const ofServer = { tone: toneOf(headline), title: headline.title, detail: headline.detail };
  if (headline.level === "critical") return ofServer;
  if (clusterProblems)
    return {
      tone: "warn",
      title: "The cluster needs attention",
      detail: clusterProblems,
      isAboutCluster: true,
    };
  if (lapsedNodes > 0) {
    return {
      tone: "warn",
      title: `${capitalize(count(lapsedNodes, "node"))} not responding`,
      detail: "The other nodes are taking over.",
    };
  }
  return ofServer;
}
