import { queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import type { NamespaceSummaryOut } from "../api/schema";

export function namespaceSummaryQuery() {
  return queryOptions({
    queryKey: ["namespaces"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/namespaces:summary", { signal })),
  });
}

/** The number of things that keep a namespace from being shown as healthy. */
export function countTrouble(summary: NamespaceSummaryOut): number {
  const { jobs_down, monitors_down, jobs_unknown, monitors_unknown } = summary;
  const unhealthy = jobs_down + monitors_down + jobs_unknown + monitors_unknown;
  return summary.open_incidents + summary.failing_channels + unhealthy;
}
