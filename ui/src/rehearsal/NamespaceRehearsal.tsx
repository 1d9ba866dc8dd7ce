import { Button } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import type { FindingOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { Panel, SkeletonLines } from "../components/Panel";
import { lookupPath } from "../lib/paths";
import { count } from "../lib/text";
import { Findings } from "./Findings";
import { yearQuery } from "./queries";

/** How far into the future the timeline can be moved. */
const TIMELINE_HORIZON_MS = 59 * 86_400_000;

/** Simulates the next 12 months of all jobs, on request or immediately if `autoRun` is set. */
export function NamespaceRehearsal({
  autoRun,
  onShow,
}: {
  autoRun: boolean;
  onShow: (at: number) => void;
}) {
  const { data, error, isFetching, refetch } = useQuery({ ...yearQuery, enabled: autoRun });
  const renderActions = ({ at, jobs, job_count: number }: FindingOut) => (
    <>
      {number === 1 && jobs[0] && (
        <Button variant="subtle" size="compact-xs" component={Link} to={lookupPath("job", jobs[0])}>
          View job
        </Button>
      )}
      {at && data && Date.parse(at) < Date.parse(data.since) + TIMELINE_HORIZON_MS && (
        <Button variant="subtle" size="compact-xs" onClick={() => onShow(Date.parse(at))}>
          Show on timeline
        </Button>
      )}
    </>
  );
  return (
    <Panel
      title="Next 12 months"
      aside={
        <Button variant="default" size="compact-xs" onClick={() => void refetch()}>
          {data ? "Simulate again" : "Simulate"}
        </Button>
      }
    >
      {isFetching ? (
        <SkeletonLines count={2} />
      ) : error ? (
        <ErrorNote error={error} />
      ) : data ? (
        <>
          <Findings rehearsal={data} renderActions={renderActions} />
          {data.left_out > 0 && (
            <p className="dim">
              Too many jobs to simulate: {count(data.left_out, "job")} not included.
            </p>
          )}
        </>
      ) : (
        <span className="dim">
          Find load spikes, daylight saving effects and schedules that end.
        </span>
      )}
    </Panel>
  );
}
