import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { executionPageQuery } from "../api/queries";
import type { JobOut } from "../api/schema";
import { NextAttempt } from "../components/NextAttempt";
import { awaitsParents, unmetNames } from "../dependencies/parents";

/** A run that will call the target too, if the user starts another one now. */
export function WaitingRun({ job, onLeave }: { job: JobOut; onLeave: () => void }) {
  const query = executionPageQuery({ job: job.id, state: ["pending"], limit: 20 });
  const run = useQuery(query).data?.items.find((own) => own.next_attempt || awaitsParents(own));
  if (!run) return null;
  return (
    <div className="note warn">
      <div className="grow">
        {run.next_attempt ? (
          <>
            An earlier run waits to retry, with <NextAttempt run={run} />.
          </>
        ) : (
          `An earlier run waits for ${unmetNames(run)}.`
        )}{" "}
        {job.overlap !== "replace" && "A new run does not cancel it. "}
        <Link className="link nowrap" to={`/executions/${run.id}`} onClick={onLeave}>
          View run
        </Link>
      </div>
    </div>
  );
}
