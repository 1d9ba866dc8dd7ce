import { queryOptions } from "@tanstack/react-query";
import { fetchJson } from "../api/client";
import type { RunnerList, RunnerOut } from "../api/schema";

export const RUNNERS = "/api/v1/runners";

export const runnersQuery = queryOptions({
  queryKey: ["runners"],
  queryFn: () => fetchJson<RunnerList>("GET", RUNNERS),
  refetchInterval: 5_000,
});

/** A runner's name counts as a label. */
export function labelsOf(runner: RunnerOut): string[] {
  return [runner.name, ...runner.labels];
}
