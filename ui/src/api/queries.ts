import { keepPreviousData, queryOptions } from "@tanstack/react-query";
import { randomUuid } from "../lib/uuid";
import type { ChunkSource } from "./chunks";
import { api, unwrap, unwrapResponse } from "./client";
import { readAll, readPage, SEARCH_REQUESTS } from "./pages";
import { ApiError } from "./problem";
import type {
  ErrorKind,
  ExecutionOut,
  JobIn,
  JobOut,
  JobPauseIn,
  operations,
  ReadyOut,
  ScheduleIn,
  TriggerIn,
} from "./schema";

/** The first element of each query key. Live events invalidate queries by these prefixes. */
export const queryKeys = {
  jobs: "jobs",
  job: "job",
  recent: "recent",
  executions: "executions",
  execution: "execution",
  stats: "stats",
  health: "health",
  cluster: "cluster",
  timeline: "timeline",
} as const;

export type JobQuery = NonNullable<operations["listJobs"]["parameters"]["query"]>;
export type ExecutionQuery = NonNullable<operations["listExecutions"]["parameters"]["query"]>;

export const PAGE_SIZE = 100;

export function statsQuery(window: string, step: string) {
  return queryOptions({
    queryKey: [queryKeys.stats, window, step],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/stats", { params: { query: { window, step } }, signal })),
    placeholderData: keepPreviousData,
    refetchInterval: 15_000,
  });
}

export function healthQuery() {
  return queryOptions({
    queryKey: [queryKeys.health, "healthz"],
    queryFn: ({ signal }) => unwrap(api.GET("/healthz", { signal })),
    refetchInterval: 10_000,
    refetchIntervalInBackground: true,
  });
}

export function readyQuery() {
  return queryOptions({
    queryKey: [queryKeys.health, "readyz"],
    // A 503 response has a useful body: it lists the checks that failed.
    queryFn: async ({ signal }) => {
      const request = api.GET("/readyz", { signal });
      try {
        return await unwrap(request);
      } catch (error) {
        if (!(error instanceof ApiError && error.status === 503)) throw error;
        // The 503 of a proxy has no checks.
        const body = (await request).error as ReadyOut | undefined;
        if (!body?.checks) throw error;
        return body;
      }
    },
    refetchInterval: 10_000,
  });
}

export function clusterQuery() {
  return queryOptions({
    queryKey: [queryKeys.cluster],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/cluster", { signal })),
    refetchInterval: 3_000,
  });
}

/** No event says that a job has become late, so its health is also polled. */
const HEALTH_POLL_MS = 15_000;

export function jobChunks(query: JobQuery): ChunkSource<JobOut> {
  return {
    key: [queryKeys.jobs, "chunks", query],
    size: PAGE_SIZE,
    pollIntervalMs: HEALTH_POLL_MS,
    read: (cursor, signal) =>
      unwrap(
        api.GET("/api/v1/jobs", {
          params: {
            query: { ...query, include: "health", limit: PAGE_SIZE, cursor: cursor ?? undefined },
          },
          signal,
        }),
      ),
  };
}

