import { queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import type { operations, PeriodOfJobOut } from "../api/schema";

const PATH = "/api/v1/jobs/{ref}/periods";
/** The number of periods in one page of the grid. */
const PAGE_SIZE = 60;
/** No event announces a mark, a monitor's report, or that a run has begun to wait. */
export const POLL_INTERVAL_MS = 15_000;

/** The first element of the keys of all queries that show the status of periods. */
export const PERIODS = "periods";

export function periodGridQuery(ref: string, cursor?: string) {
  return queryOptions({
    queryKey: [PERIODS, "grid", ref, cursor],
    queryFn: ({ signal }) =>
      unwrap(
        api.GET(`${PATH}:grid`, {
          params: { path: { ref }, query: { limit: PAGE_SIZE, cursor } },
          signal,
        }),
      ),
    refetchInterval: POLL_INTERVAL_MS,
  });
}

export function fetchSummary(ref: string) {
  return unwrap(api.GET(`${PATH}:summary`, { params: { path: { ref } } }));
}

/** Whether each period of a job is tracked, and whether it would be by default. */
export function trackQuery(job: { id: string; version: number } | null) {
  return queryOptions({
    queryKey: ["track", job?.id, job?.version],
    queryFn: () => job && fetchSummary(job.id),
  });
}

/** Some of a job's periods, newest first. */
export async function listPeriods(
  { id, name }: { id: string; name: string },
  query: operations["listPeriods"]["parameters"]["query"],
): Promise<PeriodOfJobOut[]> {
  const { items, timezone } = await unwrap(api.GET(PATH, { params: { path: { ref: id }, query } }));
  return items.map((period) => ({ job_id: id, job_name: name, timezone, period }));
}
