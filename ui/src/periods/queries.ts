import { queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import type { RepairIn } from "../api/schema";

const JOB = "/api/v1/jobs/{ref}";
/** The number of periods in one page of the grid. */
const PAGE_SIZE = 60;
/** No event announces a monitor's report, or that a run has begun to wait. */
const POLL_INTERVAL_MS = 15_000;

/** The first element of the query keys of grids. */
export const GRIDS = "period-grids";

export function periodGridQuery(ref: string, cursor?: string) {
  return queryOptions({
    queryKey: [GRIDS, ref, cursor],
    queryFn: ({ signal }) =>
      unwrap(
        api.GET(`${JOB}/periods:grid`, {
          params: { path: { ref }, query: { limit: PAGE_SIZE, cursor } },
          signal,
        }),
      ),
    refetchInterval: POLL_INTERVAL_MS,
  });
}

export function previewRepair(ref: string, body: RepairIn, signal: AbortSignal) {
  return unwrap(api.POST(`${JOB}/repairs:preview`, { params: { path: { ref } }, body, signal }));
}

export function startRepair(ref: string, body: RepairIn, key: string) {
  return unwrap(
    api.POST(`${JOB}/repairs`, {
      params: { path: { ref }, header: { "Idempotency-Key": key } },
      body,
    }),
  );
}
