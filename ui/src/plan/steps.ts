import { parse } from "lossless-json";
import { send } from "../api/exact";
import { ApiError } from "../api/problem";
import type { JobPutOut, JobPutsOut } from "../api/schema";
import { type Definition, same } from "../lib/definition";
import { differences, valueAt } from "./differences";
import { inParts, pathOf, readAll, readJobs } from "./reading";
import { KINDS, type Thing, thingOf } from "./things";

/** What is done with one thing, or was. */
export interface Step {
  thing: Thing;
  act: "create" | "update" | "keep" | "refuse";
  /** How it differs, or why it is refused. */
  notes: readonly string[];
  /** Of the job that the plan was made with; 0 where there was none. */
  version?: number;
}

const BATCH = 200;
const ACTS = { created: "create", updated: "update", unchanged: "keep" } as const;
/** What a job that is to be paused is until then: it must not fire in between. */
const HARMLESS = { schedule: { every: "365d" }, target: { log: "This job is being copied." } };

export const isChange = (step: Step) => step.act === "create" || step.act === "update";
export const named = ({ name, definition }: Thing): Definition => ({ name, ...definition });

/**
 * The steps from what a namespace has to these things; nothing is changed. Where jobs were made
 * from those that are there, these are their `origins`: whatever came later is not written over.
 */
export async function makePlan(
  things: readonly Thing[],
  namespace: string,
  origins?: readonly Thing[],
): Promise<Step[]> {
  const steps: Step[] = [];
  for (const kind of KINDS) {
    const wanted = things.filter((one) => one.kind === kind);
    if (wanted.length === 0) continue;
    if (kind === "jobs") return steps.concat(await planJobs(wanted, namespace, steps, origins));
    const known = byName(await readAll(kind, namespace));
    for (const thing of wanted) {
      const before = known.get(thing.name);
      const { channel } = thing.definition;
      // The server cannot check a board whose channel this very plan makes.
      const waits = steps.some(
        (one) =>
          one.act === "create" && one.thing.kind === "channels" && one.thing.name === channel,
      );
      steps.push(
        waits
          ? { thing, act: before ? "update" : "create", notes: [] }
          : await planOne(thing, before, namespace).catch((error) => refused(thing, error)),
      );
    }
  }
  return steps;
}

async function planOne(thing: Thing, before: Thing | undefined, namespace: string): Promise<Step> {
  const body = thing.definition;
  if (same(before?.definition, body)) return { thing, act: "keep", notes: [] };
  const hidden = Object.entries(body.settings ?? {}).find(([, value]) => value === "***");
  if (hidden && !before) {
    const why = `settings.${hidden[0]} is a credential and cannot be copied. Create the channel in the destination first.`;
    return { thing, act: "refuse", notes: [why] };
  }
  const text = await send("put", `${pathOf(thing)}?dry_run=true`, { body, namespace });
  if (!before) return { thing, act: "create", notes: [] };
  const after = thingOf(thing.kind, parse(text) as Definition);
  const act = after.version === before.version ? "keep" : "update";
  return { thing, act, notes: differences(before.definition, after.definition) };
}

const REFERENCES = [
  { noun: "credential", field: "target.credential" },
  { noun: "pool", field: "pool" },
];

async function planJobs(
  jobs: readonly Thing[],
  namespace: string,
  earlier: readonly Step[],
  origins?: readonly Thing[],
) {
  const told: JobPutOut[] = [];
  for (const part of inParts(jobs, BATCH)) {
    const body = { jobs: part.map(named) };
    told.push(...itemsOf(await send("post", "/jobs:compare", { body, namespace })));
  }
  // The server cannot check a job against a credential or pool that this plan has yet to save.
  const planned = earlier.filter(isChange).map((one) => one.thing);
  const deferred = jobs.map(({ definition }, index) =>
    REFERENCES.find(
      ({ noun, field }) =>
        told[index]?.problem?.errors?.every((one) => one.code.includes(noun)) &&
        planned.some((one) => one.kind === `${noun}s` && one.name === valueAt(definition, field)),
    ),
  );
  const changed = told.filter((one) => one.result === "updated").map((one) => String(one.name));
  const known = byName(
    origins ??
      (await (deferred.some(Boolean) ? readAll("jobs", namespace) : readJobs(changed, namespace))),
  );
  return jobs.map((thing, index): Step => {
    const { result, status = 0, problem, changes = [] } = told[index] ?? {};
    const before = known.get(thing.name);
    if (deferred[index]) {
      const notes = [`Validated after its ${deferred[index].noun} is saved`];
      return { thing, act: before ? "update" : "create", notes, version: before?.version ?? 0 };
    }
    if (!result) return refused(thing, new ApiError(status, problem));
    const notes = changes.flatMap((field) =>
      field === "status"
        ? [`status changes from ${before?.status}`]
        : differences(valueAt(before?.definition, field), valueAt(thing.definition, field), field),
    );
    return { thing, act: ACTS[result], notes, version: before?.version ?? 0 };
  });
}

/** What became of each step; a refusal does not stop the others. `advance` hears how many are done. */
export async function carryOut(
  steps: readonly Step[],
  namespace: string,
  advance: (done: number) => void,
): Promise<Step[]> {
  const done: Step[] = [];
  const together: Step[] = [];
  for (const step of steps.filter(isChange)) {
    const paused = step.act === "create" && step.thing.status === "paused";
    if (step.thing.kind === "jobs" && !paused) {
      together.push(step);
      continue;
    }
    const put = putOne(step.thing, namespace, paused).then(() => step);
    advance(done.push(await put.catch((error) => refused(step.thing, error))));
  }
  for (const part of inParts(together, BATCH)) {
    const jobs = part.map(({ thing, version }) => ({ ...named(thing), if_version: version }));
    const told = itemsOf(await send("put", "/jobs:batch", { body: { jobs }, namespace }));
    for (const [index, step] of part.entries()) {
      const { result, status = 0, problem } = told[index] ?? {};
      done.push(result ? step : refused(step.thing, new ApiError(status, problem)));
    }
    advance(done.length);
  }
  return done.concat(steps.filter((step) => !isChange(step)));
}

async function putOne(thing: Thing, namespace: string, paused: boolean): Promise<void> {
  const put = () => send("put", pathOf(thing), { body: thing.definition, namespace });
  const pause = () => send("post", `${pathOf(thing)}/pause`, { namespace });
  if (thing.kind !== "jobs") {
    await put();
    if (paused) await pause();
    return;
  }
  await send("post", "/jobs", { body: { ...named(thing), ...HARMLESS }, namespace });
  try {
    await pause();
    await put();
  } catch (error) {
    await send("delete", pathOf(thing), { namespace });
    throw error;
  }
}

function refused(thing: Thing, error: unknown): Step {
  if (!(error instanceof ApiError) || error.unreachable) throw error;
  const late = ["version_mismatch", "already_exists"].includes(error.code);
  const fields = error.fields.map((one) => `${one.field} ${one.message}`);
  const whole = late ? "Someone else changed it after this preview." : error.message;
  return { thing, act: "refuse", notes: fields.length > 0 ? fields : [whole] };
}

const itemsOf = (text: string) => (JSON.parse(text) as JobPutsOut).items;
const byName = (things: readonly Thing[]) => new Map(things.map((one) => [one.name, one]));
