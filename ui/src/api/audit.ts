import { infiniteQueryOptions, keepPreviousData } from "@tanstack/react-query";
import { parse } from "lossless-json";
import { api, inNamespace, unwrap } from "./client";
import { canRefetch, readPage } from "./pages";
import type { ListOf } from "./queries";
import type { AuditEntryOut } from "./schema";

export interface AuditFilter {
  /** `null` selects all namespaces, and the entries that belong to none, such as those of nodes. */
  namespace: string | null;
  /** The API's query parameters `actor`, `action`, `subject`, `since` and `until`. */
  params: Record<string, string>;
}

export const AUDIT_FORMATS = {
  csv: { label: "CSV, for spreadsheets", mediaType: "text/csv" },
  jsonl: { label: "JSON Lines", mediaType: "application/x-ndjson" },
} as const;

export function auditQuery({ namespace, params }: AuditFilter) {
  return infiniteQueryOptions({
    queryKey: ["audit", namespace, params],
    queryFn: ({ pageParam }) =>
      readPage(200, pageParam, async ({ limit, cursor }) => {
        const request = api.GET("/api/v1/audit", {
          params: { query: { ...params, limit, cursor: cursor ?? undefined } },
          headers: inNamespace(namespace),
          parseAs: "text",
        });
        // Lossless parsing preserves large numbers in job definitions.
        return parse(await unwrap(request)) as ListOf<AuditEntryOut>;
      }),
    initialPageParam: null as string | null,
    getNextPageParam: (page) => page.next_cursor,
    enabled: ({ state }) => canRefetch(state.data),
    placeholderData: keepPreviousData,
  });
}

/** All entries that match a filter, as a file. */
export function exportAudit(
  { namespace, params }: AuditFilter,
  format: keyof typeof AUDIT_FORMATS,
) {
  const headers = { ...inNamespace(namespace), Accept: AUDIT_FORMATS[format].mediaType };
  return unwrap(api.GET("/api/v1/audit", { params: { query: params }, headers, parseAs: "blob" }));
}
