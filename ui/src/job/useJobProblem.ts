import { useQuery } from "@tanstack/react-query";
import { lacksRun } from "../alerts/format";
import { executionPageQuery } from "../api/queries";
import type { JobOut } from "../api/schema";
import { awaitsParents } from "../dependencies/parents";
import { dependenciesQuery } from "../dependencies/query";
import { canTrigger } from "../jobs/query";
import { PERIODS, POLL_INTERVAL_MS } from "../periods/queries";
import { useOpenIncident } from "../subject/useOpenIncident";
import { choicesQuery, listUndone } from "../work/requests";

/** More would push the recent runs off the screen. Repair and Mark list them all. */
const UNDONE_SHOWN = 2;

/** The executions that the parts of a job's page share. */
export const recentRunsQuery = (job: string) => executionPageQuery({ job, limit: 100 });

export type JobProblem = NonNullable<ReturnType<typeof useJobProblem>>;

/** Everything that is wrong with a job or holds it up, or `null` if nothing does. */
export function useJobProblem(job: JobOut) {
  const { incident, entry } = useOpenIncident(job.id);
  // Only a job with parents can have a run that waits for one.
  const hasParents = Boolean(job.after);
  const runs = useQuery({ ...recentRunsQuery(job.id), enabled: hasParents }).data?.items;
  const retries = useQuery(executionPageQuery({ job: job.id, retrying: true, limit: 1 }));
  const order = useQuery({ ...dependenciesQuery(job), enabled: (job.after?.length ?? 0) > 1 }).data
    ?.warning;
  const undone = useQuery({
    queryKey: [PERIODS, "first undone", job.id],
    queryFn: () => listUndone({ job: job.id, ranges: true, limit: UNDONE_SHOWN }),
    refetchInterval: POLL_INTERVAL_MS,
  });
  // A repair omits paused jobs.
  const mayRepair = canTrigger(job) && job.status !== "paused";
  const choices = useQuery({ ...choicesQuery(job.id), enabled: mayRepair }).data ?? [];
  const toRepair = mayRepair ? choices.filter((choice) => choice.preselected) : [];

  const { reason, since, execution_id, error, phrase, failure_phrase } = job.health ?? {};
  const failure = job.failing_since ? { trouble: "failed", phrase: failure_phrase } : null;
  // A large incident lists only some of its jobs, but their health says the same.
  const alert =
    entry ?? (reason && reason !== "undone" && since ? { trouble: reason, phrase } : null);
  const waiting = hasParents ? runs?.find(awaitsParents) : undefined;
  const retrying = retries.data?.items.find((run) => run.job_id === job.id);
  const { total = 0, expired = 0 } = undone.data ?? {};
  const lacksWork = total + expired + toRepair.length > 0;
  if (
    !(failure || alert || waiting || retrying || order || job.warning || lacksWork || undone.error)
  )
    return null;
  const failed = job.last_execution?.state === "failed" ? job.last_execution : null;
  return {
    incident: failure || alert || waiting ? incident : undefined,
    entry,
    condition: failure ?? alert,
    error: entry?.error ?? ((failure || alert) && error),
    /** The id of the run that explains the condition. */
    run:
      (failure && failed?.id) ??
      entry?.execution_id ??
      (failure || alert ? execution_id : null) ??
      retrying?.id ??
      null,
    waiting,
    retrying,
    /** Set if another order of its parents would give it fresher results. */
    order,
    onlyWaits: waiting !== undefined && !(failure || retrying),
    undone: undone.data,
    undoneError: undone.error,
    toRepair,
    repairable:
      mayRepair &&
      (failure !== null || (entry !== undefined && lacksRun(entry)) || total + toRepair.length > 0),
  };
}
