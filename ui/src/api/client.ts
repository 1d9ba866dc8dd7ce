import createClient, { type Middleware } from "openapi-fetch";
import { SERVER_URL } from "../lib/base";
import { serverTime } from "../lib/clock";
import { earlyFetch } from "./early";
import { ApiError } from "./problem";
import type { Problem, paths } from "./schema";

/** The session's values for request headers; set by `session.tsx` and `Toasts.tsx`. */
export const requestContext: {
  csrf: string | null;
  namespace: string | null;
  /** Called when a request returns 401. */
  onSignedOut: () => void;
  /** Called with the `Tocsin-Warning` of a change that succeeded. */
  onWarning: (text: string) => void;
} = { csrf: null, namespace: null, onSignedOut: () => {}, onWarning: () => {} };

const SAFE_METHODS = new Set(["GET", "HEAD", "OPTIONS"]);

const sessionMiddleware: Middleware = {
  onRequest({ request }) {
    for (const [name, value] of Object.entries(sessionHeaders(request.method))) {
      if (!request.headers.has(name)) request.headers.set(name, value);
    }
    return request;
  },
  onResponse({ request, response }) {
    serverTime.synchronize(response.headers.get("date"));
    if (response.status === 401) requestContext.onSignedOut();
    const warning = response.headers.get("tocsin-warning");
    if (warning && response.ok && !SAFE_METHODS.has(request.method))
      requestContext.onWarning(warning);
    return response;
  },
};

function sessionHeaders(
  method: string,
  namespace = requestContext.namespace,
): Record<string, string> {
  const headers: Record<string, string> = {};
  if (namespace) headers["Tocsin-Namespace"] = namespace;
  if (requestContext.csrf && !SAFE_METHODS.has(method))
    headers["Tocsin-CSRF"] = requestContext.csrf;
  return headers;
}

/** The API client, with types generated from the OpenAPI document. */
export const api = createClient<paths>({ baseUrl: SERVER_URL, fetch: earlyFetch });
api.use(sessionMiddleware);

interface FetchResult<T> {
  data?: T;
  error?: unknown;
  response: Response;
}

/** Returns the body of a successful response. HTTP and network errors throw an `ApiError`. */
export async function unwrap<T>(request: Promise<FetchResult<T>>): Promise<T> {
  return (await unwrapResponse(request)).data as T;
}

/** Returns the body and the `Response`. HTTP and network errors throw an `ApiError`. */
export async function unwrapResponse<T>(request: Promise<FetchResult<T>>): Promise<FetchResult<T>> {
  let result: FetchResult<T>;
  try {
    result = await request;
  } catch (error) {
    if (error instanceof DOMException && error.name === "AbortError") throw error;
    throw new ApiError(0, undefined);
  }
  if (!result.response.ok) {
    throw new ApiError(result.response.status, asProblem(result.error));
  }
  return result;
}

/** Sends a JSON request without the generated types; the caller declares the response type. */
export async function fetchJson<T>(
  method: string,
  path: string,
  body?: unknown,
  parse: (text: string) => unknown = JSON.parse,
  // Session routes get no namespace: the key that signs in may have no access to this one.
  namespace = path.startsWith("/api/v1/session") ? null : requestContext.namespace,
): Promise<T> {
  let response: Response;
  try {
    const request = new Request(SERVER_URL + path, {
      method,
      headers: {
        ...sessionHeaders(method, namespace),
        ...(body === undefined ? {} : { "Content-Type": "application/json" }),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    response = await earlyFetch(request);
  } catch {
    throw new ApiError(0, undefined);
  }
  const text = await response.text();
  let parsed: unknown;
  try {
    parsed = text ? parse(text) : undefined;
  } catch {
    parsed = undefined;
  }
  if (!response.ok) {
    if (response.status === 401) requestContext.onSignedOut();
    throw new ApiError(response.status, asProblem(parsed));
  }
  return parsed as T;
}

/** Downloads a file. With a `namespace` of `null`, the request names none. */
export function fetchBlob(
  path: string,
  mediaType: string,
  namespace: string | null,
): Promise<Blob> {
  const request = async (): Promise<FetchResult<Blob>> => {
    const headers = { ...sessionHeaders("GET", namespace), Accept: mediaType };
    const response = await fetch(SERVER_URL + path, { headers });
    if (response.ok) return { response, data: await response.blob() };
    if (response.status === 401) requestContext.onSignedOut();
    return { response, error: await response.json().catch(() => undefined) };
  };
  return unwrap(request());
}

function asProblem(error: unknown): Partial<Problem> | undefined {
  return typeof error === "object" && error !== null ? (error as Partial<Problem>) : undefined;
}
