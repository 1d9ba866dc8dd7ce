import { infiniteQueryOptions, keepPreviousData, queryOptions } from "@tanstack/react-query";
import type { ChunkSource } from "../api/chunks";
import { api, unwrap, unwrapResponse } from "../api/client";
import { PAGE_SIZE } from "../api/queries";
import type { MonitorOut, operations } from "../api/schema";

/** The server sends no live events for monitors, so they are polled. */
const POLL_INTERVAL_MS = 5_000;

/** The first element of all query keys that a change to a monitor invalidates. */
export const MONITORS = "monitors";

export type MonitorQuery = NonNullable<operations["listMonitors"]["parameters"]["query"]>;

export function monitorChunks(query: MonitorQuery): ChunkSource<MonitorOut> {
  return {
    key: [MONITORS, "chunks", query],
    size: PAGE_SIZE,
    pollIntervalMs: POLL_INTERVAL_MS,
    read: (cursor, signal) =>
      unwrap(
        api.GET("/api/v1/monitors", {
          params: {
            query: {
              ...query,
              include: "condition",
              limit: PAGE_SIZE,
              cursor: cursor ?? undefined,
            },
          },
          signal,
        }),
      ),
  };
}

export function recentResultsQuery(ids: readonly string[]) {
  return queryOptions({
    queryKey: [MONITORS, "recent", ids],
    queryFn: ({ signal }) =>
      unwrap(
        api.GET("/api/v1/monitors:recent", { params: { query: { monitor: [...ids] } }, signal }),
      ),
    enabled: ids.length > 0,
    refetchInterval: POLL_INTERVAL_MS,
  });
}

export function monitorPageQuery(query: MonitorQuery) {
  return queryOptions({
    queryKey: [MONITORS, "some", query],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/monitors", { params: { query }, signal })),
    placeholderData: keepPreviousData,
  });
}

/** The number of monitors by health. The server denies it to a key that is limited to tags. */
export function monitorCountQuery() {
  return queryOptions({
    queryKey: [MONITORS, "count"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/monitors:count", { signal })),
    refetchInterval: POLL_INTERVAL_MS,
    retry: false,
  });
}

export function sourcesQuery() {
  return queryOptions({
    queryKey: [MONITORS, "sources"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/sources", { signal })),
    refetchInterval: POLL_INTERVAL_MS,
  });
}

export function monitorQuery(ref: string) {
  return queryOptions({
    queryKey: [MONITORS, "one", ref],
    queryFn: ({ signal }) =>
      unwrap(
        api.GET("/api/v1/monitors/{ref}", {
          params: { path: { ref }, query: { include: "condition" } },
          signal,
        }),
      ),
    refetchInterval: POLL_INTERVAL_MS,
  });
}

/** A monitor's reports, newest first. */
export function reportsQuery(ref: string) {
  return infiniteQueryOptions({
    queryKey: [MONITORS, "reports", ref],
    queryFn: ({ pageParam, signal }) =>
      unwrap(
        api.GET("/api/v1/monitors/{ref}/reports", {
          params: { path: { ref }, query: { limit: 200, cursor: pageParam } },
          signal,
        }),
      ),
    initialPageParam: null as string | null,
    getNextPageParam: (page) => page.next_cursor,
  });
}

export function transitionsQuery(ref: string) {
  return infiniteQueryOptions({
    queryKey: [MONITORS, "transitions", ref],
    queryFn: ({ pageParam, signal }) =>
      unwrap(
        api.GET("/api/v1/monitors/{ref}/transitions", {
          params: { path: { ref }, query: { limit: 20, cursor: pageParam } },
          signal,
        }),
      ),
    initialPageParam: null as string | null,
    getNextPageParam: (page) => page.next_cursor,
  });
}

/** The body of a report as text, whatever its content type. */
export function outputQuery(monitor: string, report: string) {
  return queryOptions({
    queryKey: ["output", monitor, report],
    queryFn: () =>
      unwrap(
        api.GET("/api/v1/monitors/{ref}/reports/{report}/body", {
          params: { path: { ref: monitor, report } },
          parseAs: "text",
        }),
      ),
    staleTime: Number.POSITIVE_INFINITY,
  });
}

/** A setting that accepts what a warning is about. */
export type Waiver = keyof Pick<MonitorOut, "accept_unproven" | "accept_status_1">;

export const monitorMutations = {
  pause: (ref: string, until?: string, note: string | null = null) =>
    unwrap(
      api.POST("/api/v1/monitors/{ref}/pause", {
        params: { path: { ref } },
        body: until ? { until, note } : { note },
      }),
    ),
  accept: (ref: string, setting: Waiver) =>
    unwrap(
      api.PATCH("/api/v1/monitors/{ref}", {
        params: { path: { ref } },
        body: { [setting]: true },
      }),
    ),
  resume: (ref: string) =>
    unwrap(api.POST("/api/v1/monitors/{ref}/resume", { params: { path: { ref } } })),
  cancel: (ref: string, note: string | null) =>
    unwrap(
      api.POST("/api/v1/monitors/{ref}/cancel", { params: { path: { ref } }, body: { note } }),
    ),
  remove: async (ref: string) => {
    await unwrapResponse(api.DELETE("/api/v1/monitors/{ref}", { params: { path: { ref } } }));
  },
};
