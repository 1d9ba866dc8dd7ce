import { parse } from "lossless-json";
import { api, FOR_DEFINITIONS, RETRY_429, unwrap } from "../api/client";
import type { JobIn } from "../api/schema";
import type { Session } from "../api/session";
import { applyDifference, type Definition, mergePatch } from "../lib/definition";
import type { FieldError } from "../lib/fields";

/** The fields that every response has. */
export interface Identified {
  name: string;
  id?: string;
  version?: number;
}

/** A response, and its writable fields with exact numbers, including those that no form shows. */
export type Stored<Out> = Out & { definition: Definition };

/** Lets the user confirm an update. It resolves to `null` if they go back to the form. */
export type Review<Out> = (
  stored: Out,
  body: Definition,
  session: Session,
) => Promise<{ afterSave?: (saved: Out) => Promise<void> } | null>;

/** How to edit one kind of API resource. `F` is the form's state, `Out` the API's response. */
export interface Resource<F, Out> {
  noun: string;
  /** The path of the collection, both below `/api/v1` and in the UI. */
  path: string;
  /** The first element of the query keys that a change invalidates. */
  queryKey: string | readonly string[];
  /** Response fields that requests must not have, besides those common to all resources. */
  readOnly?: readonly string[];
  /** Replaces the default way to parse a response. */
  read?: (text: string) => Stored<Out>;
  /** Replaces the request for one item. */
  fetch?: (ref: string, signal?: AbortSignal) => Promise<string>;
  /** Replaces the requests that create an item, and that update `base`. */
  write?: (body: Definition, base: Stored<Out> | null) => Promise<string>;
  review?: Review<Out>;
  /** Omitted for a resource that can only be created. */
  toForm?: (stored: Stored<Out>) => F;
  /** Fields that this omits keep their stored values. It adds local errors to `typos`. */
  toBody: (form: F, errors: FieldError[]) => object;
  /** The top-level fields that an edit replaces as a whole, such as a target of another kind. */
  replaces?: (initial: F, form: F) => string[];
  /** The top-level fields that an edit sends as `null` if they were emptied. */
  removedByNull?: string[];
  /** The fields besides the name in which a duplicate differs from the original. */
  duplicate?: (original: Out, name: string) => Partial<Out>;
  /** The name of a new resource for which the user enters none. */
  defaultName?: (body: Definition) => string;
  /** Whether a resource is paused, in which case its duplicate is too. */
  isPaused?: (original: Out) => boolean;
  /** Dotted paths of inputs that hold secrets. */
  secrets?: readonly string[];
  /** Save with PATCH where a merge patch can express the change. */
  patch?: boolean;
  /** The page of one item; by default the list. */
  page?: (stored: Out) => string;
  /** Why a user may not save a form, or `null`. The default requires `define` for all tags. */
  refusal?: (session: Session, form: F) => string | null;
  /** The text of the delete confirmation. Without it, the form has no Delete button. */
  deletion?: string;
  /** Says what a deletion would break. If there is something, it is confirmed with `force`. */
  findUsers?: (name: string) => Promise<string | null>;
  /** Makes room for a new resource just before it is created. */
  beforeCreate?: (form: F) => Promise<void>;
}

const READ_ONLY = ["id", "version", "created_at", "updated_at", "error"];

export function parseResponse<F, Out>(resource: Resource<F, Out>, text: string): Stored<Out> {
  if (resource.read) return resource.read(text);
  const readOnly = new Set([...READ_ONLY, ...(resource.readOnly ?? [])]);
  const fields = Object.entries(parse(text) as Definition).filter(([name]) => !readOnly.has(name));
  return { ...(JSON.parse(text) as Out), definition: withoutEmpty(fields) };
}

/** At the top level of a request, null and a missing field both select the default. */
function withoutEmpty(fields: [string, unknown][]): Definition {
  return Object.fromEntries(fields.filter(([, value]) => value !== null && value !== undefined));
}

export function bodyOf<F, Out>(resource: Resource<F, Out>, form: F, errors: FieldError[] = []) {
  return withoutEmpty(Object.entries(resource.toBody(form, errors)));
}

/** Apply the changes from `initial` to `form` to `base`, and keep all its other fields. */
export function applyEdits<F, Out>(
  resource: Resource<F, Out>,
  base: Definition,
  initial: F,
  form: F,
  errors: FieldError[] = [],
): Definition {
  const after = bodyOf(resource, form, errors);
  const definition = { ...applyDifference(base, bodyOf(resource, initial), after) };
  for (const field of resource.replaces?.(initial, form) ?? []) definition[field] = after[field];
  for (const field of resource.removedByNull ?? []) if (base[field]) definition[field] ??= null;
  return definition;
}

export function refOf({ id, name }: Identified): string {
  return id ?? name;
}

/**
 * The route of a resource's collection. The routes of all resources have the same form, and the
 * editor treats their bodies alike, so it borrows the types of the routes of jobs.
 */
export function collectionRoute({ path }: { path: string }) {
  return `/api/v1${path}` as "/api/v1/jobs";
}

function itemRoute(resource: { path: string }) {
  return `${collectionRoute(resource)}/{ref}` as const;
}

export async function load<F, Out>(resource: Resource<F, Out>, ref: string, signal?: AbortSignal) {
  const options = { ...FOR_DEFINITIONS, params: { path: { ref } }, signal };
  const text = resource.fetch?.(ref, signal) ?? unwrap(api.GET(itemRoute(resource), options));
  return parseResponse(resource, await text);
}

/** Replace `base` with `wanted`. Fails with status 412 if the stored version is another one. */
export async function update<F, Out extends Identified>(
  resource: Resource<F, Out>,
  base: Stored<Out>,
  wanted: Definition,
) {
  if (resource.write) return parseResponse(resource, await resource.write(wanted, base));
  const patch = resource.patch ? mergePatch(base.definition, wanted) : null;
  const request = api.request(patch ? "patch" : "put", itemRoute(resource), {
    ...FOR_DEFINITIONS,
    params: { path: { ref: refOf(base) } },
    body: (patch ?? wanted) as JobIn,
    headers: { "If-Match": `"${base.version}"` },
  });
  return parseResponse(resource, await unwrap(request));
}

export async function remove(
  resource: { path: string },
  stored: Identified,
  force?: true,
): Promise<void> {
  const params = { path: { ref: refOf(stored) }, ...(force && { query: { force } as never }) };
  await unwrap(api.DELETE(itemRoute(resource), { ...RETRY_429, params }));
}
