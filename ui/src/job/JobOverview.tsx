import { useQuery } from "@tanstack/react-query";
import { lazy, Suspense } from "react";
import { Link } from "react-router";
import type { ExecutionOut, JobOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { ExecutionDetails } from "../components/ExecutionRows";
import { Panel, SkeletonLines } from "../components/Panel";
import { StateBadge } from "../components/State";
import { ClockTime } from "../components/Time";
import { JobChain } from "../dependencies/JobChain";
import { shownState } from "../lib/labels";
import { periodOf } from "../lib/runs";
import { formatMillis } from "../lib/time";
import { NumberCharts } from "../numbers/NumberCharts";
import { kindOf } from "../targets";
import { JobBackfill } from "./JobBackfill";
import { JobCharts } from "./JobCharts";
import { SkippingNote } from "./SkippingNote";
import { TriggerUrl } from "./TriggerUrl";
import { recentRunsQuery } from "./useJobProblem";

const RUNS_SHOWN = 5;

const LastOutput = lazy(() => import("./LastOutput"));

interface Props {
  job: JobOut;
  /** The id of the failed run whose output is already at the top of the page. */
  explainedRun: string | null;
}

/** The Overview tab: the recent runs, a command's last output, the chain, and then the charts. */
export function JobOverview({ job, explainedRun }: Props) {
  const history = useQuery(recentRunsQuery(job.id));
  const runs = history.data?.items;
  const last = kindOf(job.target) === "command" ? lastStarted(runs ?? []) : undefined;
  return (
    <div className="grid">
      {runs?.some((run) => run.reason === "overlap") && <SkippingNote job={job} />}
      <Panel
        title="Recent runs"
        flush
        aside={
          <Link className="link" to="?tab=history">
            All runs
          </Link>
        }
      >
        {runs?.length ? (
          <ul className="rows runs">
            {runs.slice(0, RUNS_SHOWN).map((run) => (
              <Run key={run.id} run={run} />
            ))}
          </ul>
        ) : runs ? (
          <div className="blank">No runs yet.</div>
        ) : history.error ? (
          <ErrorNote error={history.error} retry={() => void history.refetch()} />
        ) : (
          <SkeletonLines count={RUNS_SHOWN} />
        )}
      </Panel>
      {last && last.id !== explainedRun && (
        <Suspense fallback={null}>
          <LastOutput key={last.id} run={last} />
        </Suspense>
      )}
      <JobBackfill job={job} />
      <JobChain job={job} />
      {(job.inherited_schedule ?? job.schedule).on_demand && <TriggerUrl job={job} />}
      <NumberCharts kind="jobs" of={job} />
      {runs && <JobCharts job={job} runs={runs} />}
    </div>
  );
}

/** The newest run that has made an attempt or is making one. A skipped run has no output. */
function lastStarted(runs: readonly ExecutionOut[]): ExecutionOut | undefined {
  return runs.find((run) => run.attempt_count > 0 || shownState(run) === "claimed");
}

function Run({ run }: { run: ExecutionOut }) {
  return (
    <li>
      <StateBadge state={shownState(run)} />
      <Link className="link when num" to={`/executions/${run.id}`}>
        <ClockTime at={periodOf(run)} />
      </Link>
      <span className="took num">{formatMillis(run.duration_ms)}</span>
      <span className="run-text dim cut">
        <ExecutionDetails execution={run} />
        {run.attempt_count > 1 && ` (${run.attempt_count} attempts)`}
      </span>
    </li>
  );
}
