import { infiniteQueryOptions, keepPreviousData, queryOptions } from "@tanstack/react-query";
import { api, unwrap, unwrapResponse } from "../api/client";
import { canRefetch, readPage } from "../api/pages";
import { isMissing } from "../api/problem";
import type { operations, SilenceIn } from "../api/schema";

/** The server sends no live events for these resources, so they are polled. */
const POLL_INTERVAL_MS = 5_000;

/** A `refetchInterval` that stops polling once the resource is not found. */
const pollUnlessMissing = ({ state }: { state: { error: unknown } }) =>
  isMissing(state.error) ? false : POLL_INTERVAL_MS;

export type IncidentQuery = NonNullable<operations["listIncidents"]["parameters"]["query"]>;

/** The sidebar and the tab's icon share this request. `early.js` starts it before they load. */
export const openIncidentsQuery = () => incidentsQuery({ open: true, limit: 50 });

export function incidentsQuery(query: IncidentQuery) {
  return queryOptions({
    queryKey: ["incidents", "list", query],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/incidents", { params: { query }, signal })),
    placeholderData: keepPreviousData,
    refetchInterval: POLL_INTERVAL_MS,
  });
}

/** Open incidents, in pages that are large enough to sort by urgency. */
export function openIncidentPagesQuery(query: IncidentQuery) {
  return infiniteQueryOptions({
    queryKey: ["incidents", "open", query],
    queryFn: ({ pageParam: cursor, signal }) =>
      unwrap(
        api.GET("/api/v1/incidents", {
          params: { query: { ...query, open: true, limit: 200, cursor } },
          signal,
        }),
      ),
    initialPageParam: null as string | null,
    getNextPageParam: (page) => page.next_cursor,
    placeholderData: keepPreviousData,
    refetchInterval: POLL_INTERVAL_MS,
  });
}

/** Closed incidents, loaded page by page. */
export function closedIncidentsQuery(query: IncidentQuery) {
  return infiniteQueryOptions({
    queryKey: ["incidents", "closed", query],
    queryFn: ({ pageParam, signal }) =>
      readPage(25, pageParam, (page) =>
        unwrap(
          api.GET("/api/v1/incidents", {
            params: { query: { ...query, open: false, ...page } },
            signal,
          }),
        ),
      ),
    initialPageParam: null as string | null,
    getNextPageParam: (page) => page.next_cursor,
    enabled: ({ state }) => canRefetch(state.data),
    placeholderData: keepPreviousData,
  });
}

export function incidentQuery(ref: string) {
  return queryOptions({
    queryKey: ["incidents", "one", ref],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/incidents/{ref}", { params: { path: { ref } }, signal })),
    refetchInterval: pollUnlessMissing,
  });
}

export function incidentDeliveriesQuery(ref: string) {
  return queryOptions({
    queryKey: ["incidents", "told", ref],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/incidents/{ref}/deliveries", { params: { path: { ref } }, signal })),
    refetchInterval: pollUnlessMissing,
  });
}

export function incidentTimelineQuery(ref: string) {
  return queryOptions({
    queryKey: ["incidents", "timeline", ref],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/incidents/{ref}/timeline", { params: { path: { ref } }, signal })),
    refetchInterval: pollUnlessMissing,
  });
}

export const incidentMutations = {
  acknowledge: (ref: string, note: string | null = null) =>
    unwrap(
      api.POST("/api/v1/incidents/{ref}/acknowledge", {
        params: { path: { ref } },
        body: { note },
      }),
    ),
  accept: (ref: string) =>
    unwrap(api.POST("/api/v1/incidents/{ref}/accept", { params: { path: { ref } } })),
  close: (ref: string, note: string | null) =>
    unwrap(
      api.POST("/api/v1/incidents/{ref}/close", { params: { path: { ref } }, body: { note } }),
    ),
};

// --- channels

export function alertingQuery() {
  return queryOptions({
    queryKey: ["channels", "alerting", "status"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/alerting", { signal })),
    refetchInterval: POLL_INTERVAL_MS,
  });
}

export function channelsQuery() {
  return queryOptions({
    queryKey: ["channels"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/channels", { signal })),
    refetchInterval: POLL_INTERVAL_MS,
  });
}

export function channelKindsQuery() {
  return queryOptions({
    queryKey: ["channel-kinds"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/channel-kinds", { signal })),
    staleTime: Number.POSITIVE_INFINITY,
  });
}

export function channelQuery(name: string) {
  return queryOptions({
    queryKey: ["channels", "one", name],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/channels/{name}", { params: { path: { name } }, signal })),
  });
}

/** The deliveries to a channel, newest first. */
export function deliveriesQuery(name: string) {
  return infiniteQueryOptions({
    queryKey: ["channels", "deliveries", name],
    queryFn: ({ pageParam, signal }) =>
      unwrap(
        api.GET("/api/v1/channels/{name}/deliveries", {
          params: { path: { name }, query: { limit: 25, cursor: pageParam } },
          signal,
        }),
      ),
    initialPageParam: null as string | null,
    getNextPageParam: (page) => page.next_cursor,
    refetchInterval: (query) =>
      (query.state.data?.pages.length ?? 0) > 1 ? false : POLL_INTERVAL_MS,
  });
}

export function testChannel(name: string) {
  return unwrap(api.POST("/api/v1/channels/{name}/test", { params: { path: { name } } }));
}

// --- rules and silences

export function rulesQuery() {
  return queryOptions({
    queryKey: ["rules"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/rules", { signal })),
  });
}

export function silencesQuery() {
  return queryOptions({
    queryKey: ["silences"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/silences", { signal })),
    refetchInterval: POLL_INTERVAL_MS,
  });
}

export const silenceMutations = {
  put: (name: string, body: SilenceIn) =>
    unwrap(api.PUT("/api/v1/silences/{name}", { params: { path: { name } }, body })),
  remove: async (name: string) => {
    await unwrapResponse(api.DELETE("/api/v1/silences/{name}", { params: { path: { name } } }));
  },
};
