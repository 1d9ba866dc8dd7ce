import { api, RETRY_429, unwrap } from "../api/client";
import type { BulkMarkIn, BulkRepairIn, WorkBatchOut } from "../api/schema";

export type BulkRequest =
  { action: "mark"; body: BulkMarkIn } | { action: "repair"; body: BulkRepairIn };

/** The sum of the batches of one action. */
export type BulkResult = Pick<WorkBatchOut, "items" | "left_out" | "starts" | "as_of">;

interface Options {
  preview: boolean;
  /** Ends the action after the batch that is under way. */
  signal: AbortSignal;
  onProgress?: (result: BulkResult) => void;
}

export function countPeriods(items: readonly { periods: number }[]): number {
  return items.reduce((sum, { periods }) => sum + periods, 0);
}

/** Marks or repairs the selected work of many jobs, or previews that, batch by batch. */
export async function sendBatches(request: BulkRequest, options: Options): Promise<BulkResult> {
  let result: BulkResult | undefined;
  let cursor: string | undefined;
  for (;;) {
    const batch = await sendBatch(request, options.preview, cursor, result?.as_of);
    result = {
      items: [...(result?.items ?? []), ...batch.items],
      left_out: [...(result?.left_out ?? []), ...batch.left_out],
      starts: [...(result?.starts ?? []), ...batch.starts],
      as_of: batch.as_of,
    };
    options.onProgress?.(result);
    if (!batch.next_cursor) return result;
    cursor = batch.next_cursor;
    // Browsers delay the timers of a background tab, so none is set without need.
    if (batch.wait > 0) await new Promise((resolve) => setTimeout(resolve, batch.wait * 1_000));
    options.signal.throwIfAborted();
  }
}

function sendBatch(request: BulkRequest, preview: boolean, cursor?: string, asOf?: string) {
  const suffix = preview ? ":preview" : "";
  const options = { ...RETRY_429, params: { query: { cursor } } };
  const fixed = asOf ? { as_of: asOf } : {};
  if (request.action === "mark") {
    const body = { ...request.body, ...fixed };
    return unwrap(api.POST(`/api/v1/undone/marks${suffix}`, { ...options, body }));
  }
  const body = { ...request.body, ...fixed };
  return unwrap(api.POST(`/api/v1/undone/repairs${suffix}`, { ...options, body }));
}
