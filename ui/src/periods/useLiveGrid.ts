import { useThrottledCallback } from "@mantine/hooks";
import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useLiveEvents } from "../api/liveContext";
import { GRIDS, periodGridQuery } from "./queries";

const REFRESH_INTERVAL_MS = 1_500;

/**
 * The newest page of a job's grid. Only events of its own rows refresh the pages, because a grid
 * costs the server much more than the lists that every event refreshes.
 */
export function useLiveGrid(jobId: string) {
  const client = useQueryClient();
  const grid = useQuery(periodGridQuery(jobId)).data;
  const refresh = useThrottledCallback(
    () => void client.invalidateQueries({ queryKey: [GRIDS] }, { cancelRefetch: false }),
    REFRESH_INTERVAL_MS,
  );
  useLiveEvents((events) => {
    const ids = new Set(grid?.rows.map((row) => row.id));
    if (events.some(({ data }) => !grid || !data || ids.has(data.job_id ?? data.id))) refresh();
  });
  return grid;
}
