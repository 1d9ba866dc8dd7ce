import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { api, unwrap } from "../api/client";
import { lastError, NextAttempt } from "../components/NextAttempt";
import { Panel } from "../components/Panel";
import { RetryNow } from "../components/RetryNow";
import { jobPath } from "../lib/paths";

const MAX_RUNS = 3;
const COUNTED_RUNS = 100;
const POLL_INTERVAL_MS = 5_000;

/** The newest runs that have failed an attempt. They have no incident until the last one fails. */
export function Retries() {
  const query = { retrying: true, limit: COUNTED_RUNS };
  const waiting = useQuery({
    queryKey: ["retries"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/executions", { params: { query }, signal })),
    refetchInterval: POLL_INTERVAL_MS,
  });
  const runs = waiting.data?.items ?? [];
  if (runs.length === 0) return null;
  return (
    <Panel title="Waiting to retry" flush>
      <ul className="entries">
        {runs.slice(0, MAX_RUNS).map((run) => (
          <li key={run.id} className="entry">
            <div className="entry-text wrap">
              <Link className="name entry-name" to={jobPath({ id: run.job_id })}>
                {run.job_name}
              </Link>
              <div className="dim">
                {lastError(run)}; <NextAttempt run={run} />
              </div>
            </div>
            <RetryNow run={run} />
          </li>
        ))}
        {runs.length > MAX_RUNS && (
          <li className="entry dim">
            and {runs.length === COUNTED_RUNS && "at least "}
            {runs.length - MAX_RUNS} more
          </li>
        )}
      </ul>
    </Panel>
  );
}
