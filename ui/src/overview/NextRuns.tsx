import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { jobPageQuery } from "../api/queries";
import type { JobOut, NextFire } from "../api/schema";
import { Panel, SkeletonLines } from "../components/Panel";
import { useNow } from "../components/Time";
import { jobPath } from "../lib/paths";
import { formatDuration } from "../lib/time";

const MAX_RUNS = 6;

/** The next runs of jobs. A key that is limited to tags gets none with the statistics. */
export function NextRuns({ fires, limited }: { fires: NextFire[] | undefined; limited: boolean }) {
  const own = useQuery({
    ...jobPageQuery({ status: ["active"], sort: "next_fire_at", limit: MAX_RUNS }),
    enabled: limited,
  });
  const runs = limited ? own.data?.items.flatMap(nextRunOf) : fires;
  return (
    <Panel
      title="Next runs"
      flush
      aside={
        <Link className="link" to="/timeline">
          Timeline
        </Link>
      }
    >
      {!runs ? (
        <SkeletonLines count={MAX_RUNS} />
      ) : runs.length === 0 ? (
        <div className="blank">No job has a scheduled run.</div>
      ) : (
        <ul className="rows">
          {runs.slice(0, MAX_RUNS).map((run) => (
            <li key={run.job_id}>
              <Link className="name wrap" to={jobPath({ id: run.job_id })}>
                {run.job_name}
              </Link>
              <span className="end">
                <Countdown at={run.due} />
              </span>
            </li>
          ))}
        </ul>
      )}
    </Panel>
  );
}

function nextRunOf(job: JobOut): NextFire[] {
  return job.next_fire_at ? [{ job_id: job.id, job_name: job.name, due: job.next_fire_at }] : [];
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
