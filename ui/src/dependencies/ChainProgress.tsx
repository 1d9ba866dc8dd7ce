import { Button } from "@mantine/core";
import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useEffect } from "react";
import { Link } from "react-router";
import type { ChainProgressOut, ChainStepOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { StateBadge } from "../components/State";
import { PeriodBadge } from "../periods/PeriodBadge";
import { formatPeriod } from "../periods/states";
import { JobLink } from "../work/RepairSteps";
import { refreshWork } from "../work/requests";
import { chainProgressQuery } from "./query";
import "../work/work.css";

interface Props {
  jobId: string;
  /** The response to the trigger. */
  started: ChainProgressOut;
  onClose: () => void;
}

function describe({ finished, done }: ChainProgressOut): string {
  if (!finished) return "was triggered. It continues if you close this dialog.";
  return done ? "has succeeded." : "has left work undone.";
}

/** Follows a triggered chain until nothing can advance any more. */
export function ChainProgress({ jobId, started, onClose }: Props) {
  const client = useQueryClient();
  const { data: progress, error } = useQuery(chainProgressQuery(jobId, started));
  const { finished, fire_time, timezone, jobs, not_awaited } = progress;
  useEffect(() => {
    if (finished) refreshWork(client);
  }, [client, finished]);
  return (
    <div className="grid">
      <div role="status">
        The chain for {formatPeriod(fire_time, timezone)} {timezone} {describe(progress)}
      </div>
      <ol className="repair-list" aria-label="Progress">
        {jobs.map((step) => (
          <Step key={`${step.job_id}/${step.handles}`} step={step} />
        ))}
      </ol>
      {not_awaited.length > 0 && (
        <div className="dim wrap">
          This does not start {not_awaited.join(", ")}. A schedule or another parent does.
        </div>
      )}
      {error && <ErrorNote error={error} />}
      <div className="work-submit">
        {/* The button that had the focus is gone. */}
        <Button size="md" variant={finished ? "filled" : "default"} autoFocus onClick={onClose}>
          {finished ? "Done" : "Close"}
        </Button>
      </div>
    </div>
  );
}

function Step({
  step: { job_id, job_name, result, execution_id, cause, handles },
}: {
  step: ChainStepOut;
}) {
  return (
    <li>
      <div className="work-entry">
        <span className="grow wrap">
          <JobLink id={job_id} name={job_name} />
          {handles && `, the handler of ${handles}`}
        </span>{" "}
        {result && result !== "waiting" ? (
          <StateBadge state={result} />
        ) : (
          <PeriodBadge status={execution_id && !result ? "in_progress" : "waiting"} />
        )}{" "}
        {execution_id && (
          <Link
            className="link"
            to={`/executions/${execution_id}`}
            aria-label={`View run of ${job_name}`}
          >
            View run
          </Link>
        )}
      </div>
      {cause && <div className={`wrap ${result === "failed" ? "tone-bad" : "dim"}`}>{cause}</div>}
    </li>
  );
}
