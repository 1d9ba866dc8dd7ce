import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { executionPageQuery } from "../api/queries";
import type { JobOut } from "../api/schema";
import { NextAttempt } from "../components/NextAttempt";
import { RetryNow } from "../components/RetryNow";
import { awaitsParents, unmetNames } from "../dependencies/parents";

/** An unfinished run that the user should know of before starting another one. */
export function WaitingRun({ job, onLeave }: { job: JobOut; onLeave: () => void }) {
  const query = executionPageQuery({ job: job.id, state: ["pending"], limit: 20 });
  const run = useQuery(query).data?.items.find((own) => own.next_attempt || awaitsParents(own));
  if (!run) return null;
  const isScheduled = !(job.inherited_schedule ?? job.schedule).on_demand;
  const takesTrigger = isScheduled && run.next_attempt && run.trigger === "schedule";
  return (
    <div className="note warn work-head">
      <div className="grow">
        {run.next_attempt ? (
          <>
            An earlier run waits to retry, with <NextAttempt run={run} />.
          </>
        ) : (
          `An earlier run waits for ${unmetNames(run)}.`
        )}{" "}
        {takesTrigger
          ? "“Now” stands for that run, and adds no other. "
          : job.overlap !== "replace" && "A new run does not cancel it. "}
        <Link className="link nowrap" to={`/executions/${run.id}`} onClick={onLeave}>
          View run
        </Link>
      </div>
      <RetryNow run={run} onStarted={onLeave} />
    </div>
  );
}
