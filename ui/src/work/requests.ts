import { type QueryClient, queryOptions } from "@tanstack/react-query";
import { BACKFILLS } from "../api/backfills";
import { api, unwrap } from "../api/client";
import { queryKeys } from "../api/queries";
import type { MarkIn, operations, RepairIn } from "../api/schema";
import { PERIODS, POLL_INTERVAL_MS } from "../periods/queries";

/** A job or monitor. The API also accepts its name as the `id`. */
export interface Named {
  id: string;
  name: string;
}

export interface Subject extends Named {
  kind: "job" | "monitor";
}

/** The most entries that a job has on the list, and the longest page. */
export const MAX_ENTRIES = 1_000;

/** The options of a dialog's query: it is never cached, and does not change under the user. */
export const READ_ONCE = { gcTime: 0, staleTime: "static", retry: false } as const;

const REPAIRS = "/api/v1/jobs/{ref}/repairs";

export function previewRepair(ref: string, body: RepairIn) {
  return unwrap(api.POST(`${REPAIRS}:preview`, { params: { path: { ref } }, body }));
}

export function startRepair(ref: string, body: RepairIn, key: string) {
  const params = { path: { ref }, header: { "Idempotency-Key": key } };
  return unwrap(api.POST(REPAIRS, { params, body }));
}

/** The undone periods of a job and its descendants that are listed or the latest. */
export function choicesQuery(ref: string) {
  return queryOptions({
    queryKey: [PERIODS, "choices", ref],
    queryFn: async () => (await previewRepair(ref, { periods: [] })).choices,
    refetchInterval: POLL_INTERVAL_MS,
  });
}

export function previewMark({ kind, id: ref }: Subject, body: MarkIn) {
  const path = `/api/v1/${kind}s/{ref}/marks:preview` as const;
  return unwrap(api.POST(path, { params: { path: { ref } }, body }));
}

export function saveMark({ kind, id: ref }: Subject, body: MarkIn) {
  const path = `/api/v1/${kind}s/{ref}/marks` as const;
  return unwrap(api.POST(path, { params: { path: { ref } }, body }));
}

export function listUndone(query: operations["listUndoneWork"]["parameters"]["query"]) {
  return unwrap(api.GET("/api/v1/undone", { params: { query } }));
}

export function dismissExpired() {
  return unwrap(api.POST("/api/v1/undone:dismiss", { body: {} }));
}

/** Reloads what a run, a repair or a mark changes. */
export function refreshWork(client: QueryClient): void {
  const { jobs, job, executions, execution } = queryKeys;
  for (const key of [PERIODS, BACKFILLS, "incidents", jobs, job, executions, execution]) {
    void client.invalidateQueries({ queryKey: [key] });
  }
}
