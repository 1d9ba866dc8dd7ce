import type { ErrorKind, ExecutionOut, JobStatus, State, TriggerKind } from "../api/schema";

export type Tone = "good" | "bad" | "warn" | "busy" | "quiet";

/** The label and tone of an execution state. An unknown state is shown verbatim. */
export function stateDisplay(state: string): { label: string; tone: Tone } {
  const known: Record<State, { label: string; tone: Tone }> = {
    pending: { label: "Waiting", tone: "quiet" },
    claimed: { label: "Running", tone: "busy" },
    succeeded: { label: "Succeeded", tone: "good" },
    failed: { label: "Failed", tone: "bad" },
    cancelled: { label: "Cancelled", tone: "quiet" },
    skipped: { label: "Skipped", tone: "warn" },
  };
  return known[state as State] ?? { label: state, tone: "quiet" };
}

/** The state to display. A claimed execution that no runner has started is shown as waiting. */
export function shownState(
  execution: Pick<ExecutionOut, "state" | "latest_attempt"> & { waiting?: boolean },
): State {
  return execution.waiting || execution.latest_attempt?.waiting_for ? "pending" : execution.state;
}

export function statusDisplay(status: string): { label: string; tone: Tone } {
  const known: Record<JobStatus, { label: string; tone: Tone }> = {
    active: { label: "Active", tone: "good" },
    paused: { label: "Paused", tone: "warn" },
    completed: { label: "Completed", tone: "quiet" },
    cancelled: { label: "Cancelled", tone: "quiet" },
    retired: { label: "Retired", tone: "warn" },
    deleted: { label: "Deleted", tone: "quiet" },
  };
  return known[status as JobStatus] ?? { label: status, tone: "quiet" };
}

const KIND_LABELS: Record<ErrorKind, string> = {
  timeout: "timed out",
  connection: "connection failed",
  dns: "host not found",
  tls: "TLS error",
  protocol: "invalid HTTP response",
  http_status: "unexpected status",
  redirect: "redirect not followed",
  blocked: "address not allowed",
  too_large: "response too large",
  exception: "exception",
  exit: "command failed",
  keyword: "failed by keyword",
  expect: "unexpected number",
  output: "missing or unusable output",
  not_started: "not started",
  runner_lost: "outcome unknown",
  cancelled: "cancelled",
  lost: "node lost",
};

/** The error kinds that an attempt can end with. `too_large` exists only in old records. */
export const ERROR_KINDS = (Object.keys(KIND_LABELS) as ErrorKind[]).filter(
  (kind) => kind !== "too_large",
);

/** A short label for an error kind, for use in lists. */
export function errorKindLabel(kind: string): string {
  return KIND_LABELS[kind as ErrorKind] ?? kind;
}

/** The label for what triggered an execution. */
export function triggerLabel(run: { trigger: string; repair?: boolean; handles?: string }): string {
  const { trigger, repair, handles } = run;
  if (repair) return "Repair";
  if (handles && trigger === "manual") return "On failure";
  const known: Record<TriggerKind, string> = {
    schedule: "Schedule",
    manual: "On request",
    retry: "Retry",
    backfill: "Backfill",
  };
  return known[trigger as TriggerKind] ?? trigger;
}

/** Says whether an execution whose last attempt failed will be retried. */
export function describeRetry(state: string): string {
  if (state === "pending") return "A retry is scheduled.";
  if (state === "claimed") return "A retry is in progress.";
  return state === "failed" ? "No more retries are scheduled." : "";
}

/** The warning shown before a job with at-most-once delivery is run again. */
export const AT_MOST_ONCE_WARNING =
  "This job is delivered at most once, so a duplicate may be harmful. This sends another call, even if an earlier one arrived.";

interface Explanation {
  title: string;
  description: string;
  remedy: string;
}

