import { useQueries } from "@tanstack/react-query";
import { jobQuery } from "../api/jobs";
import { isUnseen, parentFromText } from "./parents";

/** The names that a job can inherit from its parents, each with the parents that offer it. */
export function useOfferedValues(after: readonly string[]): Map<string, string[]> {
  const names = after
    .map(parentFromText)
    .filter((parent): parent is string => typeof parent === "string" && !isUnseen(parent));
  const parents = useQueries({
    queries: names.filter(Boolean).map((name) => ({ ...jobQuery(name), retry: false })),
  });
  const offered = new Map<string, string[]>();
  for (const { data: job } of parents) {
    if (!job) continue;
    for (const name of new Set([...(job.outputs ?? []), ...Object.keys(job.params ?? {})])) {
      offered.set(name, [...(offered.get(name) ?? []), job.name]);
    }
  }
  return offered;
}
