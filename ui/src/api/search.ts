import { queryOptions } from "@tanstack/react-query";
import { hasPageById, lookupPath } from "../lib/paths";
import { api, unwrap } from "./client";
import type { SearchHitOut } from "./schema";

/** Resource kinds that have a list page but no detail page. */
const KINDS_WITHOUT_DETAIL_PAGE = new Set(["credential", "key", "runner", "secret"]);

export function searchQuery(q: string) {
  return queryOptions({
    queryKey: ["search", q],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/search", { params: { query: { q: q.slice(0, 200) } }, signal })),
  });
}

/** The route of a search result within its namespace. */
export function routeOfHit({ kind, name }: SearchHitOut): string {
  if (hasPageById(kind)) return lookupPath(kind, name);
  return KINDS_WITHOUT_DETAIL_PAGE.has(kind)
    ? `/${kind}s`
    : `/${kind}s/${encodeURIComponent(name)}`;
}
