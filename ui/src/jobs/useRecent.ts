import { useDebouncedValue } from "@mantine/hooks";
import { useQueries } from "@tanstack/react-query";
import type { Chunks } from "../api/chunks";
import { recentExecutionsQuery } from "../api/queries";
import type { JobOut, JobRecentOut } from "../api/schema";

const BLOCK_SIZE = 25;
const DEBOUNCE_MS = 100;

/** The recent results of the visible jobs, fetched when scrolling stops. */
export function useRecent(
  list: Chunks<JobOut>,
  first: number,
  last: number,
): ReadonlyMap<string, JobRecentOut> {
  const [settled] = useDebouncedValue(
    `${Math.floor(first / BLOCK_SIZE)} ${Math.floor(last / BLOCK_SIZE)}`,
    DEBOUNCE_MS,
  );
  const [from, to] = settled.split(" ").map(Number) as [number, number];
  const blocks = Array.from({ length: to - from + 1 }, (_, index) =>
    Array.from(
      { length: BLOCK_SIZE },
      (_, row) => list.at((from + index) * BLOCK_SIZE + row)?.id,
    ).filter((id) => id !== undefined),
  );
  const results = useQueries({ queries: blocks.map((ids) => recentExecutionsQuery(ids, 20)) });
  const found = new Map<string, JobRecentOut>();
  for (const result of results) {
    for (const recent of result.data?.items ?? []) found.set(recent.job_id, recent);
  }
  return found;
}