/** Explanations for attempts that continued asynchronously after a 202 response. */
const DEFERRED: Record<string, Explanation> = {
  timeout: {
    title: "Target did not report in time",
    description: "It accepted the work, but a heartbeat or the result was overdue.",
    remedy:
      "Check that the work is running and can reach Tocsin's public URL, or raise the timeouts.",
  },
  exception: {
    title: "Target reported a failure",
    description: "It accepted the work, and could not complete it.",
    remedy: "See the attempt's error and the output.",
  },
  cancelled: {
    title: "Cancelled while running",
    description: "The work was cancelled after the target had accepted it.",
    remedy: "Part of it may be done; run it again if it is still needed.",
  },
};

/** Explanations by target kind, for errors that mean something else than for an HTTP call. */
const BY_TARGET: Record<string, Record<string, Explanation>> = {
  command: {
    timeout: {
      title: "Command timed out",
      description: "It ran longer than its timeout, or its runner stopped reporting.",
      remedy: "See in the output how far it got. Check the host, or raise the timeout.",
    },
    connection: {
      title: "Command did not start",
      description: "A secret that it needs was unavailable.",
      remedy: "Check the secret's source.",
    },
    cancelled: {
      title: "Command cancelled",
      description: "A user or a change to the job cancelled it.",
      remedy: "Part of it may be done; run it again if it is still needed.",
    },
  },
  function: {
    timeout: {
      title: "Function timed out",
      description: "It did not return within the timeout.",
      remedy: "Make it return sooner, or raise the timeout.",
    },
  },
};

/** Explains an error kind and suggests a fix. `target` is the kind of the job's target. */
export function explainError(kind: string, status: number | null, target = ""): Explanation {
  const special = (status === 202 ? DEFERRED : BY_TARGET[target])?.[kind];
  if (special) return special;
  const known: Record<ErrorKind, Explanation> = {
    timeout: {
      title: "Request timed out",
      description: "The response was not complete within the timeout.",
      remedy:
        "Check the timings of the attempt. If it waited for the first byte, make the target respond sooner or raise the timeout.",
    },
    connection: {
      title: "Connection failed",
      description: "The connection was refused, or closed before the response was complete.",
      remedy:
        "Check that the service is listening on this host and port, and that no firewall blocks it.",
    },
    exit: {
      title: "Command failed",
      description: "It started, but did not end successfully.",
      remedy: "Read its error and its output.",
    },
    keyword: {
      title: "Failed by keyword",
      description:
        "The response or output contains a failure keyword, or none of the success keywords.",
      remedy: "Read it below. If the run was in order, change the job's keywords.",
    },
    expect: {
      title: "Unexpected number",
      description:
        "The run ended normally, but a number in its output is missing or out of bounds.",
      remedy: "Check what the run has done before you retry it, or change the job's bounds.",
    },
    output: {
      title: "Missing or unusable output",
      description: "The run ended normally, but later jobs cannot get a value that it declares.",
      remedy:
        "Correct the job as the message says. If this run did its work, mark it as done and enter the value.",
    },
    not_started: {
      title: "Command did not start",
      description: "No runner took it in time, or the runner refused it or could not start it.",
      remedy: "Check the Runners page and the runner's configuration file.",
    },
    runner_lost: {
      title: "Outcome unknown",
      description: "The runner lost track of the command, for example because its host restarted.",
      remedy: "Check what the command has done before you retry it.",
    },
    dns: {
      title: "Host not found",
      description: "The host name in the URL could not be resolved.",
      remedy: "Check the host name and the DNS configuration of the Tocsin nodes.",
    },
    tls: {
      title: "TLS handshake failed",
      description:
        "The certificate may have expired, be for another host, or come from an untrusted authority.",
      remedy:
        "Renew or correct the target's certificate. For a private CA, add a credential with its certificate.",
    },
    protocol: {
      title: "Invalid HTTP response",
      description: "The response was not valid HTTP/1.1.",
      remedy: "Check the URL's scheme and port. A common cause is http:// with an HTTPS port.",
    },
    http_status: {
      title: statusTitle(status),
      description: "The status is not one of this job's success status codes.",
      remedy: statusRemedy(status),
    },
    redirect: {
      title: "Redirect not followed",
      description: "The redirect was invalid or exceeded the job's limit.",
      remedy: "Use the final URL, or allow more redirects.",
    },
    blocked: {
      title: "Address not allowed",
      description: "The egress rules block private, loopback and other reserved addresses.",
      remedy: "Use another URL, or ask an administrator whether the server may call this one.",
    },
    exception: {
      title: "Function raised an exception",
      description: "The function started but did not complete.",
      remedy: "See the traceback of the attempt.",
    },
    too_large: {
      title: "Response too large",
      description: "The response exceeded the size limit.",
      remedy: "Return a smaller response. Only its beginning is stored.",
    },
    cancelled: {
      title: "Cancelled while running",
      description: "A user or a change to the job cancelled the call before the response arrived.",
      remedy: "The target may have received the request. Run it again if needed.",
    },
    lost: {
      title: "Node lost during the call",
      description: "The node stopped or lost its lease before it could record the result.",
      remedy:
        "Check whether the call arrived. Receivers can recognize a repeat by Tocsin-Period-Key.",
    },
  };
  return (
    known[kind as ErrorKind] ?? {
      title: kind,
      description: "This error type is unknown to this version of the UI.",
      remedy: "Reload the page, and see the error message below.",
    }
  );
}

