import type { JobQuery } from "../api/queries";
import type { JobStatus } from "../api/schema";
import { knownValues, oneOf } from "../lib/useUrlState";

export const STATUSES = ["active", "paused", "completed", "cancelled", "retired"] as const;
export const SORTS = [
  "name",
  "-name",
  "next_fire_at",
  "-next_fire_at",
  "last_result",
  "-last_result",
  "updated_at",
  "-updated_at",
  "created_at",
  "-created_at",
] as const;
const KINDS = ["", "cron", "oncalendar", "every", "at", "on_demand"] as const;
const RESULTS = ["", "failed", "succeeded"] as const;

export function canTrigger({ status }: { status: JobStatus }): boolean {
  return status !== "cancelled" && status !== "retired";
}

export type Sort = (typeof SORTS)[number];

/** Matches the active and paused jobs whose last run failed. */
export const FAILING = {
  last_result: "failed",
  status: ["active", "paused"],
} satisfies JobQuery;

/** The route of the job list with that filter. */
export const FAILING_JOBS_ROUTE = `/jobs?${new URLSearchParams([
  ["last_result", FAILING.last_result],
  ...FAILING.status.map((status) => ["status", status]),
])}`;

/** The filters and sort order of the job list, which are kept in the URL. */
export interface JobListFilter {
  text: string;
  statuses: JobStatus[];
  tags: string[];
  kind: (typeof KINDS)[number];
  result: (typeof RESULTS)[number];
  sort: Sort;
}

export function parseFilter(params: URLSearchParams): JobListFilter {
  return {
    text: params.get("text") ?? "",
    statuses: knownValues(params.getAll("status"), STATUSES),
    tags: params.getAll("tag"),
    kind: oneOf(params.get("kind"), KINDS),
    result: oneOf(params.get("last_result"), RESULTS),
    sort: oneOf(params.get("sort"), SORTS),
  };
}

export function isFiltered({ text, statuses, tags, kind, result }: JobListFilter): boolean {
  return Boolean(text || statuses.length || tags.length || kind || result);
}

export function toQuery({ text, statuses, tags, kind, result, sort }: JobListFilter): JobQuery {
  return {
    ...(text ? { text } : {}),
    ...(statuses.length ? { status: statuses } : {}),
    ...(tags.length ? { tag: tags } : {}),
    ...(kind ? { kind } : {}),
    ...(result ? { last_result: result } : {}),
    sort,
  };
}
