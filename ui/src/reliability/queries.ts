import { keepPreviousData, queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import type { operations } from "../api/schema";

export type ReportQuery = NonNullable<operations["getReliability"]["parameters"]["query"]>;
export type CsvQuery = NonNullable<operations["getReliabilityCsv"]["parameters"]["query"]>;

export function reliabilityQuery(query: ReportQuery) {
  return queryOptions({
    queryKey: ["reliability", query],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/reliability", { params: { query }, signal })),
    placeholderData: keepPreviousData,
    staleTime: 30_000,
  });
}

export function digestsQuery() {
  return queryOptions({
    queryKey: ["digests"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/digests", { signal })),
  });
}

/** A blob keeps the byte order mark, which decoding the response as text would drop. */
export function fetchCsv(query: CsvQuery): Promise<Blob> {
  return unwrap(api.GET("/api/v1/reliability.csv", { params: { query }, parseAs: "blob" }));
}
