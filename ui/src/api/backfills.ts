import { queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "./client";
import type { BackfillIn } from "./schema";

const PATH = "/api/v1/jobs/{ref}/backfills";

/** A job's newest backfills. No event announces their progress, so they are polled. */
export function backfillsQuery(ref: string) {
  return queryOptions({
    queryKey: ["backfills", ref],
    queryFn: ({ signal }) => unwrap(api.GET(PATH, { params: { path: { ref } }, signal })),
    refetchInterval: ({ state }) => (state.data?.items[0]?.state === "running" ? 1_000 : 15_000),
  });
}

export function previewBackfill(ref: string, body: BackfillIn, signal: AbortSignal) {
  return unwrap(api.POST(`${PATH}:preview`, { params: { path: { ref } }, body, signal }));
}

export function startBackfill(ref: string, body: BackfillIn, key: string) {
  return unwrap(
    api.POST(PATH, { params: { path: { ref }, header: { "Idempotency-Key": key } }, body }),
  );
}

export function cancelBackfill(ref: string, note: string | null) {
  return unwrap(api.POST(`${PATH}:cancel`, { params: { path: { ref } }, body: { note } }));
}
