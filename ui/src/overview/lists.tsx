import { useQuery } from "@tanstack/react-query";
import { Link, useNavigate } from "react-router";
import { clusterQuery, executionPageQuery } from "../api/queries";
import type { ExecutionOut, NextFire } from "../api/schema";
import { LoadMore } from "../components/LoadMore";
import { NodeList } from "../components/Nodes";
import { Panel, SkeletonLines } from "../components/Panel";
import { StateMark } from "../components/State";
import { RelTime, useNow } from "../components/Time";
import { describeReason, reasonLabel, stateDisplay } from "../lib/labels";
import { count } from "../lib/text";
import { formatDuration } from "../lib/time";

export const LIST_LENGTH = 8;
export const SKIPPED_RUNS_PATH = "/executions?state=skipped&state=cancelled";

/** The next scheduled runs, each with a countdown. */
export function NextRuns({ runs }: { runs: readonly NextFire[] }) {
  if (runs.length === 0) return <div className="blank">No runs are scheduled.</div>;
  return (
    <ul className="rows">
      {runs.slice(0, LIST_LENGTH).map((run) => (
        <li key={run.job_id}>
          <Link className="name wrap" to={`/jobs/${encodeURIComponent(run.job_name)}`}>
            {run.job_name}
          </Link>
          <span className="end">
            <Countdown at={run.due} />
          </span>
        </li>
      ))}
    </ul>
  );
}

function Countdown({ at }: { at: string }) {
  const now = useNow();
  const left = Date.parse(at) - now;
  const text = left < 1_000 ? "now" : `in ${formatDuration(left)}`;
  return (
    <time dateTime={at} data-at={Date.parse(at)} className={left < 10_000 ? "tone-busy" : ""}>
      {text}
    </time>
  );
}

/** Recent skipped and cancelled executions, with their reasons. */
export function SkippedRuns() {
  const navigate = useNavigate();
  const skipped = useQuery(
    executionPageQuery({ state: ["skipped", "cancelled"], limit: LIST_LENGTH }),
  );
  if (!skipped.data) return <SkeletonLines count={4} />;
  const { items, stopped } = skipped.data;
  const more = stopped && (
    <LoadMore
      noun="executions"
      stopped
      empty={items.length === 0}
      onClick={() => void navigate(SKIPPED_RUNS_PATH)}
    />
  );
  if (items.length === 0) {
    return more || <div className="blank">No runs were skipped or cancelled.</div>;
  }
  return (
    <>
      <ul className="rows">
        {items.map((execution: ExecutionOut) => (
          <li key={execution.id}>
            <StateMark state={execution.state} />
            <Link className="name wrap" to={`/executions/${execution.id}`}>
              {execution.job_name}
            </Link>
            <span
              className="dim cut beside"
              data-tip={`${execution.skipped_count && execution.skipped_count > 1 ? `${count(execution.skipped_count, "run")}: ` : ""}${describeReason(execution.reason)}`}
            >
              {execution.skipped_count && execution.skipped_count > 1
                ? `${execution.skipped_count}× `
                : ""}
              {execution.reason
                ? reasonLabel(execution.reason)
                : stateDisplay(execution.state).label}
            </span>
            <span className="end">
              <RelTime at={execution.fire_time} />
            </span>
          </li>
        ))}
      </ul>
      {more}
    </>
  );
}

/** The overview's list of cluster nodes. */
export function Nodes() {
  const cluster = useQuery(clusterQuery());
  const data = cluster.data;
  return (
    <Panel
      title="Nodes"
      flush
      aside={
        <Link className="link" to="/cluster">
          Cluster
        </Link>
      }
    >
      {data ? <NodeList cluster={data} /> : <SkeletonLines count={1} />}
    </Panel>
  );
}
