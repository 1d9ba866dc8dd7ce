import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import { downJobsQuery, lanesQuery } from "../api/queries";
import { asDuration } from "../charts/scale";
import { lanesOf, type View } from "../lib/timeline";

export const INITIAL_LANES = 60;
export const MAX_LANES = 500;

/** The period report for a view, and the lanes of the jobs and monitors that match `text`. */
export function useLanes(view: View, text: string, limit: number) {
  const search = { limit, ...(text ? { text } : {}) };
  const { data, error, refetch } = useQuery(
    lanesQuery({
      since: new Date(view.since).toISOString(),
      until: new Date(view.until).toISOString(),
      step: asDuration(view.step),
      ...search,
    }),
  );
  const down = useQuery(downJobsQuery(search)).data?.items;
  const shown = useMemo(() => data && lanesOf(data, down ?? []), [data, down]);
  return { data, shown, error, refetch };
}
