import { keepPreviousData, queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import { PERIODS } from "../periods/queries";
import { listUndone } from "../work/requests";

/** No event says that a job or monitor has missed its run. */
const POLL_INTERVAL_MS = 5_000;

/** It begins like the keys of incidents, so that whatever reloads those reloads the list too. */
export const ATTENTION = ["incidents", "attention"] as const;

/** The number of rows that the overview begins with. `early.js` starts the same request. */
export const FIRST_ROWS = 10;

/** The headline, the counts by health, and the most urgent items of what needs attention. */
export function attentionQuery(limit: number) {
  return queryOptions({
    queryKey: [...ATTENTION, "summary", limit],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/attention:summary", { params: { query: { limit } }, signal })),
    placeholderData: keepPreviousData,
    refetchInterval: POLL_INTERVAL_MS,
  });
}

/** The long pauses and silences that nobody has confirmed. */
export function pausesQuery(limit: number) {
  return queryOptions({
    queryKey: [...ATTENTION, "pauses", limit],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/pauses", { params: { query: { limit } }, signal })),
    placeholderData: keepPreviousData,
    refetchInterval: POLL_INTERVAL_MS,
  });
}

export function confirmPauses(body: { ids: string[] } | { all: true }) {
  return unwrap(api.POST("/api/v1/pauses:confirm", { body }));
}

/** The totals of the list of undone work. */
export function undoneTotalsQuery() {
  return queryOptions({
    queryKey: [PERIODS, "undone totals"],
    queryFn: () => listUndone({ ranges: true, limit: 1 }),
    refetchInterval: POLL_INTERVAL_MS,
  });
}

export function namespaceSummaryQuery() {
  return queryOptions({
    queryKey: ["namespaces"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/namespaces:summary", { signal })),
  });
}
