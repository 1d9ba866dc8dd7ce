import { keepPreviousData, queryOptions } from "@tanstack/react-query";
import { stringify } from "lossless-json";
import { api, unwrap } from "../api/client";
import { send } from "../api/exact";
import type { RehearsalOut } from "../api/schema";
import type { Definition } from "../lib/definition";

/** The maximum number of jobs in one rehearsal request. */
export const MAX_REHEARSED_JOBS = 1_000;

/** Simulates how saving these jobs would change the runs of the next 12 months. */
export function rehearsalQuery(jobs: readonly Definition[], namespace?: string) {
  return queryOptions({
    queryKey: ["rehearsal", namespace, stringify(jobs)],
    queryFn: async ({ signal }) =>
      JSON.parse(
        await send("post", "/jobs:rehearse", { body: { jobs }, namespace, signal }),
      ) as RehearsalOut,
    retry: false,
    gcTime: 0,
    placeholderData: keepPreviousData,
  });
}

/**
 * Simulates the next 12 months of all stored jobs. This can take seconds, so events do not refetch
 * it.
 */
export const yearQuery = queryOptions({
  queryKey: ["year"],
  queryFn: ({ signal }) => unwrap(api.GET("/api/v1/timeline/year", { signal })),
  staleTime: Number.POSITIVE_INFINITY,
  gcTime: 0,
});
