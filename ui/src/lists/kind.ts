import { knownValues } from "../lib/useUrlState";

/** What the list of jobs and the list of monitors do not share. The API has the same names. */
export interface ListKind {
  noun: "job" | "monitor";
  title: string;
  /** The placeholder of the search input. */
  searches: string;
  healths: readonly string[];
  /** The labels of the sort orders. The default is `health`. */
  sorts: Record<string, string>;
  /** The filters that are offered in a menu, with the labels of their values. */
  filters: readonly {
    name: string;
    label: string;
    multiple?: boolean;
    values: Record<string, string>;
  }[];
}

/** A list's filters and sort order, as parameters of the API. */
export interface ListQuery {
  sort: string;
  text?: string;
  health?: string[];
  tag?: string[];
  [filter: string]: string | string[] | undefined;
}

/** Reads a list's query from the page's URL. Unknown values are dropped. */
export function readQuery(params: URLSearchParams, kind: ListKind): ListQuery {
  const known = (name: string, values: readonly string[]) =>
    knownValues(params.getAll(name), values);
  const filters = [
    ["text", params.get("text")],
    ["health", known("health", kind.healths)],
    ["tag", params.getAll("tag")],
    ...kind.filters.map(({ name, multiple, values }) => {
      const chosen = known(name, Object.keys(values));
      return [name, multiple ? chosen : chosen[0]];
    }),
  ];
  return {
    ...Object.fromEntries(filters.filter(([, value]) => value?.length)),
    sort: known("sort", Object.keys(kind.sorts))[0] ?? "health",
  };
}

/** The names of the filters that a query uses. */
export function usedFilters(query: ListQuery): string[] {
  return Object.keys(query).filter((name) => name !== "sort");
}