function statusTitle(status: number | null): string {
  if (status === null) return "Unexpected status";
  if (status === 401 || status === 403) return `Access denied (${status})`;
  if (status === 404 || status === 410) return `Not found (${status})`;
  if (status === 429) return "Rate limited (429)";
  if (status >= 500) return `Server error (${status})`;
  return `Unexpected status (${status})`;
}

function statusRemedy(status: number | null): string {
  if (status === 401 || status === 403)
    return "Check the job's authentication. Its token or password may have expired.";
  if (status === 404 || status === 410) return "Check the URL path and the method.";
  if (status === 429) return "Run the job less often, or add jitter.";
  if (status !== null && status >= 500) return "Check the target's logs.";
  if (status !== null && status >= 300 && status < 400)
    return "Use the final URL, or allow redirects.";
  return "If this status is expected, add it to the job's success status codes.";
}

export const POLICY_HELP = {
  overlap: {
    allow: "Runs may overlap.",
    skip: "Skip a run if the previous one is in progress.",
    queue: "Queue up to 10 runs and skip the rest.",
    replace: "Cancel the previous run and start the new one.",
  },
  misfire: {
    latest: "Run the latest misfire and skip older ones.",
    all: "Run all misfires, up to the maximum.",
    skip: "Skip misfires.",
  },
  track: {
    every:
      "Each run that fails or is lost stays under “Undone work” until it is repaired or marked.",
    latest: "The next success makes up for earlier failures, as for a backup or a poll.",
  },
  trackRecurring:
    "The next success makes up for earlier failures. Until then, a job that runs hourly or less often has its latest run under “Undone work”.",
  trackOnDemand:
    "A failed run with parameters or a body stays under “Undone work”. The next success makes up for any other.",
  trackOnce: {
    every:
      "If its run fails or is missed, it stays under “Undone work” until it is repaired or marked.",
    latest: "If its run fails, you get an alert, but it is not listed under “Undone work”.",
    /** For a job that sets `latest` itself. */
    dispensable:
      "If its run fails, it is not listed under “Undone work”. A rare failed call among many that work sends no alert.",
  },
  delivery: {
    at_least_once: "Retry if delivery is uncertain. Duplicates are possible.",
    at_most_once: "Never resend a call. A call may be lost.",
  },
} as const;

/**
 * What becomes of the failed runs of a job with this kind of schedule. `own` is the `track` that it
 * sets, and `applied` the one in force.
 */
export function describeTracking(kind: string, own: string, applied = own): string {
  const isOnce = kind === "at";
  if (kind === "on_demand" && !own && applied === "latest") return POLICY_HELP.trackOnDemand;
  if (kind !== "at" && !own && applied === "latest") return POLICY_HELP.trackRecurring;
  if (isOnce && own === "latest") return POLICY_HELP.trackOnce.dispensable;
  return POLICY_HELP[isOnce ? "trackOnce" : "track"][(own || applied) as "every"] ?? "";
}
