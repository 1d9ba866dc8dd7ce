import { api, FOR_DEFINITIONS, RETRY_429, unwrap } from "../api/client";
import { ApiError } from "../api/problem";
import type { JobIn } from "../api/schema";
import type { Definition } from "../lib/definition";
import { collectionRoute, load, parseResponse, type Resource, type Stored } from "./resource";

const MAX_NAME_NUMBER = 20;

interface Options {
  /** The idempotency key. */
  key: string;
  paused: boolean;
}

/** Creates a resource. Without a name it gets its default name, with a number if that is taken. */
export async function create<F, Out>(
  resource: Resource<F, Out>,
  body: Definition,
  options: Options,
): Promise<Stored<Out>> {
  const stem = body.name ? undefined : resource.defaultName?.(body);
  if (!stem) return createAsGiven(resource, body, options);
  for (let number = 1; ; number += 1) {
    const name = number === 1 ? stem : `${stem}-${number}`;
    const key = `${options.key}-${number}`;
    try {
      return await createAsGiven(resource, { ...body, name }, { ...options, key });
    } catch (error) {
      if (number === MAX_NAME_NUMBER || !isNameTaken(error)) throw error;
    }
  }
}

function isNameTaken(error: unknown): boolean {
  return error instanceof ApiError && error.fields.some(({ code }) => code === "name_taken");
}

async function createAsGiven<F, Out>(
  resource: Resource<F, Out>,
  body: Definition,
  { key, paused }: Options,
) {
  if (resource.write) return parseResponse(resource, await resource.write(body, null));
  if (paused) return createPaused(resource, body);
  const headers = { "Idempotency-Key": key };
  const options = { ...FOR_DEFINITIONS, body: body as JobIn, headers };
  return parseResponse(resource, await unwrap(api.POST(collectionRoute(resource), options)));
}

/** Uses `apply`, because a job could run between a request to create it and one to pause it. */
async function createPaused<F, Out>(resource: Resource<F, Out>, body: Definition) {
  const { noun } = resource;
  const name = String(body.name ?? "");
  if (!name) throw nameError("is required", "required");
  const request = {
    resources: { [`${noun}s`]: [{ ...body, status: "paused" }] },
    if_versions: { [`${noun}/${name}`]: 0 },
  };
  const [step] = (await unwrap(api.POST("/api/v1/apply", { ...RETRY_429, body: request }))).steps;
  if (step?.version) {
    throw nameError(`a ${noun} named '${name}' already exists; choose another name`, "name_taken");
  }
  if (step?.error) throw new ApiError(step.error.status, step.error);
  return load(resource, name);
}

function nameError(message: string, code: string): ApiError {
  return new ApiError(422, { errors: [{ field: "name", message, code }] });
}
