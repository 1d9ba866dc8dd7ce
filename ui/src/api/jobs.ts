import { queryOptions } from "@tanstack/react-query";
import { type Definition, type Job, readJob } from "../lib/definition";
import { api, FOR_DEFINITIONS, unwrap } from "./client";
import { queryKeys } from "./queries";
import type { JobIn } from "./schema";

export function jobQuery(ref: string) {
  return queryOptions({
    queryKey: [queryKeys.job, ref],
    queryFn: ({ signal }) => fetchJob(ref, signal),
  });
}

async function fetchJob(ref: string, signal?: AbortSignal): Promise<Job> {
  const params = { path: { ref }, query: { include: "health" as const } };
  return readJob(
    await unwrap(api.GET("/api/v1/jobs/{ref}", { ...FOR_DEFINITIONS, params, signal })),
  );
}

/** Makes a test call with a job definition, without saving it. */
export function tryJob(definition: Definition) {
  const body = definition as unknown as JobIn;
  return unwrap(api.POST("/api/v1/jobs:try", { body }));
}

/** Converts a curl command to the fields of a job. */
export function convertCurl(command: string) {
  return unwrap(api.POST("/api/v1/jobs:convert", { body: { command } }));
}
