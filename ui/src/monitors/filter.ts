import type { Health } from "../api/schema";
import { knownValues } from "../lib/useUrlState";
import { HEALTHS } from "./labels";
import type { MonitorQuery } from "./queries";

/** The group of the monitors without a source. No source can have this name. */
export const NO_SOURCE = "-";

/** The filters and sort order of the monitor list, which are kept in the URL. */
export interface MonitorListFilter {
  text: string;
  healths: Health[];
  tags: string[];
  /** The group: the name of a source, `NO_SOURCE`, or empty for all monitors. */
  source: string;
  /** Sort by name instead of unhealthy first. */
  byName: boolean;
}

export function parseFilter(params: URLSearchParams): MonitorListFilter {
  return {
    text: params.get("text") ?? "",
    healths: knownValues(params.getAll("health"), HEALTHS),
    tags: params.getAll("tag"),
    source: params.get("source") ?? "",
    byName: params.get("sort") === "name",
  };
}

export function isFiltered({ text, healths, tags, source }: MonitorListFilter): boolean {
  return Boolean(text || healths.length || tags.length || source);
}

export function toQuery(filter: MonitorListFilter): MonitorQuery {
  const { text, healths, source, byName } = filter;
  const tags = source && source !== NO_SOURCE ? [`source:${source}`, ...filter.tags] : filter.tags;
  return {
    ...(text ? { text } : {}),
    ...(healths.length ? { health: healths } : {}),
    ...(tags.length ? { tag: tags } : {}),
    ...(source === NO_SOURCE ? { has_source: false } : {}),
    sort: byName ? "name" : "health",
  };
}
