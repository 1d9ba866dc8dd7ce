import { Radio } from "@mantine/core";
import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useId, useState } from "react";
import { useNavigate } from "react-router";
import { jobQuery } from "../api/jobs";
import { executionQuery } from "../api/queries";
import type { ChainProgressOut, ExecutionOut, RunnerOut, WorkSummaryOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { SkeletonLines } from "../components/Panel";
import { ChainProgress } from "../dependencies/ChainProgress";
import { dependenciesQuery } from "../dependencies/query";
import { TriggerChain } from "../dependencies/TriggerChain";
import { BackfillForm } from "../job/BackfillForm";
import type { Job } from "../lib/definition";
import { jobPath } from "../lib/paths";
import { lackedItsHost, periodOf } from "../lib/runs";
import { fetchSummary } from "../periods/queries";
import { CHECK_HELP, formatPeriod, formatPeriodOf, needsAttention } from "../periods/states";
import { findRunners } from "../runners/query";
import type { RunRequest } from "./dialog";
import { EntryText } from "./EntryText";
import RepairForm from "./RepairForm";
import { READ_ONCE } from "./requests";
import { defaultMode, findStoppedRollout, type RunMode } from "./runModes";
import { SingleRun } from "./SingleRun";
import { WaitingRun } from "./WaitingRun";
import { WorkButton } from "./WorkButton";

interface Props {
  request: RunRequest;
  onClose: () => void;
}

/** Runs a job now, for a date or for a range. */
export default function RunForm({ request, onClose }: Props) {
  const client = useQueryClient();
  const { id } = request.job;
  const { data, error } = useQuery({
    queryKey: ["run-choices", useId()],
    queryFn: async () => {
      const [job, summary] = await Promise.all([client.fetchQuery(jobQuery(id)), fetchSummary(id)]);
      const [{ children }, runners] = await Promise.all([
        client.fetchQuery(dependenciesQuery(job)),
        findRunners(client, job.target),
      ]);
      const stopped = findStoppedRollout(job, summary, request.repeat);
      const repeat = stopped ? await client.fetchQuery(executionQuery(stopped)) : request.repeat;
      return {
        job,
        summary,
        runners,
        repeat,
        continues: Boolean(stopped),
        hasChildren: children.length > 0,
      };
    },
    ...READ_ONCE,
  });
  if (error) return <ErrorNote error={error} />;
  return data ? <Modes {...data} request={request} onClose={onClose} /> : <SkeletonLines />;
}

type ModesProps = Props & {
  job: Job;
  summary: WorkSummaryOut;
  runners: RunnerOut[];
  hasChildren: boolean;
  repeat: ExecutionOut | undefined;
  /** Whether a repeat continues a rolling run that has stopped. */
  continues: boolean;
};

function Modes({
  job,
  summary,
  runners,
  hasChildren,
  repeat,
  continues,
  request,
  onClose,
}: ModesProps) {
  const { time } = request;
  const navigate = useNavigate();
  const mayRetry = useSession().refusal("retry") === null;
  const isScheduled = !(job.inherited_schedule ?? job.schedule).on_demand;
  const { timezone } = summary;
  const latest = isScheduled ? summary.latest : null;
  const isOwed = latest !== null && needsAttention(latest);
  // The children of a job without a schedule follow each of its runs.
  const leadsChain = isScheduled && hasChildren;
  const isOnAll = Boolean(job.target.all_runners);
  const options: Record<RunMode, false | [label: string, description?: string]> = {
    repair: isScheduled &&
      summary.lacks_parent &&
      mayRetry && ["Repair", "First runs the jobs that this one waits for."],
    latest: isOwed && [
      `For ${formatPeriodOf(latest, timezone)}`,
      isOnAll
        ? "Makes up for that run, on the runners that have not succeeded."
        : "Makes up for that run.",
    ],
    now: isScheduled
      ? [
          "Now",
          `An extra run, which replaces no scheduled one${leadsChain ? " and starts no other job" : ""}.`,
        ]
      : ["Now"],
    repeat: repeat !== undefined &&
      mayRetry && [
        `${continues ? "Continue the run of" : "As on"} ${formatPeriod(periodOf(repeat), timezone)} ${timezone}`,
        isOnAll && repeat.state !== "succeeded"
          ? "Repeats that run with its date and inputs. While its work is undone, the runners that have succeeded are left out."
          : "Repeats that run with its date and inputs, even if it succeeded.",
      ],
    chain: hasChildren &&
      (mayRetry || !isScheduled) && [
        "With the jobs that run after it",
        isScheduled ? undefined : "The same as Now, and shows each job until all have ended.",
      ],
    date: ["For a date"],
    range: isScheduled && mayRetry && ["For a range of dates"],
  };
  const picked = repeat ? "repeat" : "date";
  const unasked = isScheduled ? defaultMode(summary) : "now";
  const usual = time ? picked : unasked === "now" && continues && mayRetry ? "repeat" : unasked;
  const [mode, setMode] = useState(usual && options[usual] ? usual : null);
  const [chain, setChain] = useState<ChainProgressOut>();
  const showProgress = () => {
    onClose();
    void navigate(jobPath(job));
  };
  if (chain) return <ChainProgress jobId={job.id} started={chain} onClose={onClose} />;
  // A run on only some of the runners would not make up for one on all of them.
  const offersRunners =
    mode === "repeat"
      ? !isOnAll && repeat !== undefined && lackedItsHost(repeat)
      : !(isOnAll && (mode === "latest" || mode === "chain"));
  return (
    <div className="grid">
      <WaitingRun job={job} onLeave={onClose} />
      {latest && (isOwed || summary.track === "every") && (
        <div className={`note work-head${isOwed ? " warn" : ""}`}>
          <div className="grow">
            <strong>The latest scheduled run</strong>
            <EntryText entry={{ job_id: job.id, job_name: job.name, timezone, period: latest }} />
            {latest.status === "check" && `${CHECK_HELP} If it needs no run, mark it.`}
          </div>
          {latest.status === "check" && (
            <WorkButton action="mark" subjects={[{ ...job, kind: "job" }]} periods={[latest.id]} />
          )}
        </div>
      )}
      <Radio.Group label="What to run" value={mode} onChange={(value) => setMode(value as RunMode)}>
        <div className="work-options">
          {Object.entries(options).map(
            ([value, texts]) =>
              texts && <Radio key={value} value={value} label={texts[0]} description={texts[1]} />,
          )}
        </div>
      </Radio.Group>
      {mode === "repair" ? (
        <RepairForm request={{ jobs: [job] }} onClose={onClose} />
      ) : mode === "chain" && isScheduled ? (
        <TriggerChain job={job} onStarted={setChain} />
      ) : mode === "range" ? (
        <BackfillForm job={job} hasChildren={hasChildren} onDone={showProgress} />
      ) : (
        mode && (
          <SingleRun
            key={mode}
            job={job}
            mode={mode}
            time={mode === "latest" ? latest?.fire_time : mode === "date" ? time : undefined}
            zone={timezone}
            runners={offersRunners ? runners : []}
            earlier={mode === "latest" ? undefined : mode === "repeat" ? repeat : request.repeat}
            submitLabel={continues && mode === "repeat" ? "Continue the run" : undefined}
            onDone={onClose}
            onChainStarted={setChain}
          />
        )
      )}
    </div>
  );
}
