import { keepPreviousData, queryOptions } from "@tanstack/react-query";
import { stringify } from "lossless-json";
import { api, inNamespace, RETRY_429, unwrap } from "../api/client";
import type { JobIn } from "../api/schema";
import type { Definition } from "../lib/definition";

/** The maximum number of jobs in one rehearsal request. */
export const MAX_REHEARSED_JOBS = 1_000;

/** Simulates how saving these jobs would change the runs of the next 12 months. */
export function rehearsalQuery(jobs: readonly Definition[], namespace?: string) {
  return queryOptions({
    queryKey: ["rehearsal", namespace, stringify(jobs)],
    queryFn: ({ signal }) =>
      unwrap(
        api.POST("/api/v1/jobs:rehearse", {
          ...RETRY_429,
          body: { jobs: jobs as JobIn[] },
          headers: inNamespace(namespace),
          signal,
        }),
      ),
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
