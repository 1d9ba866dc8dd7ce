import type { Health } from "../api/schema";
import { knownValues } from "../lib/useUrlState";
import { HEALTHS } from "./labels";
import type { MonitorQuery } from "./queries";

/** The filters and sort order of the monitor list, which are kept in the URL. */
export interface MonitorListFilter {
  text: string;
  healths: Health[];
  tags: string[];
  /** Sort by name instead of unhealthy first. */
  byName: boolean;
}

export function parseFilter(params: URLSearchParams): MonitorListFilter {
  return {
    text: params.get("text") ?? "",
    healths: knownValues(params.getAll("health"), HEALTHS),
    tags: params.getAll("tag"),
    byName: params.get("sort") === "name",
  };
}

export function isFiltered({ text, healths, tags }: MonitorListFilter): boolean {
  return Boolean(text || healths.length || tags.length);
}

export function toQuery({ text, healths, tags, byName }: MonitorListFilter): MonitorQuery {
  return {
    ...(text ? { text } : {}),
    ...(healths.length ? { health: healths } : {}),
    ...(tags.length ? { tag: tags } : {}),
    sort: byName ? "name" : "health",
  };
}
