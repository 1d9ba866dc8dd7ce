import { useQueries, useQueryClient } from "@tanstack/react-query";
import { useEffect, useState } from "react";
import { backfillsQuery, overallState } from "../api/backfills";
import type { BackfillOut, BackfillState, RepairStepOut } from "../api/schema";
import { BackfillBar, BackfillSummary } from "../job/BackfillProgress";
import { count } from "../lib/text";
import { JobLink } from "./RepairSteps";
import { refreshWork } from "./requests";

/** Each job's progress is polled separately, so only this many unfinished ones at a time. */
const MAX_JOBS_FOLLOWED = 20;

const STATUS: Record<BackfillState, string> = {
  running:
    "The repair has started. It continues if you close this dialog, and each job's page shows its progress.",
  succeeded: "The repair has succeeded.",
  failed: "The repair has left work undone. Remove the cause, and repair again.",
  cancelled: "The repair was cancelled.",
};

/** The progress of each job of a repair that has started. */
export function RepairProgress({ steps }: { steps: readonly RepairStepOut[] }) {
  const [ended, setEnded] = useState(0);
  const followed = steps.slice(0, MAX_JOBS_FOLLOWED + ended);
  const lists = useQueries({ queries: followed.map((step) => backfillsQuery(step.job_id)) });
  const backfills = steps.map((step, index) =>
    lists[index]?.data?.items.find(({ id }) => id === step.backfill_id),
  );
  const found = backfills.filter((backfill) => backfill && backfill.state !== "running").length;
  if (found > ended) setEnded(found);
  const state = overallState({
    state: "succeeded",
    children: backfills.map((backfill) => backfill ?? { state: "running" }),
  });
  const client = useQueryClient();
  useEffect(() => {
    if (state !== "running") refreshWork(client);
  }, [client, state]);
  if (steps.length === 0) return <div role="status">There was nothing left to run.</div>;
  return (
    <div>
      <p style={{ margin: "0 0 10px" }} role="status">
        {STATUS[state]}
      </p>
      <ol className="repair-list" aria-label="Progress">
        {followed.map((step, index) => (
          <Step key={step.job_id} step={step} backfill={backfills[index]} />
        ))}
        {steps.length > followed.length && (
          <li className="dim">and {count(steps.length - followed.length, "more job")}</li>
        )}
      </ol>
    </div>
  );
}

function Step({ step, backfill }: { step: RepairStepOut; backfill: BackfillOut | undefined }) {
  // For example a waiting run, which starts by itself once its parent is repaired.
  const leftOut = backfill ? step.total - backfill.total : 0;
  return (
    <li>
      <div className="backfill-status">
        <JobLink id={step.job_id} name={step.job_name} />
        {backfill && <BackfillSummary progress={backfill} />}
      </div>
      {backfill && <BackfillBar parts={[backfill]} />}
      {leftOut > 0 && (
        <div className="dim">
          {count(leftOut, "run started by itself, or was", "runs started by themselves, or were")}{" "}
          settled meanwhile.
        </div>
      )}
      {backfill?.waiting_for && <div className="dim wrap">Waiting for {backfill.waiting_for}</div>}
      {backfill?.failures[0] && <div className="tone-bad wrap">{backfill.failures[0].error}</div>}
    </li>
  );
}
