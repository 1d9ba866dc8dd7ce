import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import { downJobsQuery, lanesQuery } from "../api/queries";
import { asDuration } from "../charts/scale";
import { type View, withDownJobs } from "../lib/timeline";

export const INITIAL_LANES = 60;
export const MAX_LANES = 500;

/** The lanes of the jobs and monitors that match `text`, including the jobs that are down. */
export function useLanes(view: View, text: string, limit: number) {
  const search = text ? { text } : {};
  const range = {
    since: new Date(view.since).toISOString(),
    until: new Date(view.until).toISOString(),
    step: asDuration(view.step),
    ...search,
  };
  const { data: first, error, refetch } = useQuery(lanesQuery({ ...range, limit }));
  const down = useQuery(downJobsQuery({ ...search, limit })).data?.items;
  // A job that is down may have runs in the range and still be beyond the limit. Only a longer
  // list tells that apart from a job without runs.
  const mayBeBeyondLimit = Boolean(
    first &&
      first.items.length < first.total &&
      down?.some((job) => !first.items.some((lane) => lane.job_id === job.id)),
  );
  const longer = useQuery({
    ...lanesQuery({ ...range, limit: MAX_LANES }),
    enabled: mayBeBeyondLimit,
  }).data?.items;
  const data = useMemo(
    () => first && withDownJobs(first, down ?? [], mayBeBeyondLimit ? (longer ?? []) : []),
    [first, down, longer, mayBeBeyondLimit],
  );
  return { data, error, refetch };
}
