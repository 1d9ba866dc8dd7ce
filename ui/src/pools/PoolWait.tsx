import { Link } from "react-router";
import type { PoolWaitOut } from "../api/schema";
import { RelTime } from "../components/Time";
import { poolPage } from "./query";

/** What an execution waits for, and which executions hold the slots. */
export function PoolWait({ wait }: { wait: PoolWaitOut }) {
  return (
    <div className="note warn">
      <div>
        <strong>
          Waiting for the pool{" "}
          <Link className="link" to={poolPage(wait.pool)}>
            {wait.pool}
          </Link>
          : {wait.description}.
        </strong>
        <div>
          Queue position {wait.position.toLocaleString("en")}, queued <RelTime at={wait.since} />.
        </div>
        {wait.held_until && (
          <div>
            The pool resumes <RelTime at={wait.held_until} />.
          </div>
        )}
        {wait.reason === "concurrency" &&
          wait.holders.map((holder) => (
            <div key={holder.execution_id}>
              <Link className="link" to={`/executions/${holder.execution_id}`}>
                {holder.job_name}
              </Link>{" "}
              started <RelTime at={holder.since} />.
            </div>
          ))}
      </div>
    </div>
  );
}