/** The number of jobs by health. */
export function jobCountQuery() {
  return queryOptions({
    queryKey: [queryKeys.jobs, "count"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/jobs:count", { signal })),
    refetchInterval: HEALTH_POLL_MS,
  });
}

/** The tags that are in use. */
export function tagsQuery(kind: "job" | "monitor") {
  return queryOptions({
    queryKey: ["tags", kind],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/tags", { params: { query: { kind } }, signal })),
  });
}

/** The jobs that are down, with their health. */
export function downJobsQuery(query: Pick<JobQuery, "text" | "limit">) {
  return queryOptions({
    ...jobPageQuery({ ...query, health: ["down"], include: "health" }),
    refetchInterval: HEALTH_POLL_MS,
  });
}

export function jobPageQuery(query: JobQuery) {
  return queryOptions({
    queryKey: [queryKeys.jobs, "some", query],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/jobs", { params: { query }, signal })),
    placeholderData: keepPreviousData,
  });
}

export function recentExecutionsQuery(ids: readonly string[], count: number) {
  return queryOptions({
    queryKey: [queryKeys.recent, ids, count],
    queryFn: ({ signal }) =>
      unwrap(
        api.GET("/api/v1/jobs:recent", { params: { query: { job: [...ids], count } }, signal }),
      ),
    enabled: ids.length > 0,
    placeholderData: keepPreviousData,
    staleTime: 2_000,
  });
}

export function jobStatsQuery(ref: string, window: string) {
  return queryOptions({
    queryKey: [queryKeys.stats, "job", ref, window],
    queryFn: ({ signal }) =>
      unwrap(
        api.GET("/api/v1/jobs/{ref}/stats", {
          params: { path: { ref }, query: { window } },
          signal,
        }),
      ),
    placeholderData: keepPreviousData,
  });
}

export function jobPreviewQuery(ref: string, version: number, count: number) {
  return queryOptions({
    queryKey: [queryKeys.job, ref, "preview", version, count],
    queryFn: ({ signal }) =>
      unwrap(
        api.GET("/api/v1/jobs/{ref}/preview", {
          params: { path: { ref }, query: { count } },
          signal,
        }),
      ),
    placeholderData: keepPreviousData,
  });
}

export function calendarQuery(ref: string, days: number, timezone: string) {
  return queryOptions({
    // Not in `keys`, because this query is too expensive to refetch on every event.
    queryKey: ["calendar", ref, days, timezone],
    queryFn: ({ signal }) =>
      unwrap(
        api.GET("/api/v1/jobs/{ref}/calendar", {
          params: { path: { ref }, query: { days, timezone } },
          signal,
        }),
      ),
    staleTime: 30_000,
    refetchInterval: 60_000,
  });
}

export interface HistoryFilter {
  job?: string | undefined;
  tag?: string[];
  state?: ExecutionQuery["state"];
  error_kind?: ErrorKind | undefined;
  since?: string | undefined;
  until?: string | undefined;
}

export function executionChunks(filter: HistoryFilter): ChunkSource<ExecutionOut> {
  return {
    key: [queryKeys.executions, "chunks", filter],
    size: PAGE_SIZE,
    read: (cursor, signal) => readExecutions({ ...filter, limit: PAGE_SIZE }, cursor, signal),
    search: (cursor, limit, signal) =>
      readExecutions({ ...filter, limit }, cursor, signal, SEARCH_REQUESTS),
  };
}

function readExecutions(
  query: ExecutionQuery,
  cursor: string | null,
  signal: AbortSignal,
  maxRequests?: number,
) {
  return readPage(
    query.limit ?? PAGE_SIZE,
    cursor,
    (page) =>
      unwrap(api.GET("/api/v1/executions", { params: { query: { ...query, ...page } }, signal })),
    maxRequests,
  );
}

export function executionPageQuery(query: ExecutionQuery) {
  return queryOptions({
    queryKey: [queryKeys.executions, "some", query],
    queryFn: ({ signal }) => readExecutions(query, null, signal),
    placeholderData: keepPreviousData,
  });
}

export function executionQuery(ref: string) {
  return queryOptions({
    queryKey: [queryKeys.execution, ref],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/executions/{ref}", { params: { path: { ref } }, signal })),
  });
}

export function sentRequestQuery(ref: string, attempts: number) {
  return queryOptions({
    queryKey: ["sent", ref, attempts],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/executions/{ref}/request", { params: { path: { ref } }, signal })),
    retry: false,
  });
}

export function timelineQuery(since: string, until: string, step: string) {
  return queryOptions({
    queryKey: [queryKeys.timeline, since, until, step],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/timeline", { params: { query: { since, until, step } }, signal })),
    placeholderData: keepPreviousData,
    refetchInterval: 10_000,
  });
}

type LanesQuery = NonNullable<operations["listLanes"]["parameters"]["query"]>;

export function lanesQuery(query: LanesQuery) {
  return queryOptions({
    queryKey: [queryKeys.timeline, "lanes", query],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/timeline/lanes", { params: { query }, signal })),
    placeholderData: keepPreviousData,
    refetchInterval: 10_000,
  });
}

type ReportQuery = NonNullable<operations["getPeriodReport"]["parameters"]["query"]>;

export function reportQuery(query: ReportQuery) {
  return queryOptions({
    queryKey: [queryKeys.timeline, "report", query],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/timeline/report", { params: { query }, signal })),
    refetchInterval: 60_000,
  });
}

type BandQuery = NonNullable<operations["listBands"]["parameters"]["query"]>;

/** The outages, pauses and silences to show next to the execution history. */
export function bandsQuery(query: BandQuery) {
  return queryOptions({
    queryKey: [queryKeys.timeline, "bands", query],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/timeline/bands", { params: { query }, signal })),
    placeholderData: keepPreviousData,
    refetchInterval: 30_000,
  });
}

export function previewQuery(schedule: JobIn["schedule"] | null, count = 5) {
  return queryOptions({
    queryKey: ["preview", schedule, count],
    queryFn: ({ signal }) =>
      unwrap(
        api.POST("/api/v1/schedules:preview", {
          body: { schedule: schedule as ScheduleIn, count },
          signal,
        }),
      ),
    enabled: schedule !== null,
    retry: false,
    placeholderData: keepPreviousData,
  });
}

// --- mutations

/** What a request wants if it may do work twice. */
export type OnRepeat = { repeat?: boolean; refuse_repeat?: boolean };

export const jobMutations = {
  create: (body: JobIn, key: string) =>
    unwrap(api.POST("/api/v1/jobs", { body, params: { header: { "Idempotency-Key": key } } })),
  trigger: (ref: string, body: TriggerIn, query: OnRepeat = {}) =>
    unwrap(
      api.POST("/api/v1/jobs/{ref}/trigger", {
        body,
        params: {
          path: { ref },
          query,
          header: { "Idempotency-Key": randomUuid() },
        },
      }),
    ),
  triggerChain: (ref: string, body: TriggerIn, query: OnRepeat = {}) =>
    unwrap(
      api.POST("/api/v1/jobs/{ref}/chain/trigger", {
        body,
        params: { path: { ref }, query, header: { "Idempotency-Key": randomUuid() } },
      }),
    ),
  pause: (ref: string, body: JobPauseIn = {}) =>
    unwrap(api.POST("/api/v1/jobs/{ref}/pause", { params: { path: { ref } }, body })),
  resume: (ref: string) =>
    unwrap(api.POST("/api/v1/jobs/{ref}/resume", { params: { path: { ref } } })),
  skip: (ref: string) => unwrap(api.POST("/api/v1/jobs/{ref}/skip", { params: { path: { ref } } })),
  unskip: (ref: string) =>
    unwrap(api.POST("/api/v1/jobs/{ref}/unskip", { params: { path: { ref } } })),
  end: (ref: string) =>
    unwrap(api.POST("/api/v1/jobs/{ref}/cancel", { params: { path: { ref } } })),
  remove: async (ref: string) => {
    await unwrapResponse(api.DELETE("/api/v1/jobs/{ref}", { params: { path: { ref } } }));
  },
  retry: (ref: string, query: OnRepeat = {}, runners?: string[]) =>
    unwrap(
      api.POST("/api/v1/executions/{ref}/retry", {
        body: runners && { runners },
        params: {
          path: { ref },
          query,
          header: { "Idempotency-Key": randomUuid() },
        },
      }),
    ),
  cancel: (ref: string, force?: true, note: string | null = null) =>
    unwrap(
      api.POST("/api/v1/executions/{ref}/cancel", {
        params: { path: { ref }, query: { force } },
        body: { note },
      }),
    ),
};

// --- optional server features

export interface SecretOut {
  name: string;
  created_at?: string;
  updated_at?: string;
  version?: number;
  /** How many jobs use it. */
  used_by?: number;
  source?: string | null;
  error?: string | null;
}

export interface ListOf<T> {
  items: T[];
  next_cursor: string | null;
}

export const keysQuery = () =>
  queryOptions({
    queryKey: ["keys"],
    queryFn: ({ signal }) =>
      readAll((query) => unwrap(api.GET("/api/v1/keys", { params: { query }, signal }))),
  });

export const secretsQuery = () =>
  queryOptions({
    queryKey: ["secrets"],
    queryFn: () => unwrap(api.GET("/api/v1/secrets")),
  });
