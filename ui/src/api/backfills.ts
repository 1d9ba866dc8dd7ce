import { queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "./client";
import type { OnRepeat } from "./queries";
import type { BackfillIn, BackfillOut, BackfillState } from "./schema";

const PATH = "/api/v1/jobs/{ref}/backfills";

/** The first element of the query keys of backfills. */
export const BACKFILLS = "backfills";

type Outcome = { state: BackfillState; children: readonly { state: BackfillState }[] };

/** The state of a backfill together with its children's. It has succeeded only if they all have. */
export function overallState({ state, children }: Outcome): BackfillState {
  const states = [state, ...children.map((child) => child.state)];
  return (
    (["running", "failed", "cancelled"] as const).find((worst) => states.includes(worst)) ?? state
  );
}

export const isRunning = (backfill: BackfillOut) => overallState(backfill) === "running";

/** A job's newest backfills. No event announces their progress, so they are polled. */
export function backfillsQuery(ref: string) {
  return queryOptions({
    queryKey: [BACKFILLS, ref],
    queryFn: ({ signal }) => unwrap(api.GET(PATH, { params: { path: { ref } }, signal })),
    refetchInterval: ({ state }) => (state.data?.items.some(isRunning) ? 1_000 : 15_000),
  });
}

export function previewBackfill(ref: string, body: BackfillIn, signal: AbortSignal) {
  return unwrap(api.POST(`${PATH}:preview`, { params: { path: { ref } }, body, signal }));
}

export function startBackfill(ref: string, body: BackfillIn, key: string, query: OnRepeat = {}) {
  return unwrap(
    api.POST(PATH, {
      params: { path: { ref }, query, header: { "Idempotency-Key": key } },
      body,
    }),
  );
}

export function resumeBackfill(ref: string, note: string | null) {
  return unwrap(api.POST(`${PATH}:resume`, { params: { path: { ref } }, body: { note } }));
}

export function cancelBackfill(ref: string, note: string | null) {
  return unwrap(api.POST(`${PATH}:cancel`, { params: { path: { ref } }, body: { note } }));
}
