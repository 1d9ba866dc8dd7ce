import { isNumber, LosslessNumber, stringify } from "lossless-json";
import type { ChannelOut, MonitorIn, MonitorOut } from "../api/schema";
import { type Definition, isObject, READ_ONLY } from "../lib/definition";

/** In the order in which they are made: what others refer to comes first. */
export const KINDS = [
  "channels",
  "rules",
  "silences",
  "boards",
  "digests",
  "credentials",
  "pools",
  "monitors",
  "jobs",
] as const;
export type Kind = (typeof KINDS)[number];

/** Something that a namespace or a file of `tocsin apply` has. */
export interface Thing {
  kind: Kind;
  name: string;
  definition: Definition;
  status?: string;
  version?: number;
}

export const MONITOR_READ_ONLY: Record<Exclude<keyof MonitorOut, keyof MonitorIn>, true> = {
  id: true,
  status: true,
  version: true,
  created_at: true,
  updated_at: true,
  health: true,
  since: true,
  reason: true,
  error: true,
  failures_in_a_row: true,
  due_at: true,
  deadline_at: true,
  paused_until: true,
  last_report_at: true,
  last_duration_ms: true,
  runs: true,
  ping_url: true,
  ignored_fields: true,
};
const OF_CHANNELS: readonly (keyof ChannelOut)[] = ["error", "last_delivery"];
const OF_SETTINGS = [
  "version",
  "created_at",
  "updated_at",
  "active",
  "until",
  "next_at",
  "expires_at",
  "paused",
  "held_until",
  "running",
  "waiting",
  "waiting_since",
];

/** Of an answer, or of an entry of a file: without the fields that only answers have. */
export function thingOf(kind: Kind, { name, ...item }: Definition): Thing {
  const answered: readonly string[] =
    kind === "jobs" || kind === "monitors"
      ? Object.keys(kind === "jobs" ? READ_ONLY : MONITOR_READ_ONLY)
      : [...OF_SETTINGS, ...OF_CHANNELS];
  const definition = without(item, answered);
  if (isObject(item.schedule)) definition.schedule = without(item.schedule, ["description"]);
  return {
    kind,
    name: String(name),
    definition,
    status: item.status as string | undefined,
    version: item.version === undefined ? undefined : Number(item.version),
  };
}

function without(part: Definition, fields: readonly string[]): Definition {
  return Object.fromEntries(
    Object.entries(part).filter(([field, value]) => value !== null && !fields.includes(field)),
  );
}

/** To put such a job would have it fire again. */
export function hasEnded({ status }: Thing): boolean {
  return status === "completed" || status === "cancelled";
}

/** What a file of `tocsin apply` holds for them. */
export function documentOf(things: readonly Thing[]): Definition {
  const document: Record<string, Definition[]> = {};
  for (const { kind, name, status, definition } of things) {
    document[kind] ??= [];
    document[kind].push({ name, ...(status === "paused" ? { status } : {}), ...definition });
  }
  return document;
}

/** The things of such a file, YAML or JSON; throws what is wrong with it. */
export async function readThings(bytes: Uint8Array): Promise<Thing[]> {
  const { parseAllDocuments, visit } = await import("yaml");
  const things = new Map<string, Thing>();
  for (const document of parseAllDocuments(textOf(bytes), { merge: true })) {
    const [mistake] = document.errors;
    if (mistake) throw new Error(mistake.message.split(":\n")[0]);
    visit(document, {
      Scalar(place, node) {
        if (place === "key" || typeof node.value !== "number") return;
        const digits = node.source ?? "";
        if (!isNumber(digits)) throw new Error(`${digits} is not a JSON number: put it in quotes.`);
        node.value = new LosslessNumber(digits);
      },
    });
    for (const [kind, item] of entriesOf(document.toJS({ maxAliasCount: 10_000 }))) {
      if (!isObject(item) || typeof item.name !== "string" || !item.name) {
        throw new Error(`One of the ${kind} has no name: ${stringify(item)?.slice(0, 80)}`);
      }
      const key = `${kind}/${item.name}`;
      if (things.has(key)) throw new Error(`Two ${kind} are named ${item.name}.`);
      things.set(key, thingOf(kind, item));
    }
  }
  if (things.size === 0) throw new Error("This file contains no resources.");
  return [...things.values()];
}

function textOf(bytes: Uint8Array): string {
  const encoding = bytes[0] === 0xff ? "utf-16le" : bytes[0] === 0xfe ? "utf-16be" : "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new Error("Unsupported encoding. Save the file as UTF-8.");
  }
}

function entriesOf(document: unknown): (readonly [Kind, unknown])[] {
  if (!isObject(document) || "schedule" in document) {
    return [document ?? []].flat().map((item) => ["jobs", item]);
  }
  return Object.entries(document).flatMap(([name, items]) => {
    const kind = KINDS.find((one) => one === name);
    if (kind && Array.isArray(items)) return items.map((item) => [kind, item] as const);
    if (kind && items !== null) throw new Error(`${name} is not a list.`);
    // Other entries are places for anchors, unless they look like a list that is mistyped.
    if (Array.isArray(items) && items.some(isObject) && !name.startsWith("x-")) {
      throw new Error(
        `${name} is not one of ${KINDS.join(", ")}. To import from another scheduler, run tocsin import FILE.`,
      );
    }
    return [];
  });
}
