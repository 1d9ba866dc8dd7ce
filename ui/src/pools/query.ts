import { queryOptions } from "@tanstack/react-query";
import { fetchJson } from "../api/client";
import type { PoolList, PoolOut, PoolQueueOut } from "../api/schema";

const POOLS = "/api/v1/pools";

/** Pools are polled, because no live event is sent when an execution starts waiting. */
export const POLL_INTERVAL_MS = 2_000;

export const poolPage = (name: string) => `/pools/${encodeURIComponent(name)}`;

export const poolPath = (name: string) => `${POOLS}/${encodeURIComponent(name)}`;

export const poolsQuery = queryOptions({
  queryKey: ["pools"],
  queryFn: () => fetchJson<PoolList>("GET", POOLS),
});

export const poolUsageQuery = (name: string) =>
  queryOptions({
    queryKey: ["pools", name, "use"],
    queryFn: async () => {
      const path = poolPath(name);
      const pool = await fetchJson<PoolOut>("GET", path);
      return { pool, queue: await fetchJson<PoolQueueOut>("GET", `${path}/queue`) };
    },
    refetchInterval: POLL_INTERVAL_MS,
  });

/** The label for a pool's state. */
export function poolStateLabel({ paused, concurrency, held_until }: PoolOut): string {
  if (paused || concurrency === 0) return "Paused";
  return held_until ? "Throttled" : "Active";
}

/** A pool's limits in words: `2 at a time, 10/second`. */
export function describeLimits({ concurrency, rate, burst }: PoolOut): string {
  const slots = concurrency !== null && `${concurrency} at a time`;
  return [slots, rate, burst && `burst ${burst}`].filter(Boolean).join(", ");
}
