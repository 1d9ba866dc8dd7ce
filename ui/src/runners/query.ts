import { type QueryClient, queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import type { RunnerOut, TargetOut } from "../api/schema";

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

/** The runners that a target selects; none if the list cannot be read. */
export async function findRunners(client: QueryClient, target: TargetOut): Promise<RunnerOut[]> {
  if (!target.runner) return [];
  const list = await client.fetchQuery({ ...runnersQuery, retry: false }).catch(() => null);
  return matchingRunners(list?.items ?? [], target.runner);
}

/** A runner's name, and why it takes no run now, if it does not. */
export function nameWithState({ name, status, drained }: RunnerOut): string {
  if (status === "new") return `${name} (never connected)`;
  if (status === "offline") return `${name} (offline)`;
  return drained ? `${name} (drained)` : name;
}
