import { queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import type { PoolOut } from "../api/schema";

/** Pools are polled, because no live event is sent when an execution starts waiting. */
export const POLL_INTERVAL_MS = 2_000;

export const poolPage = (name: string) => `/pools/${encodeURIComponent(name)}`;

export const poolsQuery = queryOptions({
  queryKey: ["pools"],
  queryFn: () => unwrap(api.GET("/api/v1/pools")),
});

export const poolUsageQuery = (name: string) =>
  queryOptions({
    queryKey: ["pools", name, "use"],
    queryFn: async () => {
      const params = { path: { name } };
      const pool = await unwrap(api.GET("/api/v1/pools/{name}", { params }));
      return { pool, queue: await unwrap(api.GET("/api/v1/pools/{name}/queue", { params })) };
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
