import { useThrottledCallback } from "@mantine/hooks";
import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useLiveEvents } from "../api/liveContext";
import { chainQuery } from "../dependencies/query";
import { PERIODS } from "./queries";

const REFRESH_INTERVAL_MS = 1_500;

/**
 * Keeps the periods on a job's page up to date. Only events of its chain do that, because a grid
 * costs the server much more than the lists that every event refreshes.
 */
export function useLiveGrid(jobId: string) {
  const client = useQueryClient();
  const chain = useQuery(chainQuery("job", jobId)).data;
  const refresh = useThrottledCallback(
    () => void client.invalidateQueries({ queryKey: [PERIODS] }, { cancelRefetch: false }),
    REFRESH_INTERVAL_MS,
  );
  useLiveEvents((events) => {
    const ids = new Set(chain?.members.map(({ id }) => id));
    if (events.some(({ data }) => !chain || !data || ids.has(data.job_id ?? data.id))) refresh();
  });
}
