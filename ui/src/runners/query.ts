import { queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import type { RunnerOut } from "../api/schema";

export const runnersQuery = queryOptions({
  queryKey: ["runners"],
  queryFn: () => unwrap(api.GET("/api/v1/runners")),
  refetchInterval: 5_000,
});

/** A runner's name counts as a label. */
export function labelsOf(runner: RunnerOut): string[] {
  return [runner.name, ...runner.labels];
}

/** The label of the runner that the server starts on its own host. */
export const SERVER_LABEL = "server";

export function matchingRunners(runners: RunnerOut[], labels: string[]): RunnerOut[] {
  return runners.filter((runner) => labels.every((label) => labelsOf(runner).includes(label)));
}
