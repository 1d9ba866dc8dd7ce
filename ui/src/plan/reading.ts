import { parse, stringify } from "lossless-json";
import { api, unwrap } from "../api/client";
import { send } from "../api/exact";
import { isMissing } from "../api/problem";
import { type Job, readJob } from "../lib/definition";
import type { Resources } from "./file";

const CONCURRENCY = 6;
/** Up to this many jobs are read one by one; for more, all are listed. */
const MAX_LOOKUPS = 300;

/** The sections that a file can have. */
export async function readSections(): Promise<string[]> {
  return (await unwrap(api.GET("/api/v1/resource-kinds"))).items.map((kind) => kind.section);
}

/** All definitions of a namespace. */
export async function readExport(namespace: string): Promise<Resources> {
  return (parse(await send("get", "/export", { namespace })) as { resources: Resources }).resources;
}

/** The jobs with these names that still exist. */
export async function readJobs(names: readonly string[], namespace: string): Promise<Job[]> {
  if (names.length > MAX_LOOKUPS) {
    const wanted = new Set(names);
    return (await listJobs(namespace)).filter((job) => wanted.has(job.name));
  }
  const read = (name: string) =>
    send("get", `/jobs/${encodeURIComponent(name)}`, { namespace }).then(
      (text) => [readJob(text)],
      (error) => (isMissing(error) ? [] : Promise.reject(error)),
    );
  const found: Job[] = [];
  for (let start = 0; start < names.length; start += CONCURRENCY) {
    found.push(...(await Promise.all(names.slice(start, start + CONCURRENCY).map(read))).flat());
  }
  return found;
}

async function listJobs(namespace: string): Promise<Job[]> {
  const found: Job[] = [];
  const query = new URLSearchParams("limit=500");
  for (;;) {
    const text = await send("get", `/jobs?${query}`, { namespace });
    const page = parse(text) as { items: unknown[]; next_cursor?: string | null };
    found.push(...page.items.map((item) => readJob(stringify(item) ?? "")));
    if (!page.next_cursor) return found;
    query.set("cursor", page.next_cursor);
  }
}

/** Whether a job is completed or cancelled. Saving such a job would restart it. */
export function hasEnded({ status }: Job): boolean {
  return status === "completed" || status === "cancelled";
}
