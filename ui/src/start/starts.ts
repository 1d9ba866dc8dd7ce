import { useLocation, useNavigate, useParams } from "react-router";
import { lookupPath } from "../lib/paths";
import { count } from "../lib/text";

/** The three ways to begin. The first step is at `/start/NAME`, and the others are below it. */
export const STARTS = {
  job: {
    title: "Run a job",
    description: "Tocsin calls a URL or runs a script on a schedule, and alerts you if it fails.",
    steps: { create: "Create the job", alert: "Test the alert" },
  },
  monitor: {
    title: "Monitor a job",
    description: "Your cron job stays where it is. Tocsin alerts you if it fails or does not run.",
    steps: { create: "Create the monitor", connect: "Connect your job", alert: "Test the alert" },
  },
  import: {
    title: "Bring what you have",
    description: "Watch a host's cron, Kubernetes or Celery, or paste a crontab or an export.",
    steps: { create: "Import", connect: "Connect your jobs", alert: "Test the alert" },
  },
} as const;

export type StartName = keyof typeof STARTS;

/** The names of what the first step has created. */
export interface Created {
  jobs?: string[];
  /** Those of `jobs` that need a check before they run. */
  paused?: string[];
  /** Those that are paused until the old scheduler has stopped, and how many were started. */
  waiting?: string[];
  started?: number;
  /** The id of the paste, if it was a crontab. */
  paste?: string;
  monitors?: string[];
  source?: string;
}

/** What was created, and a way to continue. It is kept in the history, so it survives a reload. */
export function useProgress() {
  const { start } = useParams();
  const navigate = useNavigate();
  const created = (useLocation().state ?? {}) as Created;
  return {
    created,
    /** A step that has created something is replaced, so that going back does not repeat it. */
    continueTo: (step: "connect" | "alert", added?: Created) =>
      void navigate(`/start/${start}/${step}`, { state: added ?? created, replace: !!added }),
  };
}

/** The page that shows what was created. */
export function destinationOf({ jobs = [], monitors = [], source }: Created) {
  if (jobs.length + monitors.length === 1) {
    const [name = ""] = [...jobs, ...monitors];
    return { to: lookupPath(jobs.length ? "job" : "monitor", name), label: `Open ${name}` };
  }
  if (jobs.length && !monitors.length) return { to: "/jobs", label: "Open jobs" };
  if (source || (monitors.length && !jobs.length))
    return { to: "/monitors", label: "Open monitors" };
  return { to: "/", label: "Open the overview" };
}

const MAX_NAMED = 10;

export function listOf(names: readonly string[]): string {
  const listed = names.slice(0, MAX_NAMED).join(", ");
  return names.length > MAX_NAMED
    ? `${listed} and ${count(names.length - MAX_NAMED, "other")}`
    : listed;
}
