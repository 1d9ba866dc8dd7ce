import type { HistoryFilter } from "../api/queries";
import type { RetriesIn } from "../api/schema";
import { DAY } from "./time";

/** The bulk retry request for a history filter. `since` defaults to 24 hours ago. */
export function bulkRetryRequest(filter: HistoryFilter, now: number): RetriesIn {
  return {
    since: filter.since ?? new Date(now - DAY).toISOString(),
    ...(filter.until ? { until: filter.until } : {}),
    ...(filter.job ? { job: filter.job } : {}),
    ...(filter.tag?.length ? { tags: filter.tag } : {}),
    ...(filter.error_kind ? { error_kind: filter.error_kind } : {}),
  };
}
