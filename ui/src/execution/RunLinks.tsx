import { Link } from "react-router";
import type { ExecutionOut } from "../api/schema";

/** The rows of a run's details that lead to other runs. */
export function RunLinks({
  execution: { retry_of, handles, handler },
}: {
  execution: ExecutionOut;
}) {
  return (
    <>
      {retry_of && (
        <>
          <dt>Retry of</dt>
          <dd>
            <Link className="link mono" to={`/executions/${retry_of}`}>
              {retry_of}
            </Link>
          </dd>
        </>
      )}
      {handles && (
        <>
          <dt>Handles</dt>
          <dd>
            <Link className="link" to={`/executions/${handles}`}>
              The failed run
            </Link>
          </dd>
        </>
      )}
      {handler?.execution_id && (
        <>
          <dt>On failure</dt>
          <dd>
            <Link className="link" to={`/executions/${handler.execution_id}`}>
              The handler's run
            </Link>
          </dd>
        </>
      )}
    </>
  );
}
